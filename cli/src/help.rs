//! The first page of `raftctl --help`, which lists the commands by purpose.

use clap::{Command, CommandFactory};

use crate::arguments::Arguments;

/// The commands under each heading, in this order.
const SECTIONS: [(&str, &[&str]); 11] = [
    ("Look at a node", &["status", "health", "ready", "members", "top", "events", "metrics"]),
    ("Change the members", &["add", "promote", "remove", "replace", "set-address"]),
    ("Maintain a group", &["transfer", "drain", "undrain", "snapshot", "skip"]),
    (
        "Use a catalog",
        &["groups", "create", "move", "set-members", "rebalance", "retire", "delete-group"],
    ),
    ("Use a store", &["get", "put", "delete", "watch", "lock", "leases", "revoke-lease"]),
    ("Maintain a store", &["store", "export", "import", "defrag"]),
    ("Use a replicated object", &["call"]),
    ("Run a node", &["serve"]),
    ("Back up and restore", &["backup", "backups", "restore", "start-empty"]),
    ("Repair a stopped node", &["inspect", "verify", "recover", "forget-group", "lift-mark"]),
    (
        "Prepare a host",
        &["cluster-key", "client-key", "backup-key", "check-disk", "bench", "completions"],
    ),
];

/// The command line, with a help that has the sections. clap has only one list of commands, so it
/// renders each section as the list of a command of its own.
pub fn with_sections() -> Command {
    let all = Arguments::command();
    let style = *all.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_string();
    for (heading, commands) in sections(&all) {
        let commands = commands.into_iter().zip(0..).map(|(it, at)| it.clone().display_order(at));
        let mut section = Command::new(heading).subcommands(commands).disable_help_subcommand(true);
        section = section.help_template("{subcommands}");
        template += &format!("\n{style}{heading}:{style:#}\n{}", section.render_help().ansi());
    }
    all.help_template(format!("{template}\n{style}Options:{style:#}\n{{options}}{{after-help}}"))
}

/// Every command that is not hidden. One that no section names is listed last.
pub fn sections(all: &Command) -> Vec<(&'static str, Vec<&Command>)> {
    let commands = |names: &[&str]| names.iter().filter_map(|it| all.find_subcommand(it)).collect();
    let mut sections = SECTIONS.map(|(heading, names)| (heading, commands(names))).to_vec();
    let is_named = |it: &Command| SECTIONS.iter().any(|(_, names)| names.contains(&it.get_name()));
    let others = all.get_subcommands().filter(|it| !it.is_hide_set() && !is_named(it));
    sections.push(("Other commands", others.collect()));
    sections.retain(|(_, commands): &(_, Vec<_>)| !commands.is_empty());
    sections
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_every_command_once_even_if_no_section_names_it() {
        let help = with_sections().render_help().to_string();
        for command in Arguments::command().get_subcommands() {
            let count = help.matches(&format!("\n  {}  ", command.get_name())).count();
            assert_eq!(count, usize::from(!command.is_hide_set()), "{command}:\n{help}");
        }
        let extended = Arguments::command().subcommand(Command::new("new"));
        let (_, last) = sections(&extended).pop().unwrap();
        assert!(last.iter().any(|command| command.get_name() == "new"));
    }
}
