//! Runs clusters with members of two builds, as during an upgrade: this build and an older one.
//!
//!     mixed_builds OLDER NEWER FOLDER
//!
//! OLDER and NEWER are the `list_member` of each build. `make test-upgrade` builds both.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::rc::Rc;

use libraft_processes::cluster::{Cluster, Settings};

const MEMBERS: usize = 3;
/// Far more than a member retains of its log after a snapshot.
const MORE_THAN_A_LOG: u64 = 1_000;

struct Mixed {
    cluster: Cluster,
    /// The program that each member runs at its next start.
    programs: Rc<RefCell<Vec<PathBuf>>>,
    older: PathBuf,
    newer: PathBuf,
}

type Scenario = fn(&mut Mixed);

fn main() -> ExitCode {
    let arguments: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let [older, newer, folder] = &arguments[..] else {
        eprintln!("usage: mixed_builds OLDER NEWER FOLDER; `make test-upgrade` runs it");
        return ExitCode::from(2);
    };
    let scenarios: [(&str, Scenario); 3] = [
        ("members_are_upgraded_one_by_one_and_may_go_back_until_all_are", upgrade),
        ("a_newer_member_takes_the_snapshot_of_an_older_leader", snapshot_of_older),
        ("an_older_member_takes_the_snapshot_of_a_newer_leader", snapshot_of_newer),
    ];
    let mut failed = 0;
    for (name, scenario) in scenarios {
        let run = || {
            let mut mixed = Mixed::start(older, newer, &folder.join(name));
            scenario(&mut mixed);
            mixed.cluster.finish();
        };
        match std::panic::catch_unwind(run) {
            Ok(()) => println!("ok {name}"),
            Err(_) => {
                println!("FAILED {name}");
                failed += 1;
            }
        }
    }
    println!("{} passed, {failed} failed", scenarios.len() - failed);
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn upgrade(mixed: &mut Mixed) {
    let older = mixed.older.clone();
    let newer = mixed.newer.clone();
    for (member, program) in [(0, &newer), (1, &newer), (0, &older), (1, &older)] {
        mixed.change(member, program);
    }
    for member in 0..MEMBERS {
        mixed.change(member, &newer);
    }
}

fn snapshot_of_older(mixed: &mut Mixed) {
    let newer = mixed.newer.clone();
    mixed.leave_behind(2, &newer);
}

fn snapshot_of_newer(mixed: &mut Mixed) {
    let older = mixed.older.clone();
    let newer = mixed.newer.clone();
    mixed.change(0, &newer);
    mixed.change(1, &newer);
    mixed.leave_behind(2, &older);
}

impl Mixed {
    /// Starts a cluster of the older build.
    fn start(older: &Path, newer: &Path, folder: &Path) -> Mixed {
        let programs = Rc::new(RefCell::new(vec![older.to_path_buf(); MEMBERS]));
        let chosen = Rc::clone(&programs);
        let launch = Box::new(move |member: usize| Command::new(&chosen.borrow()[member]));
        let settings = Settings { members: MEMBERS, snapshot_entries: 200, ..Settings::default() };
        let cluster = Cluster::launch(launch, folder, settings);
        let older = older.to_path_buf();
        let newer = newer.to_path_buf();
        let mut mixed = Mixed { cluster, programs, older, newer };
        mixed.work();
        mixed
    }

    /// Restarts a member with another program while the others work, and checks that
    /// nothing is lost.
    fn change(&mut self, member: usize, program: &Path) {
        for other in (0..MEMBERS).filter(|other| *other != member) {
            self.cluster.put(other, 50);
        }
        assert_eq!(self.cluster.close(member), None, "member {} ended with words", member + 1);
        self.programs.borrow_mut()[member] = program.to_path_buf();
        self.cluster.restart(member);
        self.work();
    }

    /// Advances the others until they have compacted entries that a member lacks, and restarts it
    /// with another program.
    fn leave_behind(&mut self, member: usize, program: &Path) {
        let applied_index = self.cluster.status(member).applied_index;
        self.cluster.kill(member);
        let others: Vec<usize> = (0..MEMBERS).filter(|other| *other != member).collect();
        self.cluster.leader_of(&others);
        self.cluster.put(others[0], MORE_THAN_A_LOG);
        self.cluster.settle_at(&others);
        self.cluster.until("the others shorten their logs", |cluster| {
            others.iter().all(|other| cluster.status(*other).first_index > applied_index + 1)
        });
        self.programs.borrow_mut()[member] = program.to_path_buf();
        self.cluster.restart(member);
        self.work();
    }

    /// All members accept proposals, and hold the same entries afterwards.
    fn work(&mut self) {
        self.cluster.leader();
        let before = self.cluster.history.done();
        for member in 0..MEMBERS {
            self.cluster.put(member, 50);
        }
        self.cluster.settle();
        self.cluster.check();
        assert!(self.cluster.history.done() > before, "no proposal succeeded");
    }
}
