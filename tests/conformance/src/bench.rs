//! The benchmark of languages: three members of one language at a time propose and apply payloads,
//! of which `apply` reads every byte in that language. See PROTOCOL.md.

use std::path::{Path, PathBuf};
use std::time::Duration;

use libraft_rig::bench::Members;
use libraft_rig::{TIMEOUT, poll};

use crate::Outcome;
use crate::driver::Driver;
use crate::process::command;

const MEMBERS: usize = 3;
const BYTES: usize = 128;
const IN_FLIGHT: usize = 8192;
/// How proposals are made, and what that means for a program.
const MODES: &[(&str, &str)] =
    &[("batch-64", "a future per batch of 64"), ("callback", "a future each")];

pub struct Bench {
    /// The first driver is the baseline for the others.
    pub drivers: Vec<Driver>,
    pub seconds: f64,
    pub folder: PathBuf,
}

impl Bench {
    pub fn run(&self) -> Outcome<()> {
        println!(
            "{BYTES} bytes, {IN_FLIGHT} in flight, durable, three members on this machine; apply reads every byte"
        );
        println!(
            "\n{:14} {:26} {:>12} {:>9} {:>10} {:>10} {:>14}",
            "language", "futures", "proposals/s", "of Rust", "p50 us", "p99 us", "CPU s/million"
        );
        let mut first: Vec<f64> = Vec::new();
        for driver in &self.drivers {
            for (number, (rate, line)) in self.measure(driver)?.into_iter().enumerate() {
                let baseline = *first.get(number).unwrap_or(&rate);
                println!(
                    "{}",
                    line.replace("RATIO", &format!("{:>8.0}%", rate / baseline * 100.0))
                );
                if first.len() <= number {
                    first.push(rate);
                }
            }
        }
        Ok(())
    }

    /// A row for each mode: the rate, and the line that shows it.
    fn measure(&self, driver: &Driver) -> Outcome<Vec<(f64, String)>> {
        let folder = self.folder.join(&driver.name);
        let mut cluster = start(driver, &folder)?;
        let mut measure =
            |mode: &str| cluster.measure(&format!("{BYTES} {IN_FLIGHT} {mode} {}", self.seconds));
        // The first measurement is a warm-up: segments are still being prepared, and the JIT is
        // still compiling the state machines.
        measure(MODES[0].0)?;
        let mut rows = Vec::new();
        for (mode, meaning) in MODES {
            let row = measure(mode)?;
            rows.push((
                row.per_second,
                format!(
                    "{:14} {meaning:26} {:>12.0} RATIO {:>10.0} {:>10.0} {:>14.2}",
                    driver.name,
                    row.per_second,
                    row.p50_us,
                    row.p99_us,
                    row.cpu_seconds_per_million
                ),
            ));
        }
        check_states(&mut cluster)?;
        cluster.stop()?;
        std::fs::remove_dir_all(&folder)?;
        Ok(rows)
    }
}

fn start(driver: &Driver, folder: &Path) -> Outcome<Members> {
    let words = match &driver.bench {
        Some(words) => words.clone(),
        None => [&driver.command[..], &["bench-member".to_string()]].concat(),
    };
    let mut commands = Vec::new();
    for node in 1..=MEMBERS {
        let directory = folder.join(format!("member-{node}"));
        std::fs::create_dir_all(&directory)?;
        let mut command = command(&words)?;
        command.arg(node.to_string()).arg(directory);
        commands.push(command);
    }
    Members::start(commands)
}

/// Checks that all members have read the same bytes, and all of them.
fn check_states(members: &mut Members) -> Outcome<()> {
    let states = poll(TIMEOUT, Duration::from_millis(20), || match members.ask_all("state") {
        Ok(states) if states.iter().any(|state| *state != states[0]) => {
            Err(format!("the members applied different things: {states:?}"))
        }
        result => Ok(result),
    })??;
    check_checksum(&states[0])
}

/// `COUNT CHECKSUM` of payloads that are all the same.
fn check_checksum(state: &str) -> Outcome<()> {
    let (count, checksum) = state.split_once(' ').ok_or("a state is COUNT CHECKSUM")?;
    let payload = [0x5a; BYTES];
    let mut expected = crc32fast::Hasher::new();
    for _ in 0..count.parse::<u64>()? {
        expected.update(&payload);
    }
    let expected = expected.finalize();
    if checksum.parse::<u32>()? != expected {
        return Err(
            format!("the checksum of {count} payloads is {checksum}, not {expected}").into()
        );
    }
    Ok(())
}
