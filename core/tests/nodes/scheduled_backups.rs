//! Tests of `backup_to`: the schedule, the retention, and archives that fail.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{mpsc, Arc, Mutex, OnceLock};

use crate::backups::{back_up, hooked, open_archive};
use crate::support::{
    await_problem, change, cluster_with, eventually, group_options, leader, members_of,
    node_options, propose, recorder, reopen, status, transfer, Behaviour, Folder, Member, Messages,
    TIMEOUT,
};
use libraft::catalog::{CatalogGroup, GroupFactory, GroupSpec};
use libraft::machine::{MachineKind, MachineResult};
use libraft::{backup, Catalog, Change, Code, Error, Group, GroupOptions, Machine, Node, Storage};

/// How the names in an archive abbreviate the cluster of these tests.
const CLUSTER: &str = "65e27c6eb2ae7ce9";

/// Each poll of the schedule finds a backup due.
const OFTEN_MS: u64 = 50;
/// Only the first backup is due within a test.
const RARELY_MS: u64 = 86_400_000;

fn scheduled(archive: &Arc<dyn Storage>, interval_ms: u64, options: GroupOptions) -> GroupOptions {
    let backup_to = Some(archive.clone());
    GroupOptions { backup_to, backup_interval_ms: interval_ms, retained_backups: 2, ..options }
}

fn alone(folder: &Folder, archive: &Arc<dyn Storage>) -> Member {
    let options = |options| scheduled(archive, OFTEN_MS, options);
    cluster_with(folder, 1, |_| Behaviour::default(), options).remove(0)
}

fn start_beside(node: &Node, group_id: u64, archive: &Arc<dyn Storage>) -> Group {
    let options = group_options(&members_of(std::slice::from_ref(node)));
    let options = scheduled(archive, OFTEN_MS, GroupOptions { group_id, ..options });
    let group = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    group
}

/// Changes the state, and waits for its backup. Returns the index of that.
fn backed_up(group: &Group, text: &str) -> u64 {
    let index = propose(group, text).unwrap().index;
    eventually("a backup", || Some(status(group).backup_index).filter(|it| *it >= index))
}

/// A text that fills more than one block.
fn long_text(separator: char) -> String {
    (0..900_000).map(|it| format!("{it}{separator}")).collect()
}

fn indexes(archive: &Arc<dyn Storage>) -> Vec<u64> {
    backup::list(&**archive).unwrap().into_iter().flatten().map(|it| it.backup.index).collect()
}

fn blocks(archive: &Arc<dyn Storage>) -> Vec<String> {
    archive.list("backup-blocks/").unwrap()
}

/// Waits until `count` backups are left, and only their blocks. Each state here is one block.
fn pruned_to(archive: &Arc<dyn Storage>, count: usize) {
    let is_pruned = || indexes(archive).len() == count && blocks(archive).len() == count;
    eventually("a prune", || is_pruned().then_some(()));
}

fn unhealthy(node: &Node, cause: &str) {
    eventually(cause, || node.health().unwrap().messages().concat().contains(cause).then_some(()));
}

fn assert_intact(archive: &Arc<dyn Storage>) {
    let damage = backup::verify(&**archive, &mut |_, _| ()).unwrap();
    assert!(damage.is_empty(), "{damage:?}");
}

/// Counts the attempts at a backup, or the prunes: each begins with a mark.
fn counting(archive: &Arc<dyn Storage>, work: &str) -> (Arc<dyn Storage>, Arc<AtomicUsize>) {
    let (count, prefix) = (Arc::new(AtomicUsize::new(0)), format!("backup-marks/{work}-"));
    let counted = count.clone();
    let archive = hooked(archive, move |method, name| {
        counted.fetch_add(usize::from(method == "put" && name.starts_with(&prefix)), SeqCst);
        Ok(())
    });
    (archive, count)
}

fn await_more(count: &AtomicUsize, more: usize) {
    let wanted = count.load(SeqCst) + more;
    eventually("further jobs", || (count.load(SeqCst) >= wanted).then_some(()));
}

/// While the flag is set, calls of `method` for names with `prefix` fail with `code`.
fn failing(
    archive: &Arc<dyn Storage>,
    (method, prefix): (&'static str, &'static str),
    code: Code,
) -> (Arc<dyn Storage>, Arc<AtomicBool>) {
    let fails = Arc::new(AtomicBool::new(false));
    let is_set = fails.clone();
    let archive = hooked(archive, move |called, name| {
        if called == method && name.starts_with(prefix) && is_set.load(SeqCst) {
            return Err(Error::rejected(code, "out of order"));
        }
        Ok(())
    });
    (archive, fails)
}

#[test]
fn the_newest_backups_are_retained_and_those_of_a_former_formation_stay_listed() {
    for kind in [MachineKind::InMemory, MachineKind::OnDisk] {
        let (old, new, behaviour) =
            (Folder::new(), Folder::new(), |_| Behaviour { kind, ..Behaviour::default() });
        let archive = open_archive(&old.node(9));
        let options = |options| scheduled(&archive, OFTEN_MS, options);
        let member = cluster_with(&old, 1, behaviour, options).remove(0);
        let made = ["a", "b", "c"].map(|text| backed_up(&member.group, text));
        pruned_to(&archive, 2);
        assert_eq!(indexes(&archive), made[1..]);
        member.node.close().wait().unwrap();

        let restore_from = Some(archive.clone());
        let restoring = |it| GroupOptions { restore_from: restore_from.clone(), ..options(it) };
        let member = cluster_with(&new, 1, behaviour, restoring).remove(0);
        assert_eq!(member.probe.texts(), ["a", "b", "c"]);
        let later = ["d", "e", "f"].map(|text| backed_up(&member.group, text));
        pruned_to(&archive, 4);
        assert_eq!(indexes(&archive), [&made[1..], &later[1..]].concat());
        assert_intact(&archive);
    }
}

#[test]
fn a_restart_neither_repeats_a_backup_nor_waits_for_the_marks_of_the_process_that_died() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (archive, attempts) = counting(&files, "backup");
    let member = alone(&folder, &archive);
    let index = backed_up(&member.group, "a");
    propose(&member.group, "b").and_then(|_| member.node.close().wait()).unwrap();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    // Those of this group, of one that no longer runs here, and of this group's former leader.
    let leave_marks = |work: &str| {
        for owner in ["1-1", "1-7", "2-1"] {
            files.put(&format!("backup-marks/{work}-0-{CLUSTER}-{owner}-{now}"), b"").unwrap();
        }
    };
    leave_marks("backup");
    let left_over = format!("backup-blocks/{}", "0".repeat(64));
    files.put(&left_over, b"of a failed backup").unwrap();

    let before = attempts.load(SeqCst);
    let options = |interval_ms| scheduled(&archive, interval_ms, group_options(&[]));
    let member = reopen(&folder, 1, options(RARELY_MS), Behaviour::default());
    eventually("the backup is found", || {
        (status(&member.group).backup_index >= index).then_some(())
    });
    eventually("a prune", || (!blocks(&files).contains(&left_over)).then_some(()));
    assert_eq!(attempts.load(SeqCst), before);
    member.node.close().wait().unwrap();

    leave_marks("prune");
    backed_up(&reopen(&folder, 1, options(OFTEN_MS), Behaviour::default()).group, "c");
}

#[test]
fn a_new_leader_of_an_idle_group_writes_no_duplicate_and_only_it_reports_the_age() {
    let folder = Folder::new();
    let (archive, attempts) = counting(&open_archive(&folder.node(9)), "backup");
    let options = |it| GroupOptions { retained_backups: 0, ..scheduled(&archive, OFTEN_MS, it) };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), options);
    let (old, new) = (leader(&members), (leader(&members) + 1) % 3);
    let index = backed_up(&members[old].group, "a");
    let manifests = archive.list("backups/").unwrap();
    transfer(&members[old].group, new as u64 + 1).unwrap();
    let Member { node, group, .. } = &members[new];
    eventually("the new leader knows it", || (status(group).backup_index == index).then_some(()));
    let since = std::time::Instant::now();
    await_more(&attempts, 3);
    let is_renewed = || {
        let idle_ms = since.elapsed().as_millis();
        u128::from(status(group).backup_age_ms) + 200 < idle_ms
    };
    eventually("the age starts again", || is_renewed().then_some(()));
    assert_eq!(archive.list("backups/").unwrap(), manifests);

    change(group, vec![Change::remove(old as u64 + 1)]).unwrap();
    let reports = |node: &Node| node.metrics().unwrap().contains("backup_age_seconds{group=\"1\"}");
    assert!(reports(node) && !reports(&members[old].node));
}

#[test]
fn no_backup_is_removed_for_one_that_has_rotted_and_its_block_is_written_again() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (rots, inner) = (Arc::new(AtomicBool::new(false)), files.clone());
    let (is_set, good) = (rots.clone(), Arc::new(Mutex::new(Vec::new())));
    let spared = good.clone();
    let archive = hooked(&files, move |method, name| {
        let is_new = !spared.lock().unwrap().iter().any(|good| good == name);
        if method == "get" && name.starts_with("backup-blocks/") && is_new && is_set.load(SeqCst) {
            inner.put(name, b"rotten")?;
        }
        Ok(())
    });
    let Member { node, group, .. } = alone(&folder, &archive);
    let made = ["a", "b"].map(|text| backed_up(&group, text));
    pruned_to(&files, 2);
    *good.lock().unwrap() = blocks(&files);
    rots.store(true, SeqCst);
    let index = propose(&group, "c").unwrap().index;
    unhealthy(&node, "is damaged");
    assert_eq!(await_problem(&node, libraft::ProblemKind::BackupsFail).group_id, Some(1));
    assert!(node.ready().unwrap() && status(&group).ready && !status(&group).healthy);
    assert_eq!(indexes(&files), [made[0], made[1], index]);
    assert_eq!(status(&group).backup_index, made[1]);
    assert!(node.metrics().unwrap().contains("libraft_group_backup_failed{group=\"1\"} 1\n"));

    rots.store(false, SeqCst);
    pruned_to(&files, 2);
    assert_intact(&files);
    eventually("health", || node.health().unwrap().healthy.then_some(()));
}

#[test]
fn the_backup_of_an_idle_group_is_read_again_and_repaired() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let member = alone(&folder, &archive);
    backed_up(&member.group, "a");
    backed_up(&member.group, "b");
    pruned_to(&archive, 2);
    blocks(&archive).iter().for_each(|block| archive.put(block, b"rotten").unwrap());
    eventually("the repair", || backup::find(&*archive, 1, 0, true).ok());
}

#[test]
fn a_damaged_block_is_repaired_although_each_attempt_finds_a_newer_backup_made_by_hand() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (by_hand, inner) = (Arc::new(Mutex::new(None::<Group>)), files.clone());
    let group = by_hand.clone();
    let archive = hooked(&files, move |method, name| {
        let is_listing = method == "list" && name.starts_with("backups/");
        let group = group.lock().unwrap().clone().filter(|_| is_listing);
        if let Some(group) = group {
            drop(propose(&group, "more").and_then(|_| back_up(&group, &inner)));
        }
        Ok(())
    });
    let member = alone(&folder, &archive);
    backed_up(&member.group, &long_text(' '));
    backed_up(&member.group, &long_text(','));
    *by_hand.lock().unwrap() = Some(member.group.clone());
    blocks(&files).iter().for_each(|block| files.put(block, b"rotten").unwrap());
    eventually("the repair", || backup::find(&*files, 1, 0, true).ok());
    *by_hand.lock().unwrap() = None;
}

#[test]
fn one_repair_writes_all_unreadable_blocks_again() {
    let folder = Folder::new();
    let (counted, attempts) = counting(&open_archive(&folder.node(9)), "backup");
    let (bad, repairs) = (Arc::new(Mutex::new(Vec::new())), Arc::new(Mutex::new(Vec::new())));
    let (sectors, noted) = (bad.clone(), repairs.clone());
    let archive = hooked(&counted, move |method, name| {
        let mut sectors = sectors.lock().unwrap();
        let Some(position) = sectors.iter().position(|it| it == name) else { return Ok(()) };
        if method == "get" {
            return Err(Error::rejected(Code::Io, "bad sector"));
        } else if method == "put" {
            sectors.remove(position);
            noted.lock().unwrap().push(attempts.load(SeqCst));
        }
        Ok(())
    });
    let member = alone(&folder, &archive);
    propose(&member.group, &long_text(',')).unwrap();
    propose(&member.group, &long_text(';')).unwrap();
    backed_up(&member.group, &long_text(' '));
    *bad.lock().unwrap() = blocks(&archive);
    eventually("the repair", || backup::find(&*archive, 1, 0, true).ok());
    let mut repairs = repairs.lock().unwrap().clone();
    assert!(repairs.len() > 2, "{repairs:?}");
    repairs.dedup();
    // A verification that was under way may have passed some blocks before they went bad.
    assert!(repairs.len() <= 2, "{repairs:?}");
}

#[test]
fn a_repair_that_waits_for_a_prune_does_not_read_intact_blocks_again() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (counted, attempts) = counting(&files, "backup");
    let (read, victim) = (Arc::new(Mutex::new(Vec::new())), Arc::new(OnceLock::<String>::new()));
    let (noted, rotten, inner) = (read.clone(), victim.clone(), files.clone());
    let has_rotted = AtomicBool::new(false);
    // The prune begins when the schedule first reads the rotten block.
    let archive = hooked(&counted, move |method, name| {
        if method != "get" || !name.starts_with("backup-blocks/") {
            return Ok(());
        }
        noted.lock().unwrap().push(name.to_string());
        if rotten.get().is_some_and(|it| it == name) && !has_rotted.swap(true, SeqCst) {
            let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
            inner.put(name, b"rotten")?;
            inner.put(&format!("backup-marks/prune-0-{now}"), b"")?;
        }
        Ok(())
    });
    let member = alone(&folder, &archive);
    backed_up(&member.group, &long_text(' '));
    let all = blocks(&files);
    assert!(all.len() > 1, "{all:?}");
    let rotten = victim.get_or_init(|| all[0].clone());
    eventually("the failure", || status(&member.group).backup_failure);
    await_more(&attempts, 2);
    read.lock().unwrap().clear();
    await_more(&attempts, 3);
    assert!(read.lock().unwrap().iter().all(|name| name == rotten));
}

#[test]
fn backups_continue_after_one_whose_manifest_cannot_be_read() {
    let folder = Folder::new();
    let (files, unreadable) = (open_archive(&folder.node(9)), Arc::new(Mutex::new(Vec::new())));
    let names = unreadable.clone();
    let archive = hooked(&files, move |method, name| {
        if method == "get" && names.lock().unwrap().iter().any(|it| it == name) {
            return Err(Error::rejected(Code::Io, "bad sector"));
        }
        Ok(())
    });
    let member = alone(&folder, &archive);
    backed_up(&member.group, "a");
    *unreadable.lock().unwrap() = files.list("backups/").unwrap();
    backed_up(&member.group, "b");
}

#[test]
fn a_cluster_that_is_refused_leaves_the_marks_of_the_rightful_one() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let (zeros, now) = ("0".repeat(32), std::time::UNIX_EPOCH.elapsed().unwrap().as_secs());
    archive.put(&format!("backups/7-1-1-{}-{zeros}-{zeros}", &zeros[..16]), b"").unwrap();
    let mark = format!("backup-marks/backup-0-{CLUSTER}-1-1-{now}");
    archive.put(&mark, b"").unwrap();
    let member = alone(&folder, &archive);
    unhealthy(&member.node, "belongs to another cluster");
    assert_eq!(archive.list("backup-marks/").unwrap(), [mark]);
}

/// A storage that keeps the next manifest on its way, once it is armed.
struct Late {
    storage: Arc<dyn Storage>,
    is_armed: AtomicBool,
    manifest: Mutex<Option<(String, Vec<u8>)>>,
}

impl Storage for Late {
    fn put(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        if !name.starts_with("backups/") || !self.is_armed.swap(false, SeqCst) {
            return self.storage.put(name, content);
        }
        *self.manifest.lock().unwrap() = Some((name.to_string(), content.to_vec()));
        Err(Error::rejected(Code::Timeout, "no answer"))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool, Error> {
        self.storage.get(name, content)
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.storage.remove(name)
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, Error> {
        self.storage.list(prefix)
    }
}

#[test]
fn a_manifest_that_arrives_after_its_timeout_and_a_restart_finds_its_blocks() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (storage, is_armed, manifest) = (files.clone(), false.into(), Mutex::default());
    let late = Arc::new(Late { storage, is_armed, manifest });
    let member = alone(&folder, &(late.clone() as Arc<dyn Storage>));
    backed_up(&member.group, "a");
    late.is_armed.store(true, SeqCst);
    propose(&member.group, "b").unwrap();
    let (name, content) = eventually("a timeout", || late.manifest.lock().unwrap().take());
    member.node.close().wait().unwrap();

    let options = scheduled(&files, OFTEN_MS, group_options(&[]));
    let member = reopen(&folder, 1, options, Behaviour::default());
    backed_up(&member.group, "c");
    let superseded = blocks(&files);
    for text in ["d", "e"] {
        backed_up(&member.group, text);
    }
    let left = || blocks(&files).iter().filter(|block| superseded.contains(block)).count();
    eventually("a prune", || (left() <= 1).then_some(()));
    member.node.close().wait().unwrap();
    files.put(&name, &content).unwrap();
    assert_intact(&files);
}

#[test]
fn no_backup_relies_on_a_block_whose_removal_may_still_arrive() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (archive, times_out) = failing(&files, ("remove", "backup-blocks/"), Code::Timeout);
    let Member { node, group, .. } = alone(&folder, &archive);
    backed_up(&group, "a");
    backed_up(&group, "b");
    pruned_to(&files, 2);
    times_out.store(true, SeqCst);
    backed_up(&group, "c");
    let has_failed = || status(&group).backup_failure.filter(|it| it.code == Code::Timeout);
    eventually("the removal times out", has_failed);
    times_out.store(false, SeqCst);
    let marks = files.list("backup-marks/").unwrap();
    let removal = marks.iter().find_map(|name| name.strip_prefix("backup-marks/removal-"));
    let block = format!("backup-blocks/{}", &removal.unwrap()[..64]);
    backed_up(&group, "other backups continue");

    // This group reaches the state whose block is being removed.
    let second = start_beside(&node, 2, &files);
    let index = propose(&second, "a").unwrap().index;
    unhealthy(&node, "whose removal was not answered");
    files.remove(&block).unwrap();
    files.remove(&format!("backup-marks/removal-{}", removal.unwrap())).unwrap();
    eventually("its backup", || (status(&second).backup_index >= index).then_some(()));
    node.close().wait().unwrap();
    assert_intact(&files);
}

#[test]
fn a_removal_that_fails_once_holds_up_nothing() {
    for prefix in ["backup-marks/backup-", "backup-marks/prune-", "backups/", "backup-blocks/"] {
        let folder = Folder::new();
        let (files, failures) = (open_archive(&folder.node(9)), AtomicUsize::new(0));
        // A mark's removal is repeated at once, so two calls fail.
        let archive = hooked(&files, move |method, name| {
            if method == "remove" && name.starts_with(prefix) && failures.fetch_add(1, SeqCst) < 2 {
                return Err(Error::rejected(Code::Io, "503"));
            }
            Ok(())
        });
        let member = alone(&folder, &archive);
        for text in ["a", "b", "c"] {
            backed_up(&member.group, text);
        }
        pruned_to(&files, 2);
    }
}

#[test]
fn a_full_archive_is_pruned_although_its_backups_fail() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let member = cluster_with(&folder, 1, |_| Behaviour::default(), |it| it).remove(0);
    for text in ["a", "b", "c", "d"] {
        propose(&member.group, text).unwrap();
        back_up(&member.group, &files).unwrap();
    }
    propose(&member.group, "e").and_then(|_| member.node.close().wait()).unwrap();
    let (archive, is_full) = failing(&files, ("put", "backup-blocks/"), Code::NoSpace);
    is_full.store(true, SeqCst);
    // A backup of the current second would not be due yet.
    let newest = backup::list(&*files).unwrap().pop().unwrap().unwrap().made_at_seconds;
    let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    eventually("the next second", || (now() > newest).then_some(()));
    let options = scheduled(&archive, OFTEN_MS, group_options(&[]));
    let member = reopen(&folder, 1, options, Behaviour::default());
    pruned_to(&files, 2);
    unhealthy(&member.node, "out of order");
    assert_eq!(status(&member.group).backup_failure.unwrap().code, Code::NoSpace);
}

#[test]
fn a_prune_waits_for_a_running_backup_and_reports_one_that_does_not_end() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (archive, prunes) = counting(&files, "prune");
    let Member { node, group, .. } = alone(&folder, &archive);
    backed_up(&group, "a");
    backed_up(&group, "b");
    pruned_to(&files, 2);
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let of_another_node = format!("backup-marks/backup-0-{CLUSTER}-2-2-{now}");
    files.put(&of_another_node, b"").unwrap();
    let (before, old_blocks) = (prunes.load(SeqCst), blocks(&files));
    backed_up(&group, "c");
    eventually("a prune begins", || (prunes.load(SeqCst) > before).then_some(()));
    unhealthy(&node, "the prune of `backup_to` has failed");
    assert!(old_blocks.iter().all(|block| blocks(&files).contains(block)));
    files.remove(&of_another_node).unwrap();
    pruned_to(&files, 2);
}

#[test]
fn archives_that_hang_are_named_and_do_not_stop_the_backups_into_another() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (end, ended) = mpsc::channel::<()>();
    let (ended, calls) = (Arc::new(Mutex::new(ended)), Arc::new(AtomicUsize::new(0)));
    for group_id in 2..=6 {
        let (ended, calls) = (ended.clone(), calls.clone());
        let hung = hooked(&open_archive(&folder.node(8)), move |_, _| {
            calls.fetch_add(1, SeqCst);
            let _ = ended.lock().unwrap().recv();
            Err(Error::rejected(Code::Io, "the test has ended"))
        });
        start_beside(&node, group_id, &hung);
    }
    eventually("they hang", || (calls.load(SeqCst) >= 4).then_some(()));
    backed_up(&start_beside(&node, 1, &open_archive(&folder.node(9))), "a");
    unhealthy(&node, "group 2: scheduled backups fail: the backup to `backup_to` is overdue: `list` has not returned");
    drop(end);
}

#[test]
fn an_archive_that_has_vanished_is_not_replaced_by_an_empty_one_even_after_a_restart() {
    let folder = Folder::new();
    let (path, unmounted) = (folder.node(9), folder.node(8));
    let archive = open_archive(&path);
    let Member { node, group, .. } = alone(&folder, &archive);
    backed_up(&group, "a");
    std::fs::rename(&path, &unmounted).unwrap();
    propose(&group, "b").unwrap();
    unhealthy(&node, "has lost all backups");
    node.close().wait().unwrap();
    let options = scheduled(&archive, OFTEN_MS, group_options(&[]));
    let Member { node, group, .. } = reopen(&folder, 1, options, Behaviour::default());
    unhealthy(&node, "has lost all backups");
    assert!(indexes(&archive).is_empty());
    // The first sync reports the folders that are gone.
    let _ = archive.sync();
    archive.sync().unwrap();
    eventually("a backup by hand", || back_up(&group, &archive).ok());
    backed_up(&group, "c");
}

#[test]
fn a_backup_that_is_dated_in_the_future_does_not_stop_the_schedule() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let member = cluster_with(&folder, 1, |_| Behaviour::default(), |it| it).remove(0);
    back_up(&member.group, &archive).unwrap();
    let index = propose(&member.group, "a").unwrap().index;
    member.node.close().wait().unwrap();
    // The last value of a field counts. This one is the time, 2^35 seconds.
    let (name, mut content) = (archive.list("backups/").unwrap().remove(0), Vec::new());
    archive.get(&name, &mut content).unwrap();
    content.truncate(content.len() - 4);
    content.extend([4 << 3, 0x80, 0x80, 0x80, 0x80, 0x80, 1]);
    content.extend(crc32c::crc32c(&content).to_le_bytes());
    archive.put(&name, &content).unwrap();
    assert_eq!(backup::list(&*archive).unwrap().remove(0).unwrap().made_at_seconds, 1 << 35);

    let options = scheduled(&archive, RARELY_MS, group_options(&[]));
    let member = reopen(&folder, 1, options, Behaviour::default());
    eventually("a backup", || (status(&member.group).backup_index >= index).then_some(()));
}

#[test]
fn one_prune_serves_all_groups_that_share_an_archive() {
    const GROUPS: u64 = 24;
    let folder = Folder::new();
    let (shared, prunes) = counting(&open_archive(&folder.node(9)), "prune");
    let other = open_archive(&folder.node(8));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let start = |group_id, archive: &Arc<dyn Storage>| {
        let options = group_options(&members_of(std::slice::from_ref(&node)));
        // Each group has an object of its own, as it does in a binding.
        let archive = hooked(archive, |_, _| Ok(()));
        let options = scheduled(&archive, RARELY_MS, GroupOptions { group_id, ..options });
        node.start_group(options, recorder(Behaviour::default()).0).unwrap()
    };
    // The prune of a third archive keeps all others waiting.
    let gate = Arc::new(Mutex::new(()));
    let (closed, waiting) = (gate.lock().unwrap(), gate.clone());
    let gated = hooked(&open_archive(&folder.node(7)), move |method, name| {
        if method == "remove" && name.starts_with("backup-marks/prune-") {
            drop(waiting.lock());
        }
        Ok(())
    });
    let (gated, gated_prunes) = counting(&gated, "prune");
    start(100, &gated);
    eventually("the first prune", || (gated_prunes.load(SeqCst) > 0).then_some(()));
    let await_backup =
        |it: &Group| eventually("a backup", || (status(it).backup_index > 0).then_some(()));
    let groups: Vec<Group> = (1..=GROUPS).map(|group_id| start(group_id, &shared)).collect();
    groups.iter().for_each(await_backup);
    let before = prunes.load(SeqCst);
    drop(closed);

    // Prunes run in the order in which they became due.
    let (other, other_prunes) = counting(&other, "prune");
    start(101, &other);
    eventually("the last prune", || (other_prunes.load(SeqCst) > 0).then_some(()));
    assert!(prunes.load(SeqCst) >= 1 && prunes.load(SeqCst) <= before + 2, "{prunes:?}");
}

#[test]
fn all_groups_of_an_archive_are_backed_up_during_its_prune() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let (gate, removals) = (Arc::new(Mutex::new(())), Arc::new(AtomicUsize::new(0)));
    let (waiting, counted) = (gate.clone(), removals.clone());
    let archive = hooked(&files, move |method, name| {
        if method == "put" && name.starts_with("backup-marks/removal-") {
            counted.fetch_add(1, SeqCst);
            drop(waiting.lock());
        }
        Ok(())
    });
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let closed = gate.lock().unwrap();
    // This group never prunes, and its object for the archive never hangs.
    let options =
        scheduled(&files, OFTEN_MS, group_options(&members_of(std::slice::from_ref(&node))));
    let options = GroupOptions { retained_backups: 0, ..options };
    let other = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    eventually("its first backup", || (status(&other).backup_index > 0).then_some(()));
    let pruning = start_beside(&node, 2, &archive);
    for text in ["a", "b", "c"] {
        backed_up(&pruning, text);
    }
    eventually("the prune is about to remove a block", || {
        (removals.load(SeqCst) > 0).then_some(())
    });
    // That is the block of this state.
    backed_up(&other, "a");
    propose(&pruning, "by hand").and_then(|_| back_up(&pruning, &files)).unwrap();
    drop(closed);

    // This prune waits for a backup of another node, but the group that runs it does not.
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let of_another_node = format!("backup-marks/backup-0-{CLUSTER}-2-3-{now}");
    let has_mark = |kind| files.list("backup-marks/").unwrap().concat().contains(kind);
    eventually("the end of the prune", || (!has_mark("/pin-")).then_some(()));
    files.put(&of_another_node, b"").unwrap();
    backed_up(&pruning, "d");
    eventually("the next prune", || has_mark("/prune-").then_some(()));
    backed_up(&pruning, "e");
    files.remove(&of_another_node).unwrap();
    // Those of "a", "d" and "e".
    eventually("a prune", || (blocks(&files).len() == 3).then_some(()));
    assert_intact(&files);
}

struct BackedUp(Arc<dyn Storage>);

impl GroupFactory for BackedUp {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        let options = GroupOptions { group_id: group.group_id, ..group_options(&[]) };
        Ok((scheduled(&self.0, RARELY_MS, options), recorder(Behaviour::default()).0))
    }

    fn delete(&self, _: &CatalogGroup) -> MachineResult<()> {
        Ok(())
    }
}

#[test]
fn a_group_that_is_created_again_does_not_miss_the_backups_of_its_predecessor() {
    let folder = Folder::new();
    let (archive, node) =
        (open_archive(&folder.node(9)), Node::open(node_options(&folder, 1)).unwrap());
    let options = group_options(&members_of(std::slice::from_ref(&node)));
    let catalog = Catalog::start(&node, options, BackedUp(archive.clone())).unwrap();
    for _ in 0..2 {
        catalog.create_group(GroupSpec::new(7, [1])).wait().unwrap();
        let group = node.group(7).unwrap();
        let index =
            eventually("a backup", || Some(status(&group).backup_index).filter(|it| *it > 0));
        catalog.delete_group(7).wait().unwrap();
        backup::remove(&*archive, 7, index).unwrap();
    }
}
