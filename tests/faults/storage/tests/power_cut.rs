//! Simulates power cuts at thousands of moments of a load on the real file system.
//!
//! `LIBRAFT_POWER_CUTS=50000` sets the number of states to check, and
//! `LIBRAFT_SEED=7` chooses them. `make test-storage` also runs this test with the checkpoint
//! store of the RocksDB example instead of sled, and then with `LIBRAFT_LOG_ADAPTOR=1`, which puts
//! the log on a file-system adaptor.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use libraft::internals::log::Record;
use libraft_processes::fresh_directory;
use libraft_processes::random::Random;
use libraft_storage::crew::{Crew, Task, Verdict};
use libraft_storage::external_store;
use libraft_storage::history::{Note, What, durable};
use libraft_storage::image::{Image, Loss, Tree};
use libraft_storage::node::Settings;
use libraft_storage::recorder::Recorder;
use libraft_storage::recording::{self, Operation};
use libraft_storage::scratch::Scratch;

/// `make test-storage` checks other states, and more of them.
const STATES: usize = 500;
const STEPS: u64 = 1500;
/// The segment size of each recording. Each one starts from a state that a power cut left in
/// the previous one.
const SEGMENT_BYTES: [u64; 4] = [64 << 10, 128 << 10, 256 << 10, 1 << 20];

/// The files of further failures are not kept.
const FAILURES_KEPT: usize = 10;

#[test]
fn after_a_power_cut_at_any_moment_all_that_was_acknowledged_survives_and_the_log_continues() {
    let directory = fresh_directory(env!("CARGO_TARGET_TMPDIR"), "power-cut");
    let states = setting("LIBRAFT_POWER_CUTS", STATES as u64) as usize;
    let seed = setting("LIBRAFT_SEED", 1);
    println!("seed {seed}");
    let recorder = Recorder::new(&directory);
    let mut random = Random::new(seed);
    let scratch = Scratch::in_memory("power-cut", &directory);
    let mut crew = Crew::start(env!("CARGO_BIN_EXE_storage_node"), &scratch);
    let mut counts = Counts::default();
    let mut start = Tree::default();
    for (number, segment_bytes) in SEGMENT_BYTES.into_iter().enumerate() {
        let seed = random.draw();
        let recording = Recording::make(&recorder, &directory, number, &start, segment_bytes, seed);
        counts.look_at(&recording);
        let share = states.div_ceil(SEGMENT_BYTES.len());
        start = recording.cut(share, &mut random, &mut crew, &mut counts);
    }
    let verdicts = crew.finish();
    let snapshots = verdicts.iter().map(|(_, verdict)| match verdict {
        Verdict::Good { snapshots, .. } => *snapshots,
        _ => 0,
    });
    println!(
        "{} states, {} snapshots in them; {counts:?}",
        verdicts.len(),
        snapshots.sum::<usize>()
    );
    let failures = keep_failures(&directory, &verdicts);
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
    let random_states = verdicts.len().saturating_sub(counts.files_replaced);
    assert!(random_states >= states, "only {random_states} states were different");
    counts.check();
    let _ = std::fs::remove_dir_all(&directory);
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect("a number"))
}

/// A load, and what it did to the disk.
struct Recording {
    number: usize,
    segment_bytes: u64,
    /// The disk before the load.
    image: Image,
    operations: Vec<Operation>,
    notes: Vec<Note>,
    /// The file with the notes, for the checker processes.
    file: PathBuf,
}

impl Recording {
    fn make(
        recorder: &Recorder,
        directory: &Path,
        number: usize,
        start: &Tree,
        segment_bytes: u64,
        seed: u64,
    ) -> Recording {
        let path = |name: &str| directory.join(format!("{name}-{number}"));
        let root = path("node");
        let notes = path("sent");
        let trace = path("trace");
        start.write(&root).expect("the state to start from is written");
        let image = Image::of(&root).expect("the state to start from is read");
        let mut command = Command::new(env!("CARGO_BIN_EXE_storage_node"));
        command.arg("load").arg(&root).arg(&notes);
        command.args([segment_bytes, seed, STEPS].map(|number| number.to_string()));
        recorder.record(&mut command, &root, &notes, &trace);
        let status = command.status().expect("the load starts");
        assert!(status.success(), "the load of seed {seed} failed: {status}");
        let operations = recording::read(&trace);
        let lines: Vec<&str> = operations.iter().filter_map(Operation::note).collect();
        let file = path("notes");
        std::fs::write(&file, lines.join("\n")).expect("the notes are written");
        let notes = lines.iter().map(|line| line.parse().expect("a note")).collect();
        Recording { number, segment_bytes, image, operations, notes, file }
    }

    /// Checks `share` different states at random moments, and one after each rename that replaces
    /// a file. Returns a state from which the next recording starts.
    fn cut(
        mut self,
        share: usize,
        random: &mut Random,
        crew: &mut Crew,
        counts: &mut Counts,
    ) -> Tree {
        let count = self.operations.len();
        // Draws more moments than needed, because some states turn out to be the same.
        let wanted = share + share / 3;
        let mut moments: Vec<usize> =
            (0..wanted).map(|_| random.below(count as u64 + 1) as usize).collect();
        moments.sort_unstable();
        let mut moments = moments.into_iter().peekable();
        // The notes begin with what was recovered, which was durable before.
        let is_durable = |note: &Note| matches!(note, Note::Durable { .. });
        let base = self.notes.iter().position(is_durable).map_or(0, |position| position + 1);
        let mut noted = 0;
        let mut next_start = Tree::default();
        let mut known = HashSet::new();
        let mut has_replaced_file = false;
        for moment in 0..=count {
            let mut losses = Vec::new();
            while moments.next_if_eq(&moment).is_some() {
                losses.push(Loss::GENERAL[random.below(Loss::GENERAL.len() as u64) as usize]);
            }
            // The old version is gone, so the files that the new one refers to must be durable.
            // Random moments rarely hit the few calls between a rename and the sync of its folder.
            if has_replaced_file {
                counts.files_replaced += 1;
                losses.push(Loss::EarlierNames);
            }
            for loss in losses {
                let tree = self.image.cut(loss, random);
                let seen = base.max(noted);
                let acknowledged = durable(&self.notes[..seen]).last().copied();
                if known.insert((tree.checksum(), acknowledged)) {
                    crew.give(self.task(tree, seen, moment, loss, random.draw()));
                }
            }
            if moment == count * 3 / 4 {
                next_start = self.image.cut(Loss::Sectors, random);
            }
            let Some(operation) = self.operations.get(moment) else { break };
            noted += usize::from(operation.note().is_some());
            has_replaced_file =
                matches!(operation, Operation::Rename { target, .. } if self.image.exists(target));
            self.image.play(operation);
        }
        next_start
    }

    fn task(&self, tree: Tree, seen: usize, moment: usize, loss: Loss, seed: u64) -> Task {
        let number = self.number;
        let count = self.operations.len();
        Task {
            number: moment as u64,
            tree,
            notes: self.file.clone(),
            seen,
            settings: Settings { segment_bytes: self.segment_bytes, segments_max: 3, seed },
            context: format!("recording {number}, call {moment} of {count}, lost: {loss:?}"),
        }
    }
}

/// Keeps the files of the states that failed.
fn keep_failures(directory: &Path, verdicts: &[(Task, Verdict)]) -> Vec<String> {
    let mut texts: Vec<String> = Vec::new();
    for (task, verdict) in verdicts {
        if matches!(verdict, Verdict::Good { .. }) {
            continue;
        }
        let kept = directory.join(format!("failed-{}", texts.len()));
        if texts.len() < FAILURES_KEPT {
            task.tree.write(&kept).expect("a state is kept");
        }
        let context = &task.context;
        let seen = task.seen;
        texts.push(format!("{context}, {seen} notes: {verdict:?}\n    in {}", kept.display()));
    }
    texts
}

/// Event counts of the recordings. With too few events, the test would prove nothing.
#[derive(Debug, Default)]
struct Counts {
    records: usize,
    truncations: usize,
    compactions: usize,
    resets: usize,
    groups_removed: usize,
    openings: usize,
    snapshots: usize,
    segments_reused: usize,
    writes_to_store: usize,
    writes_of_values: usize,
    renewals: usize,
    files_replaced: usize,
    syncs: usize,
}

impl Counts {
    fn look_at(&mut self, recording: &Recording) {
        let mut last = HashMap::new();
        for note in &recording.notes {
            match note {
                Note::Boot { .. } => self.openings += 1,
                Note::Durable { .. } => {}
                Note::Snapshot(_) => self.snapshots += 1,
                Note::Appended { log_id, what, .. } => {
                    self.records += 1;
                    self.look_at_record(what, last.entry(*log_id).or_insert(0));
                }
            }
        }
        let mut paths = HashMap::new();
        for operation in &recording.operations {
            match operation {
                Operation::Create { path, file } => {
                    paths.insert(*file, path.clone());
                }
                Operation::MakeDirectory { path, .. } if path.starts_with("log/sled/") => {
                    self.renewals +=
                        usize::from(!path.ends_with("blobs") && !path.ends_with("/00000001"));
                }
                Operation::Write { file, offset, data } => {
                    let path = paths.get(file).map_or("", String::as_str);
                    let is_external = path.starts_with(external_store::FOLDER);
                    self.writes_to_store += usize::from(is_external || path.ends_with("/db"));
                    self.writes_of_values += usize::from(path.ends_with(".values"));
                    let is_use = *offset == 0 && data.starts_with(b"LRJOURNL");
                    self.segments_reused += usize::from(is_use);
                }
                Operation::SyncEnd { .. } => self.syncs += 1,
                _ => {}
            }
        }
    }

    fn look_at_record(&mut self, what: &What, last: &mut u64) {
        match what {
            What::Removed => self.groups_removed += 1,
            What::Entries { first, lengths, .. } => {
                self.truncations += usize::from(*first <= *last);
                *last = first + lengths.len() as u64 - 1;
            }
            What::Record(Record::Compact { .. }) => self.compactions += 1,
            What::Record(Record::Reset { .. }) => self.resets += 1,
            _ => {}
        }
    }

    fn check(&self) {
        let enough = self.records > 2000
            && self.truncations > 50
            && self.compactions > 40
            && self.resets > 10
            && self.groups_removed > 1
            && self.openings > 8
            && self.snapshots > 50
            && self.segments_reused > 60
            && self.writes_to_store > 150
            && (self.writes_of_values > 50 && self.renewals > 0 || external_store::is_chosen())
            && self.files_replaced > 8
            && self.syncs > 1000;
        assert!(enough, "too little happened: {self:?}");
    }
}
