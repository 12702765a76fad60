//! Compares a page of `docs/runbooks` with what its tests have seen and typed.
//! `cli/tests/groups/runbooks.rs` uses this file too.

use std::collections::BTreeSet;

/// What a runbook may name under "What you see" although its tests do not see it.
const NOT_PROVOKED: [&str; 8] = [
    // These need Prometheus and minutes of history. `make test-ops` tests their rules.
    "LibraftNodeDown",
    "LibraftLeaderChangesOften",
    "LibraftDiskSlow",
    "LibraftCertificateExpires",
    // These need an authority, another host, or a member that the copy does not know.
    "certificate_expired",
    "listens_on_loopback",
    "rolled_back",
    // This ends before it can be seen, because the node replaces the snapshot.
    "snapshot_lost",
];

const HEADINGS: [&str; 6] =
    ["What you see", "What is at risk", "Find the cause", "Repair", "You are done when", "Never"];

#[derive(Default)]
pub struct Evidence {
    /// Alerts, kinds of problems, and error codes.
    pub seen: BTreeSet<String>,
    /// The shapes of commands.
    pub typed: BTreeSet<String>,
}

impl Evidence {
    /// Describes each part of the page that no test has covered.
    pub fn gaps(&self, page: &str) -> Vec<String> {
        let mut gaps = Vec::new();
        for heading in HEADINGS {
            if !page.contains(&format!("\n## {heading}\n")) {
                gaps.push(format!("it lacks the heading '{heading}'"));
            }
        }
        for command in commands(page).difference(&self.typed) {
            gaps.push(format!("no test has typed `raftctl {command}`"));
        }
        for symptom in symptoms(page) {
            if !self.seen.contains(symptom) && !NOT_PROVOKED.contains(&symptom) {
                gaps.push(format!("no test has seen `{symptom}`"));
            }
        }
        gaps
    }
}

/// The subcommand and the sorted flags of a command, without ids, addresses and paths.
pub fn shape(command: &str) -> String {
    let words = Vec::from_iter(command.split_whitespace());
    let is_nested =
        matches!(words[..], ["backups" | "recover", next, ..] if !next.starts_with('-'));
    let (names, arguments) = words.split_at(1 + usize::from(is_nested));
    let flags = BTreeSet::from_iter(arguments.iter().filter(|word| word.starts_with('-')));
    Vec::from_iter(names.iter().chain(flags).copied()).join(" ")
}

/// The shapes of the commands in the page's blocks and inline code.
fn commands(page: &str) -> BTreeSet<String> {
    let mut code = Vec::new();
    for (position, part) in page.split("```").enumerate() {
        match position % 2 {
            0 => code.extend(inline_code(part)),
            _ => code.extend(part.lines().filter_map(|line| line.split('#').next())),
        }
    }
    code.iter().flat_map(|code| code.split("raftctl").skip(1)).map(shape).collect()
}

fn symptoms(page: &str) -> impl Iterator<Item = &str> {
    let section = page.split("\n## ").find(|section| section.starts_with(HEADINGS[0]));
    inline_code(section.unwrap_or_default()).filter(|word| !["health", "members"].contains(word))
}

fn inline_code(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}
