//! `raftctl restore` and `start-empty`, after a store has lost all of its disks.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use libraft::backup::Archive;
use libraft::internals::snapshot::DirectoryStorage;
use libraft::{
    Backup, BackupKey, Code, Error, GroupOptions, Node, NodeOptions, ProblemKind, Storage, Store,
};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A program whose options never change.
struct Site {
    folder: PathBuf,
    options: GroupOptions,
    members: Vec<(Node, Store)>,
}

impl Site {
    fn new(name: &str) -> Site {
        let name = format!("restore-{name}-{}", std::process::id());
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let mut site = Site { folder, options: GroupOptions::new(7), members: Vec::new() };
        site.options.backup_to = Some(site.archive("archive"));
        site
    }

    fn archive(&self, name: &str) -> Arc<dyn Storage> {
        Arc::new(DirectoryStorage::at(self.folder.join(name)).unwrap())
    }

    fn directory(&self, node_id: u64) -> PathBuf {
        self.folder.join(format!("node-{node_id}"))
    }

    fn close(&mut self) {
        for (node, _store) in self.members.drain(..) {
            node.close().wait().unwrap();
        }
    }

    fn start(&mut self, cluster: &str, count: u64) {
        self.close();
        let open = |id| Node::open(NodeOptions::new(cluster, id, self.directory(id))).unwrap();
        let nodes: Vec<Node> = (1..=count).map(open).collect();
        let members = (1..).zip(nodes.iter().map(|node| node.status().unwrap().address));
        let options = self.options.clone().with_initial_members(members);
        for node in nodes {
            let store = Store::start(&node, options.clone()).unwrap();
            self.members.push((node, store));
        }
    }

    fn start_on_new_disks(&mut self, cluster: &str, count: u64) {
        self.close();
        for node_id in 1..=3 {
            let _ = std::fs::remove_dir_all(self.directory(node_id));
        }
        self.start(cluster, count);
    }

    fn store(&self) -> &Store {
        let store = &self.members[0].1;
        store.wait_ready(TIMEOUT).wait().unwrap();
        store
    }

    fn back_up(&self, value: &str) -> Backup {
        self.store().put("key", value).wait().unwrap();
        let archive = self.options.backup_to.clone().unwrap();
        self.store().group().unwrap().backup(archive).wait().unwrap()
    }

    /// A store appends the ticks of its clock at any time, and a node that closes backs them up.
    fn close_with_last_backup(&mut self) -> Backup {
        self.close();
        let keys = BackupKey::parse_list(&self.options.backup_key).unwrap();
        Archive::new(&*self.archive("archive")).with_keys(&keys).newest(7, None).unwrap().unwrap()
    }

    fn value(&self) -> Option<String> {
        let item = self.store().get("key").wait().unwrap();
        item.map(|item| String::from_utf8_lossy(&item.value).into_owned())
    }

    fn await_problem(&self, kind: ProblemKind) {
        let deadline = Instant::now() + TIMEOUT;
        for (node, _) in &self.members {
            while !node.health().unwrap().problems.iter().any(|problem| problem.kind == kind) {
                assert!(Instant::now() < deadline, "{:?}", node.health());
                std::thread::sleep(Duration::from_millis(20));
            }
            assert!(!node.health().unwrap().ready);
        }
    }

    /// Runs `raftctl` on the last node, without input.
    fn expect(&self, arguments: &[&str], succeeds: bool, part: &str) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(arguments).args(["--timeout", "60"]).stdin(Stdio::null());
        command.env("LIBRAFT_DIRECTORY", self.directory(self.members.len() as u64));
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() == succeeds && text.contains(part), "{text}");
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for (node, _store) in self.members.drain(..) {
            let _ = node.close().wait();
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn a_store_on_new_disks_waits_until_one_command_restores_it_or_lets_it_begin_empty() {
    let mut site = Site::new("one");
    site.start("shop", 1);
    let older = site.back_up("older");
    site.back_up("newest");
    site.expect(&["restore", "--yes"], false, "group 7 exists");
    site.expect(&["restore", "--all"], true, "began without a backup");

    site.start_on_new_disks("shop", 3);
    site.await_problem(ProblemKind::AwaitsRestore);
    let error = site.members[0].1.wait_ready(Duration::from_millis(500)).wait().unwrap_err();
    for command in ["`raftctl restore --group 7`", "`raftctl start-empty --group 7`"] {
        assert!(error.message.contains(command), "{error}");
    }
    site.expect(&["restore"], false, "the old cluster does not run");
    site.expect(&["start-empty"], false, "nothing was changed");
    site.expect(&["restore", "--yes", "--before", "2001-01-01 00:00"], false, "has no backup");
    site.expect(&["restore", "--yes", "--backup", "../identity"], false, "backup");
    site.expect(&["restore", "--yes"], true, " ago");
    assert_eq!(site.value().as_deref(), Some("newest"));
    site.expect(&["start-empty", "--yes"], false, "group 7 exists");
    site.expect(&["restore", "--all"], true, "nothing is left to restore\n");

    site.start_on_new_disks("shop", 1);
    site.expect(&["restore", "--yes", "--backup", &older.name], true, "is restored");
    assert_eq!(site.value().as_deref(), Some("older"));

    site.start_on_new_disks("shop", 3);
    site.expect(&["start-empty", "--yes"], true, "has begun empty");
    assert_eq!(site.value(), None);

    // The answer went with the disks.
    site.start_on_new_disks("shop", 1);
    site.await_problem(ProblemKind::AwaitsRestore);
}

#[test]
fn a_store_returns_to_an_index_and_an_older_formation_that_went_further_is_shown() {
    let mut site = Site::new("index");
    site.options.backup_key = libraft::generate_backup_key().unwrap();
    site.start("shop", 1);
    site.back_up("first");
    site.store().put("key", "wanted").wait().unwrap();
    let index = site.store().group().unwrap().status().unwrap().applied_index;
    // More than the next formation appends before its first backup, even with some elections.
    for _ in 0..100 {
        site.store().put("key", "mistake").wait().unwrap();
    }
    site.back_up("mistake");
    let last = site.close_with_last_backup();

    site.start_on_new_disks("shop", 3);
    let beyond = (last.index + 1).to_string();
    site.expect(&["restore", "--yes", "--index", &beyond], false, &format!("entry {beyond}"));
    site.expect(&["restore", "--yes", "--index", &index.to_string()], true, "is restored");
    assert_eq!(site.value().as_deref(), Some("wanted"));
    site.back_up("since");

    site.start_on_new_disks("shop", 1);
    site.expect(&["restore", "--yes"], true, &format!("--backup {}", last.name));
    assert_eq!(site.value().as_deref(), Some("since"));
}

#[test]
fn a_backup_that_is_ahead_of_a_recovery_is_reported_until_it_is_acknowledged() {
    let mut site = Site::new("ahead");
    site.options.backup_interval_ms = 100;
    site.start("shop", 3);
    site.back_up("old");
    site.members[2].1.get("key").wait().unwrap();
    site.members.remove(2).0.close().wait().unwrap();
    let put = || site.store().put("key", "new").wait();
    (0..10).find_map(|_| put().ok()).expect("two of three elect a leader");
    site.back_up("newer");
    let ahead = site.close_with_last_backup();
    std::fs::rename(site.directory(3), site.directory(0)).unwrap();
    let archive = site.folder.join("archive");
    let archive = archive.to_str().unwrap();
    let recover = ["recover", "--lost", "1,2", "--yes", "--archive", archive];
    site.expect(&recover, true, &format!("has index {}", ahead.index));

    let node = Node::open(NodeOptions::new("shop", 3, site.directory(0))).unwrap();
    let store = Store::start(&node, site.options.clone()).unwrap();
    let await_report = |expected: bool| {
        let deadline = Instant::now() + TIMEOUT;
        let problems = || node.health().unwrap().problems;
        while problems().iter().any(|it| it.kind == ProblemKind::BackupAhead) != expected {
            assert!(Instant::now() < deadline, "{:?}", problems());
            std::thread::sleep(Duration::from_millis(20));
        }
    };
    await_report(true);
    store.put("key", "recovered").wait().unwrap();
    store.group().unwrap().backup(site.archive("archive")).wait().unwrap();
    site.expect(&["backups", "acknowledge", archive], true, "");
    await_report(false);
    node.close().wait().unwrap();
}

/// The files below `folder` that contain `text`.
fn files_with(folder: &Path, text: &[u8]) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let found = paths.flat_map(|path| match std::fs::read(&path) {
        Ok(content) => {
            Vec::from_iter(content.windows(text.len()).any(|it| it == text).then_some(path))
        }
        Err(_) => files_with(&path, text),
    });
    found.collect()
}

#[test]
fn a_foreign_or_damaged_backup_is_reported_and_another_can_be_chosen() {
    let mut site = Site::new("damage");
    site.start("shop", 1);
    let intact = site.back_up("intact");
    // It outweighs the state, so a new chain begins.
    site.back_up(&"doomed".repeat(20_000));

    site.start_on_new_disks("another", 1);
    site.await_problem(ProblemKind::AwaitsRestore);
    site.expect(&["restore", "--yes"], false, "belongs to another cluster");

    let blocks = files_with(&site.folder.join("archive"), b"doomed");
    for block in blocks.iter() {
        std::fs::write(block, "rubbish").unwrap();
    }
    site.start_on_new_disks("shop", 3);
    site.expect(&["restore", "--yes"], false, "is damaged");
    site.await_problem(ProblemKind::BackupUnavailable);
    site.expect(&["restore", "--all", "--yes"], false, "is damaged");
    site.expect(&["restore", "--yes", "--backup", &intact.name], true, "is restored");
    assert_eq!(site.value().as_deref(), Some("intact"));
}

#[test]
fn raftctl_backup_replaces_a_chain_that_it_cannot_read_back_and_verify_names_the_gap() {
    let mut site = Site::new("read-back");
    site.start("shop", 1);
    // It outweighs the state, so a new chain begins with it.
    let doomed = site.back_up(&"doomed".repeat(20_000));
    let chain = site.folder.join("archive/backups").join(&doomed.chain);
    site.store().put("key", "kept").wait().unwrap();
    for block in files_with(&chain, b"doomed") {
        std::fs::write(block, "rubbish").unwrap();
    }
    site.expect(&["backup"], true, "is backed up");
    site.start_on_new_disks("shop", 1);
    site.expect(&["restore", "--yes"], true, "is restored");
    assert_eq!(site.value().as_deref(), Some("kept"));

    // A schedule would race with these backups, and begin chains of its own.
    let archive = site.options.backup_to.take();
    site.start("shop", 1);
    site.options.backup_to = archive;
    site.back_up("first");
    let middle = site.back_up(&"middle".repeat(100_000));
    site.back_up("within");
    site.back_up(&"last".repeat(250_000));
    site.start("shop", 1);
    site.store();
    for folder in [&doomed.chain, &middle.chain] {
        site.expect(&["backups", "remove", folder, "--yes", "--force"], true, "removed");
    }
    site.expect(&["backups", "verify"], true, "a gap: no backup of group 7");
}

#[test]
fn a_store_that_began_on_a_mistyped_archive_supersedes_the_real_one_only_on_request() {
    let mut site = Site::new("typo");
    site.start("shop", 1);
    site.back_up("real");
    let archive = site.options.backup_to.replace(site.archive("typo"));
    site.start_on_new_disks("shop", 1);
    site.back_up("empty");
    site.options.backup_to = archive;
    site.start("shop", 1);
    site.store();
    site.expect(&["backup"], false, "raftctl backups supersede --group 7");
    site.expect(&["backups", "supersede", "--yes"], true, "--backup 7/1-");
    site.expect(&["backup"], true, "is backed up");
    site.expect(&["backups", "supersede", "--yes"], false, "nothing was changed");
}

#[test]
fn a_restore_is_refused_while_the_old_group_adds_backups() {
    let mut live = Site::new("live");
    live.start("shop", 1);
    live.back_up("old");
    let mut copy = Site::new("copy");
    copy.options.backup_to = live.options.backup_to.clone();
    copy.start("shop", 1);
    copy.await_problem(ProblemKind::AwaitsRestore);
    live.back_up("later");
    for command in [&["restore"][..], &["restore", "--all"], &["start-empty"]] {
        copy.expect(&[command, &["--yes"]].concat(), false, "the old group 7 still runs");
    }
    live.close();
    copy.expect(&["restore", "--yes", "--force"], true, "is restored");
    assert_eq!(copy.value().as_deref(), Some("later"));
}

#[test]
fn a_restore_of_all_groups_keeps_the_backup_that_was_chosen_for_one() {
    let mut site = Site::new("chosen");
    site.start("shop", 1);
    let chosen = site.back_up("chosen");
    site.back_up("mistake");
    site.start_on_new_disks("shop", 2);
    site.await_problem(ProblemKind::AwaitsRestore);
    site.members[0].1.close().wait().unwrap();
    let group = site.members[1].1.group().unwrap();
    let begun = group.begin_with(chosen.name).timeout(Duration::from_millis(500)).wait();
    assert_eq!(begun.unwrap_err().code, Code::Timeout);
    site.expect(&["restore", "--all"], false, "Already begun");

    let addresses = site.members.iter().map(|(node, _)| node.status().unwrap().address);
    let options = site.options.clone().with_initial_members((1..).zip(addresses));
    site.members[0].1 = Store::start(&site.members[0].0, options).unwrap();
    site.expect(&["restore", "--all", "--yes"], true, "");
    assert_eq!(site.value().as_deref(), Some("chosen"));
}

#[test]
fn restore_from_does_not_bypass_the_backups_that_were_made_since() {
    let mut site = Site::new("bypass");
    site.start("old", 1);
    site.back_up("migrated");
    site.options.restore_from = site.options.backup_to.replace(site.archive("later"));
    site.start_on_new_disks("shop", 1);
    assert_eq!(site.value().as_deref(), Some("migrated"));
    site.back_up("since");

    site.start_on_new_disks("shop", 1);
    site.await_problem(ProblemKind::AwaitsRestore);
    site.expect(&["restore", "--yes"], true, "is restored");
    assert_eq!(site.value().as_deref(), Some("since"));
}

#[test]
#[cfg(target_os = "linux")]
fn a_mount_point_in_which_no_archive_can_be_created_does_not_pass_for_an_empty_one() {
    let mut site = Site::new("unmounted");
    // Not even root can create a folder there.
    site.options.backup_to = Some(Arc::new(DirectoryStorage::at("/proc").unwrap()));
    site.start("shop", 1);
    site.await_problem(ProblemKind::BackupUnavailable);
}

/// An archive that keeps nothing, and cannot be listed while the flag is set.
struct Unreliable(AtomicBool);

impl Storage for Unreliable {
    fn put(&self, _: &str, _: &[u8]) -> Result<(), Error> {
        Ok(())
    }

    fn get(&self, _: &str, _: &mut Vec<u8>) -> Result<bool, Error> {
        Ok(false)
    }

    fn remove(&self, _: &str) -> Result<(), Error> {
        Ok(())
    }

    fn list(&self, _: &str) -> Result<Vec<String>, Error> {
        if self.0.load(Ordering::Relaxed) {
            Err(Error::rejected(Code::Io, "503 Service Unavailable"))
        } else {
            Ok(Vec::new())
        }
    }

    fn sync(&self) -> Result<(), Error> {
        Ok(())
    }
}

#[test]
fn an_archive_that_cannot_be_read_delays_a_new_group_but_not_one_that_exists() {
    let mut site = Site::new("outage");
    let archive = Arc::new(Unreliable(true.into()));
    site.options.backup_to = Some(archive.clone());
    site.start("shop", 1);
    site.await_problem(ProblemKind::BackupUnavailable);
    site.expect(&["health"], false, "503 Service Unavailable");
    site.expect(&["restore", "--all", "--yes"], false, "503 Service Unavailable");
    archive.0.store(false, Ordering::Relaxed);
    site.store().put("key", "kept").wait().unwrap();

    archive.0.store(true, Ordering::Relaxed);
    site.start("shop", 1);
    assert_eq!(site.value().as_deref(), Some("kept"));

    site.start_on_new_disks("shop", 3);
    site.await_problem(ProblemKind::BackupUnavailable);
    site.expect(&["start-empty", "--yes"], true, "has begun empty");
}
