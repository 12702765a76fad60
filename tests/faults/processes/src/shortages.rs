//! Trials in which system calls fail temporarily. No node may need a restart, lose an entry, or
//! report damage.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::cluster::{Cluster, Settings};
use crate::failing_calls::{FailingCalls, Failures, kinds};
use crate::fresh_directory;
use libraft::internals::control::{ControlRequest, ControlSession};
use libraft_rig::TIMEOUT;

const POLL_INTERVAL: Duration = Duration::from_millis(5);
const ENTRY_BYTES: u64 = 48 << 10;

/// The paths that cargo tells only to a test.
#[derive(Clone, Copy)]
pub struct Build {
    pub list_member: &'static str,
    pub temporary: &'static str,
}

struct Trial {
    directory: PathBuf,
    calls: FailingCalls,
    cluster: Cluster,
    members: usize,
    key: String,
}

impl Trial {
    fn start(build: Build, name: &str, members: usize, failures: Failures) -> Trial {
        let directory = fresh_directory(build.temporary, name);
        let calls = FailingCalls::new(&directory, members);
        for member in 0..members {
            calls.set(member, failures);
        }
        let key = libraft::generate_cluster_key().unwrap();
        let variables = vec![("LIST_MEMBER_SMALL", "1".into()), ("LIST_MEMBER_KEY", key.clone())];
        let launch = calls.launch(build.list_member, variables);
        let settings = Settings { members, quick: false, tick_ms: 30, ..Settings::default() };
        let cluster = Cluster::launch(launch, &directory, settings);
        Trial { directory, calls, cluster, members, key }
    }

    /// Proposes until this many more entries are acknowledged.
    fn write(&mut self, member: usize, count: usize) {
        let wanted = self.cluster.history.done() + count;
        self.until(member, "entries are acknowledged", |cluster| {
            cluster.put_padded(member, 8, ENTRY_BYTES);
            cluster.settle();
            cluster.history.done() >= wanted
        });
    }

    /// Like `Cluster::until`, but fails as soon as the member reports a permanent problem.
    fn until(&mut self, member: usize, wanted: &str, mut is_so: impl FnMut(&mut Cluster) -> bool) {
        let mut sites = 0;
        let mut since = Instant::now();
        loop {
            let problems = self.cluster.problems(member);
            assert!(!problems.contains("logged an error"), "member {}: {problems}", member + 1);
            if is_so(&mut self.cluster) {
                return;
            }
            // Each failure costs a delay, so the timeout runs only while no new site fails.
            if std::mem::replace(&mut sites, self.calls.failed_sites()) != sites {
                since = Instant::now();
            }
            assert!(since.elapsed() < TIMEOUT, "in vain: {wanted}; health says: {problems}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn call(&mut self, member: usize, call: &str) {
        self.until(member, call, |cluster| cluster.call(member, call));
    }

    /// Waits until all members are healthy, and compares their entries with the history.
    fn check(&mut self) {
        for member in 0..self.members {
            let wanted = format!("member {} is healthy", member + 1);
            self.until(member, &wanted, |cluster| cluster.problems(member).is_empty());
        }
        self.cluster.check();
    }

    /// Uses every part of the library that makes system calls.
    fn exercise(&mut self) {
        // The journal holds 2 MiB, so entries move into sled.
        self.write(0, 80);
        for member in 0..self.members {
            let directory = self.cluster.directory(member);
            self.until(member, "raftctl gets an answer", |_| {
                ControlSession::open(&directory)
                    .and_then(|it| it.ask(ControlRequest::Summary))
                    .is_ok()
            });
        }
        self.cluster.set_keys(0, &self.key);
        self.restart_all();
        if self.members > 1 {
            // It catches up from the log on the disk, and then from a snapshot.
            self.cluster.kill(2);
            self.write(0, 24);
            self.cluster.restart(2);
            self.check();
            let had = self.cluster.status(2).applied_index;
            self.cluster.kill(2);
            for member in 0..2 {
                while self.cluster.status(member).first_index <= had + 1 {
                    self.write(member, 8);
                    self.call(member, "snapshot");
                }
            }
            self.cluster.restart(2);
            self.check();
        }
        self.call(0, "backup");
        self.write(0, 56);
        self.call(0, "backup");
        self.write(0, 8);
        self.restart_all();
    }

    /// Closes the first member and kills the others. Then each has only its own disk.
    fn restart_all(&mut self) {
        self.check();
        self.cluster.close(0);
        for member in 1..self.members {
            self.cluster.kill(member);
        }
        for member in 0..self.members {
            self.cluster.restart(member);
        }
        self.check();
    }

    fn end(self) {
        drop(self.cluster);
        let _ = std::fs::remove_dir_all(self.directory);
    }
}

/// Runs a cluster through writes, snapshots, backups and restarts, while calls fail.
pub fn fail_at_every_site(build: Build, name: &str, members: usize, failures: Failures) {
    let mut trial = Trial::start(build, name, members, failures);
    trial.exercise();
    let calls = trial.calls.failed_calls();
    let sites = trial.calls.failed_sites();
    println!("{name}: {calls} failed calls, at {sites} call sites");
    assert!(sites >= 5, "the shim has missed the calls");
    trial.end();
}

/// Makes all calls of a kind fail on all members, until their health names `cause`.
fn outage(trial: &mut Trial, kinds: u64, error: i32, cause: &str) {
    let begun = Instant::now();
    let before = trial.calls.failed_calls();
    let failures = Failures { kinds, error, ..Failures::default() };
    for member in 0..trial.members {
        trial.calls.set(member, failures);
    }
    let mut proposed = 0;
    for member in 0..trial.members {
        trial.until(member, &format!("health says: {cause}"), |cluster| {
            if proposed < 200 {
                cluster.put_padded(0, 1, ENTRY_BYTES);
                proposed += 1;
            }
            cluster.problems(member).contains(cause)
        });
    }
    let calls = trial.calls.failed_calls() - before;
    let calls_max = (1_000 + begun.elapsed().as_millis() as u64) * trial.members as u64;
    assert!(calls <= calls_max, "{cause}: a busy loop has made {calls} calls");
    println!("{cause}: {calls} failed calls");
    for member in 0..trial.members {
        trial.calls.set(member, Failures::default());
    }
    trial.cluster.settle();
    trial.write(0, 8);
    trial.check();
}

/// Makes all calls of one kind after another fail, until health names the cause.
pub fn outages(build: Build, name: &str, members: usize) {
    let mut trial = Trial::start(build, name, members, Failures::default());
    trial.write(0, 8);
    // First, while the journal still has to grow.
    outage(&mut trial, kinds::DESCRIPTORS, 0, "no free file descriptor");
    outage(&mut trial, kinds::WRITES, 0, "quota exceeded");
    outage(&mut trial, kinds::READS, libc::EIO, "Input/output error");
    outage(&mut trial, kinds::THREADS, 0, "short of threads");
    outage(&mut trial, kinds::POLLS, 0, "short of memory");
    outage(&mut trial, kinds::NAMES | kinds::READS, 0, "short of memory");
    trial.restart_all();
    trial.end();
}

/// The first call at every site.
pub const FIRST: Failures = Failures { kinds: kinds::ALL, error: 0, nth: 1, duration_ms: 0 };
