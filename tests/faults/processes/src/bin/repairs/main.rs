//! Follows the runbooks of `docs/runbooks` on real clusters, while a client in every node writes.
//! It checks that no acknowledged write is lost, and that the scenarios of each runbook have seen
//! its symptoms and typed its commands. Times are shown, but never asserted.
//!
//!     repairs PROGRAMS FOLDER [TEXT]
//!
//! PROGRAMS is the folder with `list_member` and `raftctl`. With TEXT, only scenarios whose name
//! contains it run, and only runbooks whose scenarios have all run are compared.

mod alerts;
mod deployment;
mod operator;
mod runbook;
mod scenarios;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use deployment::Deployment;
use operator::Operator;
use runbook::Evidence;
use scenarios::{SCENARIOS, Scenario};

const RUNBOOKS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/runbooks");

/// The tests of the runbooks that need a catalog, a store, an archive or a new group.
const OTHER_TESTS: &str = include_str!("../../../../../../cli/tests/groups/runbooks.rs");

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
    check_that_each_runbook_has_a_test();
    println!(
        "| runbook | what was seen | what was done | nobody writes, ms | acknowledged writes lost |"
    );
    println!("|---|---|---|---|---|");
    let mut passed = 0;
    let mut failed = 0;
    let mut followed: BTreeMap<&str, Vec<Evidence>> = BTreeMap::new();
    for (number, scenario) in SCENARIOS.iter().enumerate() {
        let name = format!("{} ({})", scenario.runbook, scenario.case);
        if !name.contains(only) {
            continue;
        }
        let folder = libraft_processes::fresh_directory(folder, &number.to_string());
        match std::panic::catch_unwind(|| perform(scenario, Path::new(programs), &folder)) {
            Ok((cells, evidence)) => {
                followed.entry(scenario.runbook).or_default().push(evidence);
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
    for (runbook, evidence) in followed {
        for gap in gaps(runbook, evidence) {
            failed += 1;
            println!("FAILED  docs/runbooks/{runbook}.md: {gap}");
        }
    }
    println!("{passed} passed, {failed} failed");
    ExitCode::from(u8::from(failed > 0 || passed == 0))
}

/// Runs a scenario on a new cluster. Returns its cells of the table.
fn perform(scenario: &Scenario, programs: &Path, folder: &Path) -> (String, Evidence) {
    let mut nodes = Deployment::form(&programs.join("list_member"), folder, scenario.nodes);
    let mut operator = Operator::new(&programs.join("raftctl"), folder);
    operator.sees_all_well(&nodes.running());
    let from_ms = libraft_processes::monotonic_ms();
    (scenario.run)(&mut nodes, &mut operator);
    operator.sees_all_well(&nodes.running());
    nodes.wait_for_writes(&nodes.running());
    let pause_ms = nodes.longest_pause_ms(from_ms);
    nodes.check();

    let seen = operator.seen.join("; ");
    let done = operator.done.join("; ");
    let acknowledged = nodes.cluster.history.acknowledgements().len();
    let cells = format!("{seen} | {done} | {pause_ms} | {} of {acknowledged}", nodes.lost_writes);
    (cells, operator.evidence.into_inner())
}

fn check_that_each_runbook_has_a_test() {
    let index = read_page("README");
    for file in std::fs::read_dir(RUNBOOKS).expect("the runbooks are there") {
        let file = file.expect("the folder is read").file_name();
        let name = file.to_str().and_then(|file| file.strip_suffix(".md"));
        let Some(name) = name.filter(|name| *name != "README") else { continue };
        let is_tested = SCENARIOS.iter().any(|scenario| scenario.runbook == name)
            || OTHER_TESTS.contains(&format!("has_followed(\"{name}\")"));
        assert!(is_tested, "docs/runbooks/{name}.md has no scenario");
        assert!(index.contains(&format!("({name}.md)")), "docs/runbooks/README.md lacks {name}");
    }
}

/// What the scenarios of a runbook have left out. Nothing, unless all of them have passed.
fn gaps(runbook: &str, passed: Vec<Evidence>) -> Vec<String> {
    if passed.len() < SCENARIOS.iter().filter(|scenario| scenario.runbook == runbook).count() {
        return Vec::new();
    }
    let mut all = Evidence::default();
    for evidence in passed {
        all.seen.extend(evidence.seen);
        all.typed.extend(evidence.typed);
    }
    all.gaps(&read_page(runbook))
}

fn read_page(name: &str) -> String {
    let page = std::fs::read_to_string(format!("{RUNBOOKS}/{name}.md"));
    page.unwrap_or_else(|error| panic!("docs/runbooks/{name}.md: {error}"))
}
