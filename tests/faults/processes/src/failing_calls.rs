//! Makes the system calls of members fail temporarily: see `shim/failing_calls.c`.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::Launch;
use crate::disks::compile_shim;

/// Kinds of calls, as bits. Each has a usual error.
pub mod kinds {
    /// Calls that create a descriptor: EMFILE.
    pub const DESCRIPTORS: u64 = 1;
    /// EAGAIN.
    pub const THREADS: u64 = 2;
    /// Reads of files and folders: ENOMEM.
    pub const READS: u64 = 4;
    /// `stat`, `rename`, `mkdir` and the like: ENOMEM.
    pub const NAMES: u64 = 8;
    /// Writes, except to a segment in use: EDQUOT.
    pub const WRITES: u64 = 16;
    /// Syncs, except of the log: ENOMEM.
    pub const SYNCS: u64 = 32;
    /// ENOBUFS.
    pub const SOCKETS: u64 = 64;
    /// ENOMEM.
    pub const POLLS: u64 = 128;
    /// EINTR.
    pub const RANDOM: u64 = 256;
    pub const ALL: u64 = 511;
}

/// Which calls fail. The default is none.
#[derive(Clone, Copy, Debug, Default)]
pub struct Failures {
    pub kinds: u64,
    /// The `errno`, or 0 for the usual one of each kind.
    pub error: i32,
    /// At each call site, this call fails, counting from 1. With 0, all calls fail.
    pub nth: u64,
    /// After that, all calls of its kind fail for this long.
    pub duration_ms: u64,
}

/// The shims of a cluster's members.
pub struct FailingCalls {
    directory: PathBuf,
    files: Vec<File>,
}

impl FailingCalls {
    /// Compiles the shim into `directory`. Needs a C compiler.
    pub fn new(directory: &Path, members: usize) -> FailingCalls {
        compile_shim("failing_calls", directory);
        let create = |member| {
            let file = File::create_new(file(directory, member)).expect("a file for the shim");
            file.write_all_at(&[0; 48], 0).expect("a file for the shim");
            file
        };
        FailingCalls { directory: directory.to_owned(), files: (0..members).map(create).collect() }
    }

    /// Runs members of `program` with the shim, and with these environment variables.
    pub fn launch(&self, program: &'static str, variables: Vec<(&'static str, String)>) -> Launch {
        let directory = self.directory.clone();
        Box::new(move |member| {
            let mut command = Command::new(program);
            command.env("LD_PRELOAD", directory.join("failing_calls.so"));
            command.env("FAILING_CALLS", file(&directory, member)).envs(variables.clone());
            command
        })
    }

    /// Changes the failures of a member, from its next call on.
    pub fn set(&self, member: usize, Failures { kinds, error, nth, duration_ms }: Failures) {
        // No call fails while the other fields change.
        let words = [(0, 0), (8, error as u64), (16, nth), (24, duration_ms), (0, kinds)];
        for (offset, word) in words {
            self.files[member].write_all_at(&word.to_ne_bytes(), offset).expect("the shim's file");
        }
    }

    /// How many calls have failed, in all members together.
    pub fn failed_calls(&self) -> u64 {
        self.files.iter().map(|file| word(file, 32)).sum()
    }

    /// At how many call sites they have failed, in all members together.
    pub fn failed_sites(&self) -> u64 {
        self.files.iter().map(|file| word(file, 40)).sum()
    }
}

fn word(file: &File, offset: u64) -> u64 {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, offset).expect("the shim's file");
    u64::from_ne_bytes(bytes)
}

fn file(directory: &Path, member: usize) -> PathBuf {
    directory.join(format!("failing-calls-{}", member + 1))
}
