//! The `sim` program.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::ops::Range;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::moments::Reached;
use crate::observation::Violation;
use crate::report::Report;
use crate::runner::{Summary, minimise, once_failed, run_many, run_one};
use crate::settings::{
    CATALOG_SEEDS, CROWDED_SEEDS, Fault, ON_DISK_STORE_SEEDS, STORE_SEEDS, Settings, WITNESS_SEEDS,
};

const USAGE: &str = "\
sim --seed N [--steps K] [--without KIND,KIND] [--quiet]            one world, with its transcript
sim --seeds A..B [--steps K] [--without KIND,KIND] [--failures N]   many worlds, on all cores
sim --seed N --state-mib M [--quiet]                                a state of this size goes to a new member
sim --long [--minutes M] [--steps K]                                worlds until stopped, or for so long

The seeds from 1000000001 on give store worlds, those from 2000000001 on catalog worlds,
those from 3000000001 on crowded worlds, and those from 4000000001 on worlds with witnesses and joins.";
/// The maximum number of failed worlds to minimise.
const MINIMISED: usize = 3;

/// The command-line arguments.
struct Arguments {
    seeds: Range<u64>,
    /// `None` for the usual number.
    steps: Option<u64>,
    state_mib: u64,
    without: BTreeSet<Fault>,
    one: bool,
    long: bool,
    quiet: bool,
    /// No world begins after this time.
    time_max: Duration,
    /// A run of many worlds ends when this many have failed.
    failures_max: usize,
}

pub fn main(arguments: &[String]) -> ExitCode {
    let Some(order) = parse(arguments) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    if order.one { show_one(&order) } else { show_many(&order) }
}

fn parse(arguments: &[String]) -> Option<Arguments> {
    let seeds = 0..0;
    let without = BTreeSet::new();
    let one = false;
    let long = false;
    let quiet = false;
    let steps = None;
    let time_max = Duration::MAX;
    let failures_max = 20;
    let mut order =
        Arguments { seeds, steps, state_mib: 0, without, one, long, quiet, time_max, failures_max };
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--seed" => {
                let seed = arguments.next()?.parse().ok()?;
                order.seeds = seed..seed + 1;
                order.one = true;
            }
            "--seeds" => {
                let (from, to) = arguments.next()?.split_once("..")?;
                order.seeds = from.parse().ok()?..to.parse().ok()?;
            }
            "--long" => {
                order.seeds = 0..u64::MAX;
                order.long = true;
            }
            "--minutes" => {
                order.time_max = Duration::from_secs(60 * arguments.next()?.parse::<u64>().ok()?);
            }
            "--steps" => order.steps = Some(arguments.next()?.parse().ok()?),
            "--state-mib" => order.state_mib = arguments.next()?.parse().ok()?,
            "--failures" => order.failures_max = arguments.next()?.parse().ok()?,
            "--without" => {
                let names = arguments.next()?.split(',').filter(|name| !name.is_empty());
                order.without = names.map(Fault::from_name).collect::<Option<_>>()?;
            }
            "--quiet" => order.quiet = true,
            _ => return None,
        }
    }
    (!order.seeds.is_empty()).then_some(order)
}

impl Arguments {
    fn settings(&self, seed: u64) -> Settings {
        let usual = Settings::new(seed);
        let steps = self.steps.unwrap_or(usual.steps);
        let without = self.without.clone();
        Settings { steps, without, state_mib: self.state_mib, ..usual }
    }
}

fn exit_code(good: bool) -> ExitCode {
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn show_one(order: &Arguments) -> ExitCode {
    let mut settings = order.settings(order.seeds.start);
    settings.transcript = !order.quiet;
    settings.trace = true;
    let report = run_one(&settings);
    for line in &report.lines {
        println!("{line}");
    }
    print!("{}", report.counters);
    println!("{} steps, {} ms of the world's time", report.steps, report.world_ms);
    if let Some(Violation { rule, what }) = &report.violation {
        println!("BROKEN: {rule}: {what}");
        if !order.quiet {
            show_smaller(&report);
        }
    }
    println!("trace {}", report.trace_hash);
    exit_code(report.violation.is_none())
}

fn show_many(order: &Arguments) -> ExitCode {
    let begun = Instant::now();
    let mut known = Vec::new();
    if order.long {
        known.extend(once_failed().map(|(settings, _)| settings));
    }
    // In a long run, a store world follows every third of the others, a catalog world every
    // sixth, one with witnesses every fourth, and a crowded world every fiftieth.
    let with_crowd = |seed| order.long && seed % 50 == 0;
    let with_catalog = |seed| order.long && seed % 6 == 3;
    let with_store = |seed| order.long && seed % 3 == 2;
    let seeds = order.seeds.clone().flat_map(|seed| {
        let of_kind = if seed % 2 == 0 { STORE_SEEDS } else { ON_DISK_STORE_SEEDS };
        let store = with_store(seed).then_some(of_kind + seed / 6 + 1);
        let catalog = with_catalog(seed).then_some(CATALOG_SEEDS + seed / 6 + 1);
        let witnessed = (order.long && seed % 4 == 1).then_some(WITNESS_SEEDS + seed / 4 + 1);
        let crowded = with_crowd(seed).then_some(CROWDED_SEEDS + seed / 50);
        [seed].into_iter().chain(store).chain(catalog).chain(witnessed).chain(crowded)
    });
    let worlds = known.into_iter().chain(seeds.map(|seed| order.settings(seed)));
    let worlds = worlds.take_while(|_| begun.elapsed() < order.time_max);
    let sum = run_many(worlds, order.failures_max, |sum, report| {
        print_report(report);
        progress(sum, begun);
    });
    print!("{}", sum.counters);
    print!("\n{}", Reached { counters: &sum.counters, worlds: &sum.worlds_with });
    let worlds = sum.worlds;
    let failed = sum.failed.len();
    println!("{worlds} worlds in {:.1} s, {failed} failed", begun.elapsed().as_secs_f64());
    if !order.quiet {
        for report in sum.failed.iter().take(MINIMISED) {
            show_smaller(report);
        }
    }
    exit_code(sum.failed.is_empty())
}

/// Searches for a smaller world that violates the same rule, and prints the command that runs it.
fn show_smaller(report: &Report) {
    let smaller = Report { settings: minimise(report), ..report.clone() };
    let rule = report.violation.as_ref().map_or("", |violation| violation.rule);
    println!("smaller, for the rule {rule}: {}", smaller.command());
}

fn print_report(report: &Report) {
    if let Some(Violation { rule, what }) = &report.violation {
        eprintln!("seed {} step {}: {rule}: {what}", report.settings.seed, report.steps);
    }
}

/// Shows progress: frequently and in place on a terminal, as occasional lines in a file.
fn progress(sum: &Summary, begun: Instant) {
    let mut errors = std::io::stderr().lock();
    let (every, end) = if errors.is_terminal() { (20, '\r') } else { (1_000, '\n') };
    if sum.worlds % every != 0 {
        return;
    }
    let seconds = begun.elapsed().as_secs_f64();
    let worlds = sum.worlds;
    let failed = sum.failed.len();
    let rate = worlds as f64 / seconds.max(0.001);
    // A lost line does no harm.
    let _ = write!(errors, "{worlds} worlds, {rate:.1} a second, {failed} failed{end}");
    let _ = errors.flush();
}
