//! Tests the tests: breaks each rule of `core/src/deliberate`, one at a time and in separate
//! processes. The tests that `table.rs` lists for a rule must then fail, and they must pass when
//! nothing is broken.
//!
//! `make test-deliberate-bugs BUGS="SkipTheSync
//! ForgetTheVote"` tries only some of the bugs. With `--first`, only the first test of each bug is
//! run, which is the quickest.

#[path = "../../../../faults/processes/src/cargo.rs"]
mod cargo;
mod suite;
mod table;

use std::mem::discriminant;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use libraft::internals::deliberate::Bug;

use suite::{SIMULATE, Suites};
use table::{By, Row, TABLE};

/// How many bugs are tried at the same time.
const JOBS: usize = 2;

/// The result for one bug.
struct Outcome {
    was_reached: bool,
    /// The test that found the bug; or an error.
    verdict: Result<String, String>,
}

fn main() -> ExitCode {
    let mut arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|first| first == SIMULATE) {
        return libraft_sim::command_line::main(&arguments[1..]);
    }
    let only_first = arguments.iter().any(|argument| argument == "--first");
    arguments.retain(|argument| !argument.starts_with('-'));
    let wanted = TABLE.iter().filter(|row| is_wanted(row.bug, &arguments));
    let rows: Vec<Row> = wanted.map(|row| row.cut(only_first)).collect();
    let rows: Vec<&Row> = rows.iter().collect();
    for bug in Bug::ALL {
        let rows = TABLE.iter().filter(|row| row.bug == *bug).count();
        assert_eq!(rows, 1, "{bug:?} is in the table once");
    }
    assert!(!rows.is_empty(), "there are no such bugs: {arguments:?}");
    let suites = Suites::build(&rows);
    let wrong = with_nothing_broken(&suites, &rows);
    let missed = try_all(&suites, &rows);
    for what in &wrong {
        println!("FAILED with nothing broken, {what}");
    }
    for bug in &missed {
        println!("FAILED {bug:?} was not found");
    }
    let failures = wrong.len() + missed.len();
    println!("{} passed, {failures} failed", rows.len() - missed.len());
    if failures > 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}

fn is_wanted(bug: Bug, names: &[String]) -> bool {
    names.is_empty() || names.contains(&format!("{bug:?}"))
}

/// Runs all tests once without a bug. Returns those that fail.
fn with_nothing_broken(suites: &Suites, rows: &[&Row]) -> Vec<String> {
    let mut tests: Vec<By> = rows.iter().flat_map(|row| row.by).copied().collect();
    tests.sort();
    tests.dedup();
    // The largest set of worlds of a kind contains the smaller ones, which now follow it.
    tests.reverse();
    tests.dedup_by(|smaller, larger| {
        !matches!(smaller, By::Test { .. }) && discriminant(smaller) == discriminant(larger)
    });
    let outcomes = in_parallel(&tests, |by| suites.run(*by, None));
    let failed = tests.iter().zip(outcomes).filter(|(_, run)| run.has_failed);
    failed.map(|(by, run)| format!("{by} fails\n{}", run.output)).collect()
}

/// Tries the bugs, and prints a table of the results. Returns those that were not found.
fn try_all(suites: &Suites, rows: &[&Row]) -> Vec<Bug> {
    println!("{:38} {:8} found out by", "bug", "reached");
    let trials = rows.iter().flat_map(|row| row.by.iter().map(|by| (row.bug, *by)));
    let trials: Vec<(Bug, By)> = trials.collect();
    let outcomes = in_parallel(&trials, |(bug, by)| {
        let outcome = try_one(suites, *bug, *by);
        let reached = if outcome.was_reached { "yes" } else { "NO" };
        let verdict = outcome.verdict.as_deref().unwrap_or_else(|missed| missed);
        println!("{:38} {reached:8} {verdict}", format!("{bug:?}"));
        outcome
    });
    let is_missed = |outcome: &Outcome| !outcome.was_reached || outcome.verdict.is_err();
    let missed = trials.iter().zip(&outcomes).filter(|(_, outcome)| is_missed(outcome));
    let mut missed: Vec<Bug> = missed.map(|((bug, _), _)| *bug).collect();
    missed.dedup();
    missed
}

fn try_one(suites: &Suites, bug: Bug, by: By) -> Outcome {
    let run = suites.run(by, Some(bug));
    let verdict =
        if run.has_failed { Ok(by.to_string()) } else { Err(format!("NOT by {by}, which passes")) };
    Outcome { was_reached: run.has_reached(bug), verdict }
}

/// Runs `work` for all items on a few threads. The results keep the order of the items.
fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let done: Mutex<Vec<(usize, R)>> = Mutex::default();
    std::thread::scope(|scope| {
        for _ in 0..JOBS {
            scope.spawn(|| {
                loop {
                    let position = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(position) else { return };
                    let result = work(item);
                    done.lock().expect("no thread panicked").push((position, result));
                }
            });
        }
    });
    let mut done = done.into_inner().expect("no thread panicked");
    done.sort_by_key(|(position, _)| *position);
    done.into_iter().map(|(_, result)| result).collect()
}
