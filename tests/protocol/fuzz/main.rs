//! One program for all targets: the environment variable `LIBRAFT_FUZZ` names the one to run.
//! `tests/protocol/fuzz/run` builds and runs it.
#![no_main]

use std::path::Path;
use std::sync::OnceLock;

use libfuzzer_sys::fuzz_target;
use targets::{TARGETS, Target};

mod targets;

fn target() -> &'static Target {
    static CHOSEN: OnceLock<&Target> = OnceLock::new();
    CHOSEN.get_or_init(|| {
        let name = std::env::var("LIBRAFT_FUZZ").unwrap_or_default();
        let target = TARGETS.iter().find(|target| target.name == name);
        let target = target.unwrap_or_else(|| panic!("there is no target {name:?}"));
        if let Ok(folder) = std::env::var("LIBRAFT_FUZZ_SEEDS") {
            for (number, seed) in (target.seeds)().iter().enumerate() {
                std::fs::write(Path::new(&folder).join(format!("seed-{number}")), seed)
                    .expect("the folder of the seeds can be written");
            }
            std::process::exit(0);
        }
        target
    })
}

fuzz_target!(|bytes: &[u8]| (target().run)(bytes));
