//! Performs each repair of `docs/operations.md` on a real cluster, while a client in every node
//! writes. It checks what the operator sees, and that no acknowledged write is lost. Times are
//! shown, but never asserted.
//!
//!     repairs PROGRAMS FOLDER [TEXT]
//!
//! PROGRAMS is the folder with `list_member` and `raftctl`. With TEXT, only repairs whose name
//! contains it run.

mod alerts;
mod deployment;
mod operator;
mod scenarios;

use std::path::Path;
use std::process::ExitCode;

use deployment::Deployment;
use operator::Operator;
use scenarios::{Scenario, SCENARIOS};

const PAGE: &str = include_str!("../../../../../../docs/operations.md");

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (programs, folder, only) = match &arguments[..] {
        [programs, folder] => (programs, folder, ""),
        [programs, folder, only] => (programs, folder, only.as_str()),
        _ => {
            eprintln!("usage: repairs PROGRAMS FOLDER [TEXT]; `make test-repairs` runs it");
            return ExitCode::from(2);
        }
    };
    for row in documented_rows() {
        let is_tested = SCENARIOS.iter().any(|scenario| scenario.row == row[0]);
        assert!(is_tested, "docs/operations.md has the repair '{}', but no scenario does", row[0]);
    }
    println!("| what happened | what was seen | what was done | nobody writes, ms | acknowledged writes lost |");
    println!("|---|---|---|---|---|");
    let (mut passed, mut failed) = (0, 0);
    for (number, scenario) in SCENARIOS.iter().enumerate() {
        let name = format!("{} ({})", scenario.row, scenario.case);
        if !name.contains(only) {
            continue;
        }
        let folder = libraft_tests::fresh_directory(folder, &number.to_string());
        match std::panic::catch_unwind(|| perform(scenario, Path::new(programs), &folder)) {
            Ok(cells) => {
                passed += 1;
                println!("| {name} | {cells} |");
                let _ = std::fs::remove_dir_all(folder);
            }
            Err(_) => {
                failed += 1;
                println!("FAILED  {name}\nData and logs of the nodes are in {}", folder.display());
            }
        }
    }
    println!("{passed} passed, {failed} failed");
    ExitCode::from(u8::from(failed > 0 || passed == 0))
}

/// Runs a scenario on a new cluster. Returns its cells of the table.
fn perform(scenario: &Scenario, programs: &Path, folder: &Path) -> String {
    let mut nodes = Deployment::form(&programs.join("list_member"), folder, scenario.nodes);
    let mut operator = Operator::new(&programs.join("raftctl"), folder);
    operator.sees_all_well(&nodes.running());
    let from_ms = libraft_tests::monotonic_ms();
    (scenario.run)(&mut nodes, &mut operator);
    operator.sees_all_well(&nodes.running());
    nodes.wait_for_writes(&nodes.running());
    let pause_ms = nodes.longest_pause_ms(from_ms);
    nodes.check();

    let (seen, done) = (operator.seen.join("; "), operator.done.join("; "));
    let row = documented_rows().find(|row| row[0] == scenario.row);
    let row = row.expect("docs/operations.md has this repair");
    for promised in row[1].split('`').skip(1).step_by(2) {
        assert!(seen.contains(promised), "docs/operations.md promises {promised}; seen: {seen}");
    }
    let acknowledged = nodes.cluster.history.acknowledgements().len();
    format!("{seen} | {done} | {pause_ms} | {} of {acknowledged}", nodes.lost_writes)
}

/// The cells of each row in the page's table of repairs.
fn documented_rows() -> impl Iterator<Item = Vec<&'static str>> {
    let (_, section) = PAGE.split_once("## Repairs at a glance").expect("the page has the table");
    let table = section.lines().skip_while(|line| !line.starts_with("|---")).skip(1);
    let rows = table.map_while(|line| line.strip_prefix('|'));
    rows.map(|row| row.split('|').map(str::trim).collect())
}
