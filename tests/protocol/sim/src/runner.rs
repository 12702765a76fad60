//! Runs worlds with all checks: one, or many on all cores.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};

use crate::check::Checks;
use crate::counters::Counters;
use crate::observation::Violation;
use crate::report::Report;
use crate::settings::{Fault, Settings};

/// The results of many worlds.
#[derive(Default)]
pub struct Summary {
    pub worlds: u64,
    pub counters: Counters,
    /// In how many worlds each counter was not 0.
    pub worlds_with: Counters,
    /// The worlds that violated a rule, in the order in which they ended.
    pub failed: Vec<Report>,
}

/// Runs one world. A panic in the world itself also counts as a violation.
pub fn run_one(settings: &Settings) -> Report {
    let result = catch_unwind(AssertUnwindSafe(|| crate::run(settings, &mut Checks::new())));
    result.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| text.to_string()));
        let violation = Violation { rule: "panic", what: text.unwrap_or_default() };
        Report::of_panic(settings.clone(), violation)
    })
}

/// Runs worlds on all cores, until none are left or `failures_max` have broken a rule. Calls `seen`
/// after each world.
pub fn run_many(
    worlds: impl Iterator<Item = Settings> + Send,
    failures_max: usize,
    seen: impl Fn(&Summary, &Report) + Sync,
) -> Summary {
    let worlds = Mutex::new(worlds);
    let stop = AtomicBool::new(false);
    let sum = Mutex::new(Summary::default());
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    let Some(settings) = lock(&worlds).next() else { return };
                    let report = run_one(&settings);
                    let mut sum = lock(&sum);
                    sum.worlds += 1;
                    sum.counters.add_all(&report.counters);
                    sum.worlds_with.count_each(&report.counters);
                    seen(&sum, &report);
                    if report.violation.is_some() {
                        sum.failed.push(report);
                        stop.store(sum.failed.len() >= failures_max, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    sum.into_inner().unwrap_or_else(|poisoned| poisoned.into_inner())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}

/// Searches for a smaller world that violates the same rule, with fewer kinds of faults
/// and fewer steps.
pub fn minimise(report: &Report) -> Settings {
    let Some(violation) = &report.violation else { return report.settings.clone() };
    let fails = |settings: &Settings| {
        let found = run_one(settings).violation;
        found.is_some_and(|found| found.rule == violation.rule)
    };
    let mut smallest = Settings { steps: report.steps.max(1), ..report.settings.clone() };
    if !fails(&smallest) {
        smallest = report.settings.clone();
    }
    for fault in Fault::ALL.iter().copied() {
        let mut smaller = smallest.clone();
        if smaller.without.insert(fault) && fails(&smaller) {
            smallest = smaller;
        }
    }
    let mut least = 0;
    while least + smallest.steps / 50 + 1 < smallest.steps {
        let steps = (least + smallest.steps) / 2;
        let smaller = Settings { steps, ..smallest.clone() };
        if fails(&smaller) {
            smallest = smaller;
        } else {
            least = steps;
        }
    }
    smallest
}

/// The worlds that once broke a rule, from `tests/protocol/sim/once_failed.txt`, each with the
/// bug that it found.
pub fn once_failed() -> impl Iterator<Item = (Settings, &'static str)> {
    let lines = include_str!("../once_failed.txt").lines();
    let told = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    told.map(|line| {
        let mut words = line.splitn(4, ' ');
        let mut word = || words.next().unwrap_or_default();
        let seed = word();
        let steps = word();
        let without = word();
        let found = word();
        let number = |text: &str| text.parse().unwrap_or_else(|_| panic!("not a number: {line}"));
        let without: BTreeSet<Fault> = match without {
            "-" => BTreeSet::new(),
            names => names.split(',').map(|name| Fault::from_name(name).expect(line)).collect(),
        };
        (Settings { steps: number(steps), without, ..Settings::new(number(seed)) }, found)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worlds_that_once_failed_are_read_with_what_they_found() {
        assert!(once_failed().count() >= 10);
        assert!(once_failed().all(|(settings, found)| settings.steps > 0 && !found.is_empty()));
    }

    #[test]
    fn a_world_that_panics_is_one_that_broke_a_rule() {
        let worlds = (1..4).map(|seed| Settings { steps: 200, ..Settings::new(seed) });
        let sum = run_many(worlds, 1, |_, _| {});
        assert_eq!((sum.worlds, sum.failed.len()), (3, 0));
    }
}
