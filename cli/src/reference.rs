//! Renders `docs/reference/raftctl.md` from the help texts.

use clap::{Arg, Command, CommandFactory};

use crate::arguments::Arguments;
use crate::help::sections;

#[path = "../tests/generated/mod.rs"]
mod generated;

/// The page says this once.
const EITHER_WAY: &str = " <--directory <DIR>|--endpoints <ADDRESS>>";

#[test]
fn the_page_has_every_command_and_flag() {
    let mut all = Arguments::command().disable_help_subcommand(true).disable_help_flag(true);
    all.build();
    let members = all.find_subcommand("members").expect("it exists");
    let common = Vec::from_iter(members.get_arguments());
    let mut page = "# raftctl\n\nThis page lists every command of `raftctl`. ".to_string();
    page += "`raftctl COMMAND --help` prints the same texts.\n\n";
    page += &format!("{}{}\n## Common flags\n\n", about(&all), examples(&all));
    page += "A command takes all of these flags, except those that it names after \"No\". ";
    page += "One for a running node needs either `--directory` or `--endpoints`.\n\n";
    page.extend(common.iter().copied().map(item));
    for (heading, commands) in sections(&all) {
        page += &format!("\n## {heading}\n");
        page.extend(commands.into_iter().map(|it| command(it, it.get_name(), &common)));
    }
    generated::check("raftctl.md", &page);
}

/// The section of a command, and those of its subcommands.
fn command(of: &Command, name: &str, common: &[&Arg]) -> String {
    let usage = of.clone().render_usage().to_string().replace("\n       ", "\n");
    let usage = usage.replace("Usage: ", "").replace(EITHER_WAY, "").replace(" [OPTIONS]", "");
    let usage =
        if usage == format!("raftctl {name}") { String::new() } else { format!("`{usage}`\n\n") };
    let mut text = format!("\n### {name}\n\n{usage}{}", about(of));
    let is_common = |arg: &&Arg| {
        common.iter().any(|it| it.get_long() == arg.get_long() && it.get_help() == arg.get_help())
    };
    let shown = of.get_arguments().filter(|arg| !arg.is_hide_set() && !arg.is_global_set());
    let mut own = Vec::from_iter(shown.filter(|arg| !is_common(arg)));
    own.retain(|arg| arg.get_help().is_some() || !arg.is_positional());
    own.sort_by_key(|arg| !arg.is_positional());
    let mut list = String::from_iter(own.into_iter().map(item));
    let lacking = common.iter().filter(|it| !it.is_global_set());
    let lacking =
        lacking.filter(|it| of.get_arguments().all(|arg| arg.get_long() != it.get_long()));
    let lacking = Vec::from_iter(lacking.filter_map(|it| Some(format!("`--{}`", it.get_long()?))));
    if !lacking.is_empty() && !of.has_subcommands() {
        list += &format!("- No {}.\n", lacking.join(", "));
    }
    if !list.is_empty() {
        text += &format!("\n{list}");
    }
    text += &examples(of);
    for inner in of.get_subcommands().filter(|it| !it.is_hide_set()) {
        text += &command(inner, &format!("{name} {}", inner.get_name()), common);
    }
    text
}

fn about(of: &Command) -> String {
    let about = of.get_long_about().or(of.get_about()).expect("each command has a help text");
    sentences(&about.to_string(), "\n\n") + "\n"
}

fn examples(of: &Command) -> String {
    of.get_after_help().map(|it| format!("\n```text\n{it}\n```\n")).unwrap_or_default()
}

fn item(arg: &Arg) -> String {
    let short = arg.get_short().map(|it| format!("`-{it}`, ")).unwrap_or_default();
    let help = arg.get_long_help().or(arg.get_help()).map(ToString::to_string);
    let mut text = format!("- {short}`{arg}`");
    if let Some(help) = help {
        text += &format!(": {}", sentences(&help, " "));
    }
    if let Some(variable) = arg.get_env() {
        text += &format!(" Variable: `{}`.", variable.to_string_lossy());
    }
    if arg.get_action().takes_values() {
        for default in arg.get_default_values().iter().filter(|it| !it.is_empty()) {
            text += &format!(" Default: `{}`.", default.to_string_lossy());
        }
        for value in arg.get_possible_values() {
            let help = value.get_help().map(|it| format!(": {}", sentences(&it.to_string(), " ")));
            text += &format!("\n    - `{}`{}", value.get_name(), help.unwrap_or_default());
        }
    }
    text + "\n"
}

/// Ends each paragraph with a full stop, which help texts omit.
fn sentences(help: &str, separator: &str) -> String {
    let paragraphs = help.split("\n\n").map(|it| format!("{}.", it.trim_end_matches('.')));
    Vec::from_iter(paragraphs).join(separator)
}
