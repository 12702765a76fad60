//! Keeps idle drivers for later scenarios, because starting a virtual machine for each would take
//! most of the time.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::Outcome;
use crate::driver::Driver;
use crate::process::Process;

/// Each thread has its own pool, because the processes die with the thread that started them.
pub struct Pool {
    folder: PathBuf,
    idle: HashMap<String, Vec<Process>>,
}

/// How many idle processes of one driver are kept.
const IDLE_MAX: usize = 5;

static STARTED: AtomicU64 = AtomicU64::new(0);

impl Pool {
    /// The drivers' standard error goes to files in `folder`.
    pub fn new(folder: PathBuf) -> Pool {
        Pool { folder, idle: HashMap::new() }
    }

    pub fn take(&mut self, driver: &Driver) -> Outcome<Process> {
        if let Some(process) = self.idle.get_mut(&driver.name).and_then(Vec::pop) {
            return Ok(process);
        }
        let number = STARTED.fetch_add(1, Ordering::Relaxed);
        let errors = self.folder.join(format!("{}-{number}.stderr", driver.name));
        Process::start(driver, errors)
    }

    /// Stops the idle processes of other drivers, which would only waste memory.
    pub fn keep_only(&mut self, drivers: &[Driver]) {
        self.idle.retain(|name, _| drivers.iter().any(|driver| driver.name == *name));
    }

    pub fn give_back(&mut self, process: Process) {
        let idle = self.idle.entry(process.driver.name.clone()).or_default();
        if idle.len() < IDLE_MAX {
            idle.push(process);
        }
    }
}
