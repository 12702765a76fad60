//! The runner of the conformance suite. The Makefile builds the drivers, and runs it from the top
//! of the repository:
//!
//!     conformance scenarios     every scenario in every language [--scenario NAME ...] [--accept]
//!     conformance exit-matrix   [--case NAME ...] [--repetitions N] [--limit-seconds N]
//!     conformance demo          the demo, with the example of every language as one cluster
//!
//! Common options: [--profile dev] [--driver NAME ...] [--jobs N]
//! [--drivers-file tests/conformance/drivers.toml]. `--accept` writes the results to the committed
//! table.

mod cluster;
mod driver;
mod exit_matrix;
mod expectation;
mod pool;
mod process;
mod relay;
mod reopen;
mod runner;
mod scenario;
mod suite;
mod table;
mod tamper;
mod value;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use exit_matrix::ExitMatrix;
use suite::Suite;

pub type Outcome<T> = Result<T, Box<dyn Error>>;

const HOME: &str = "tests/conformance";

struct Options {
    profile: String,
    drivers_file: PathBuf,
    drivers: Vec<String>,
    scenarios: Vec<String>,
    cases: Vec<String>,
    jobs: usize,
    accept: bool,
    repetitions: usize,
    /// How long a program may take to exit.
    limit: Duration,
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let result = match arguments.split_first() {
        Some((verb, rest)) => parse(rest).and_then(|options| match verb.as_str() {
            "scenarios" => run_scenarios(&options),
            "exit-matrix" => run_exit_matrix(&options),
            "demo" => run_demo(&options),
            _ => Err(format!("'{verb}' is not known").into()),
        }),
        None => Err("what is to be done?".into()),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("conformance: {error}");
            ExitCode::from(2)
        }
    }
}

fn parse(arguments: &[String]) -> Outcome<Options> {
    let mut options = Options {
        profile: "dev".to_string(),
        drivers_file: PathBuf::from(HOME).join("drivers.toml"),
        drivers: Vec::new(),
        scenarios: Vec::new(),
        cases: Vec::new(),
        jobs: 6,
        accept: false,
        repetitions: 1,
        limit: Duration::from_secs(5),
    };
    let mut rest = arguments.iter();
    while let Some(name) = rest.next() {
        if name == "--accept" {
            options.accept = true;
            continue;
        }
        let value = rest.next().ok_or_else(|| format!("{name} needs a value"))?;
        match name.as_str() {
            "--profile" => options.profile = value.clone(),
            "--drivers-file" => options.drivers_file = PathBuf::from(value),
            "--driver" => options.drivers.push(value.clone()),
            "--scenario" => options.scenarios.push(value.clone()),
            "--case" => options.cases.push(value.clone()),
            "--repetitions" => options.repetitions = value.parse()?,
            "--limit-seconds" => options.limit = Duration::from_secs(value.parse()?),
            "--jobs" => options.jobs = value.parse()?,
            _ => return Err(format!("{name} is not an option").into()),
        }
    }
    Ok(options)
}

fn drivers(options: &Options) -> Outcome<Vec<driver::Driver>> {
    driver::read(&options.drivers_file, &options.profile, &options.drivers)
}

/// Returns whether all results match the committed table.
fn run_scenarios(options: &Options) -> Outcome<bool> {
    let home = Path::new(HOME);
    let drivers = drivers(options)?;
    let scenarios = read_scenarios(&home.join("scenarios"), &options.scenarios)?;
    let folder = fresh_folder()?;
    let suite = Suite { scenarios, drivers, folder: folder.clone(), jobs: options.jobs };
    let report = suite.run();
    println!("\n{}", report.table.to_text());
    let path = home.join("table.txt");
    let whole = options.drivers.is_empty() && options.scenarios.is_empty();
    if options.accept {
        if !whole {
            return Err("only a whole run can be accepted".into());
        }
        std::fs::write(&path, report.table.to_text())?;
    }
    let differences = report.table.differences(&table::committed(&path)?, whole);
    for difference in &differences {
        println!("{difference}");
    }
    println!("{} passed, {} failed", report.passed, report.failed);
    let good = report.failed == 0 && differences.is_empty();
    if good {
        std::fs::remove_dir_all(&folder)?;
    }
    Ok(good)
}

fn run_exit_matrix(options: &Options) -> Outcome<bool> {
    let home = Path::new(HOME);
    let folder = fresh_folder()?;
    let matrix = ExitMatrix {
        drivers: drivers(options)?,
        codes: table::committed(&home.join("exit-codes.txt"))?,
        only: options.cases.clone(),
        repetitions: options.repetitions,
        limit: options.limit,
        jobs: options.jobs,
        folder: folder.clone(),
    };
    let (passed, failed) = matrix.run();
    println!("{passed} passed, {failed} failed");
    if failed == 0 {
        std::fs::remove_dir_all(&folder)?;
    } else {
        println!("what was left behind is in {}", folder.display());
    }
    Ok(failed == 0)
}

/// Replaces this process with the demo, so that the demo detects when the parent process exits.
fn run_demo(options: &Options) -> Outcome<bool> {
    use std::os::unix::process::CommandExt;
    let demo = Path::new(&driver::build_folder(&options.profile)).join("demo");
    let mut command = std::process::Command::new(demo);
    for example in drivers(options)?.into_iter().filter_map(|driver| driver.example) {
        command.args(["--kv", &example.join(" ")]);
    }
    Err(command.args(["--source", ".", "--work", "target/demo"]).exec().into())
}

/// A folder that only this run uses.
fn fresh_folder() -> Outcome<PathBuf> {
    let folder = format!("target/conformance/run-{}", std::process::id());
    let folder = std::path::absolute(folder)?;
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

fn read_scenarios(folder: &Path, only: &[String]) -> Outcome<Vec<scenario::Scenario>> {
    let mut scenarios = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "scenario") {
            scenarios.push(scenario::read(&path)?);
        }
    }
    scenarios.sort_by(|one, other| one.name.cmp(&other.name));
    for name in only {
        if !scenarios.iter().any(|scenario| scenario.name == *name) {
            return Err(format!("there is no scenario '{name}'").into());
        }
    }
    scenarios.retain(|scenario| only.is_empty() || only.contains(&scenario.name));
    Ok(scenarios)
}
