//! Tests of `backup_to`: the schedule, the retention, and archives that fail.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use crate::backups::{back_up, hooked, is_block, open_archive, verified};
use crate::support::{
    Behaviour, Folder, Member, Messages, TIMEOUT, await_problem, change, cluster_with, eventually,
    group_options, leader, members_of, node_options, propose, read, recorder, reopen, status,
    transfer,
};
use libraft::backup::Archive;
use libraft::machine::MachineKind;
use libraft::{
    Change, Code, DirectoryStorage, Error, Group, GroupOptions, GroupStatus, Node, Storage, backup,
};

/// Each poll of the schedule finds a backup due.
pub const OFTEN_MS: u64 = 50;
/// Only the first backup is due within a test.
pub const RARELY_MS: u64 = 86_400_000;

pub fn scheduled(
    archive: &Arc<dyn Storage>,
    interval_ms: u64,
    options: GroupOptions,
) -> GroupOptions {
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
pub fn backed_up(group: &Group, text: &str) -> u64 {
    let index = propose(group, text).unwrap().index;
    eventually("a backup", || Some(status(group).backup_index).filter(|it| *it >= index))
}

/// An entry that outweighs the state of all those with lower numbers, and so ends its chain.
pub fn outweighing(number: usize) -> String {
    number.to_string().repeat(70_000 << number)
}

/// Changes the state so that a new chain begins, and waits for that. Returns the entry's index.
fn begin_chain(group: &Group, archive: &Arc<dyn Storage>, number: usize) -> u64 {
    let index = backed_up(group, &outweighing(number));
    let last = || Archive::new(&**archive).spans(None).ok()?.pop()?.ok();
    eventually("a new chain", || last().filter(|span| span.first.index >= index));
    index
}

fn indexes(archive: &Arc<dyn Storage>) -> Vec<u64> {
    backup::list(&**archive).unwrap().into_iter().flatten().map(|it| it.index).collect()
}

fn blocks(archive: &Arc<dyn Storage>) -> Vec<String> {
    archive.list("backups/").unwrap().into_iter().filter(|name| is_block(name)).collect()
}

/// Waits until only this many chains are left, and no block of another. Each state is one block.
fn await_retention(archive: &Arc<dyn Storage>, chains: usize) {
    let is_done = || {
        let spans = Archive::new(&**archive).spans(None).unwrap();
        spans.len() == chains && blocks(archive).len() == chains
    };
    eventually("the retention", || is_done().then_some(()));
}

fn unhealthy(node: &Node, cause: &str) {
    eventually(cause, || node.health().unwrap().messages().concat().contains(cause).then_some(()));
}

fn assert_intact(archive: &Arc<dyn Storage>) {
    let damage = backup::verify(&**archive, &mut |_, _| ()).unwrap();
    assert!(damage.is_empty(), "{damage:?}");
}

/// Counts the calls of a method.
fn counting(
    archive: &Arc<dyn Storage>,
    method: &'static str,
) -> (Arc<dyn Storage>, Arc<AtomicUsize>) {
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    let archive = hooked(archive, move |called, _| {
        counted.fetch_add(usize::from(called == method), SeqCst);
        Ok(())
    });
    (archive, count)
}

fn await_more(count: &AtomicUsize, more: usize) {
    let wanted = count.load(SeqCst) + more;
    eventually("further jobs", || (count.load(SeqCst) >= wanted).then_some(()));
}

/// Every call of `method` fails with `code`.
fn failing(archive: &Arc<dyn Storage>, method: &'static str, code: Code) -> Arc<dyn Storage> {
    hooked(archive, move |called, _| {
        if called == method { Err(Error::rejected(code, "out of order")) } else { Ok(()) }
    })
}

#[test]
fn the_newest_backups_are_retained_and_those_of_a_former_formation_stay_listed() {
    for kind in [MachineKind::InMemory, MachineKind::OnDisk] {
        let old = Folder::new();
        let new = Folder::new();
        let behaviour = |_| Behaviour { kind, ..Behaviour::default() };
        let archive = open_archive(&old.node(9));
        let options = |options| scheduled(&archive, OFTEN_MS, options);
        let member = cluster_with(&old, 1, behaviour, options).remove(0);
        backed_up(&member.group, "a");
        let made = [0, 1, 2].map(|number| begin_chain(&member.group, &archive, number));
        await_retention(&archive, 2);
        let former = indexes(&archive);
        assert_eq!(former, [made[1], made[2], made[2]]);
        let texts = member.probe.texts();
        member.node.close().wait().unwrap();

        let restore_from = Some(archive.clone());
        let restoring = |it| GroupOptions { restore_from: restore_from.clone(), ..options(it) };
        let member = cluster_with(&new, 1, behaviour, restoring).remove(0);
        assert!(member.probe.texts() == texts);
        backed_up(&member.group, "b");
        let later = [3, 4].map(|number| begin_chain(&member.group, &archive, number));
        await_retention(&archive, 4);
        assert_eq!(indexes(&archive), [&former[..], &[later[0], later[1], later[1]]].concat());
        assert_intact(&archive);
        // No empty folder stays: there are those of two formations, with two chains each at most.
        let folders = |path| std::fs::read_dir(path).unwrap().map(|it| it.unwrap().path());
        let count = || folders(old.node(9).join("backups/1")).flat_map(folders).count();
        eventually("the folders are deleted", || (count() <= 4).then_some(()));
    }
}

#[test]
fn a_new_leader_of_an_idle_group_writes_no_duplicate_and_all_members_see_the_backup() {
    let folder = Folder::new();
    let (archive, attempts) = counting(&open_archive(&folder.node(9)), "list");
    let options = |it| GroupOptions { retained_backups: 0, ..scheduled(&archive, OFTEN_MS, it) };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), options);
    let old = leader(&members);
    let new = (leader(&members) + 1) % 3;
    let index = backed_up(&members[old].group, "a");
    let manifests = archive.list("backups/").unwrap();
    transfer(&members[old].group, new as u64 + 1).unwrap();
    let group = &members[new].group;
    await_more(&attempts, 4);
    for Member { node, group, .. } in &members {
        let is_current = |it: &GroupStatus| (it.backup_index, it.backup_age_ms) == (index, 0);
        eventually("it sees the backup", || Some(status(group)).filter(is_current));
        let metrics = node.metrics().unwrap();
        assert!(metrics.contains("backup_age_seconds{cluster=\"tests\",group=\"1\"}"));
    }
    assert_eq!(archive.list("backups/").unwrap(), manifests);
    backed_up(group, "b");
    assert_eq!(Archive::new(&*archive).spans(None).unwrap().len(), 1, "the chain goes on");
}

#[test]
fn no_backup_is_removed_for_ones_that_rot_and_an_intact_chain_replaces_them() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let rots = Arc::new(AtomicBool::new(false));
    let inner = files.clone();
    let is_set = rots.clone();
    let good = Arc::new(Mutex::new(Vec::new()));
    let spared = good.clone();
    let archive = hooked(&files, move |method, name| {
        let is_new = !spared.lock().unwrap().iter().any(|good| good == name);
        if is_block(name) && is_new && is_set.load(SeqCst) {
            match method {
                "get" => inner.put(name, b"rotten")?,
                // Like a real full backup, this one lasts until the next look is due.
                "put" => std::thread::sleep(Duration::from_millis(10 * OFTEN_MS)),
                _ => {}
            }
        }
        Ok(())
    });
    let Member { node, group, .. } = alone(&folder, &archive);
    let made = ["a", "b"].map(|text| backed_up(&group, text));
    *good.lock().unwrap() = blocks(&files);
    rots.store(true, SeqCst);
    let index = propose(&group, &outweighing(0)).unwrap().index;
    unhealthy(&node, "is damaged");
    assert_eq!(await_problem(&node, libraft::ProblemKind::BackupsFail).group_id, Some(1));
    assert!(node.ready().unwrap() && status(&group).ready && !status(&group).healthy);
    assert!(made.iter().all(|it| indexes(&files).contains(it)));
    assert!(
        node.metrics()
            .unwrap()
            .contains("libraft_group_backup_failed{cluster=\"tests\",group=\"1\"} 1\n")
    );

    rots.store(false, SeqCst);
    eventually("health", || node.health().unwrap().healthy.then_some(()));
    assert_eq!(verified(&files).unwrap().index, index);
    assert!(indexes(&files).contains(&made[1]), "the rotten ones do not count");
}

#[test]
fn the_backup_of_an_idle_group_is_read_again_and_replaced() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let options = |options| scheduled(&archive, 5, options);
    let member = cluster_with(&folder, 1, |_| Behaviour::default(), options).remove(0);
    backed_up(&member.group, "a");
    for block in blocks(&archive).iter() {
        archive.put(block, b"rotten").unwrap();
    }
    eventually("a new chain", || verified(&archive).ok());
}

#[test]
fn backups_continue_after_one_whose_manifest_cannot_be_read() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let unreadable = Arc::new(Mutex::new(Vec::new()));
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
fn a_removal_that_fails_is_repeated() {
    for part in [is_block, |name: &str| !is_block(name)] {
        let folder = Folder::new();
        let files = open_archive(&folder.node(9));
        let failures = AtomicUsize::new(0);
        let archive = hooked(&files, move |method, name| {
            if method == "remove" && part(name) && failures.fetch_add(1, SeqCst) < 2 {
                return Err(Error::rejected(Code::Io, "503"));
            }
            Ok(())
        });
        let member = alone(&folder, &archive);
        backed_up(&member.group, "a");
        for number in 0..3 {
            begin_chain(&member.group, &files, number);
        }
        await_retention(&files, 2);
    }
}

#[test]
fn a_full_archive_loses_what_is_not_retained_although_its_backups_fail() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let member = cluster_with(&folder, 1, |_| Behaviour::default(), |it| it).remove(0);
    // Three chains: the last has the two backups that are retained.
    for text in ["a", &outweighing(0), "b", &outweighing(1), "c", "d"] {
        propose(&member.group, text).and_then(|_| back_up(&member.group, &files)).unwrap();
    }
    propose(&member.group, "e").and_then(|_| member.node.close().wait()).unwrap();
    // A backup of the current second would not be due yet.
    let newest = verified(&files).unwrap().made_at_seconds;
    let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    eventually("the next second", || (now() > newest).then_some(()));
    let options = scheduled(&failing(&files, "put", Code::NoSpace), OFTEN_MS, group_options(&[]));
    let member = reopen(&folder, 1, options, Behaviour::default());
    await_retention(&files, 1);
    unhealthy(&member.node, "out of order");
    assert_eq!(status(&member.group).backup_failure.unwrap().code, Code::NoSpace);
}

#[test]
fn a_restart_repeats_no_backup_and_one_by_hand_shows_in_the_status() {
    let folder = Folder::new();
    let (archive, puts) = counting(&open_archive(&folder.node(9)), "put");
    let options = |options| scheduled(&archive, RARELY_MS, options);
    let member = cluster_with(&folder, 1, |_| Behaviour::default(), options).remove(0);
    let shown = |group: &Group, index| {
        eventually("the status", || (status(group).backup_index >= index).then_some(()));
    };
    shown(&member.group, 1);
    let index = propose(&member.group, "a").and_then(|_| back_up(&member.group, &archive));
    let index = index.unwrap().index;
    shown(&member.group, index);
    propose(&member.group, "b").and_then(|_| member.node.close().wait()).unwrap();
    let before = puts.load(SeqCst);
    let member = reopen(&folder, 1, options(group_options(&[])), Behaviour::default());
    shown(&member.group, index);
    assert_eq!(puts.load(SeqCst), before);
}

#[test]
fn a_group_that_exists_starts_and_serves_whatever_is_wrong_with_its_archive() {
    let folder = Folder::new();
    let path = folder.node(9);
    let unmounted = folder.node(8);
    let open = || Arc::new(DirectoryStorage::at(path.join("archive")).unwrap()) as Arc<dyn Storage>;
    let member = alone(&folder, &open());
    backed_up(&member.group, "a");
    member.node.close().wait().unwrap();
    let serve = |archive: Arc<dyn Storage>| {
        let options = scheduled(&archive, OFTEN_MS, group_options(&[]));
        let options = GroupOptions { restore_from: Some(archive), ..options };
        let member = reopen(&folder, 1, options, Behaviour::default());
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        eventually("a failure", || status(&member.group).backup_failure);
        propose(&member.group, "b").unwrap();
        assert!(member.node.ready().unwrap());
        member
    };
    let (end, ended) = mpsc::channel::<()>();
    let ended = Mutex::new(ended);
    let hung = serve(hooked(&open(), move |_, _| {
        let _ = ended.lock().unwrap().recv();
        Ok(())
    }));
    drop(end);
    hung.node.close().wait().unwrap();
    serve(hooked(&open(), |_, _| panic!("in the archive"))).node.close().wait().unwrap();

    // Its folder cannot even be created. Then it can, and the archive is empty.
    std::fs::rename(&path, &unmounted).unwrap();
    std::fs::write(&path, "no folder").unwrap();
    let member = serve(open());
    std::fs::remove_file(&path).unwrap();
    backed_up(&member.group, "c");
    assert_intact(&open());
}

#[test]
fn the_backup_of_an_idle_group_follows_its_number_of_voters() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let options = |options| scheduled(&archive, OFTEN_MS, options);
    let members = cluster_with(&folder, 2, |_| Behaviour::default(), options);
    let leads = leader(&members);
    backed_up(&members[leads].group, "a");
    change(&members[leads].group, vec![Change::remove(2 - leads as u64)]).unwrap();
    eventually("a new backup", || verified(&archive).ok().filter(|it| it.voters == 1));
}

#[test]
fn archives_that_hang_are_named_and_do_not_stop_the_backups_into_another() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (end, ended) = mpsc::channel::<()>();
    let ended = Arc::new(Mutex::new(ended));
    let calls = Arc::new(AtomicUsize::new(0));
    for group_id in 2..=6 {
        let ended = ended.clone();
        let calls = calls.clone();
        let has_answered = AtomicBool::new(false);
        let hung = hooked(&open_archive(&folder.node(8)), move |_, _| {
            // The first call lets the group form.
            if !has_answered.swap(true, SeqCst) {
                return Ok(());
            }
            calls.fetch_add(1, SeqCst);
            let _ = ended.lock().unwrap().recv();
            Err(Error::rejected(Code::Io, "the test has ended"))
        });
        start_beside(&node, group_id, &hung);
    }
    eventually("they hang", || (calls.load(SeqCst) >= 4).then_some(()));
    backed_up(&start_beside(&node, 1, &open_archive(&folder.node(9))), "a");
    unhealthy(
        &node,
        "group 2: scheduled backups fail: the backup to `backup_to` is overdue: `list` has not returned",
    );
    drop(end);
}

#[test]
fn a_leader_whose_state_a_skip_replaces_goes_on_with_backups_in_the_same_term() {
    let folder = Folder::new();
    folder.halve_election_timeout();
    let archive = open_archive(&folder.node(9));
    let poisoned: Arc<[AtomicBool; 4]> = Arc::default();
    let on_disk = || Behaviour { kind: MachineKind::OnDisk, ..Behaviour::default() };
    let behaviour = |node_id: u64| {
        let poisoned = poisoned.clone();
        let apply = move || {
            if poisoned[node_id as usize - 1].load(SeqCst) {
                return Err(std::io::Error::other("poison").into());
            }
            Ok(())
        };
        Behaviour { before_apply: Some(Box::new(apply)), ..on_disk() }
    };
    let options = |options| scheduled(&archive, OFTEN_MS, options);
    let members = cluster_with(&folder, 4, behaviour, options);
    let leads = leader(&members);
    let group = &members[leads].group;
    // Only this one will have a state to give. As a voter it would take the leadership.
    let learner = (leads + 1) % 4;
    change(group, vec![Change::demote(learner as u64 + 1)]).unwrap();
    let beside = start_beside(&members[leads].node, 2, &open_archive(&folder.node(8)));
    backed_up(group, "before");

    for other in (0..4).filter(|other| *other != leads) {
        read(&members[other].group).unwrap();
        poisoned[other].store(true, SeqCst);
    }
    let index = propose(group, "poison").unwrap().index;
    eventually("the skip", || group.skip_entry(index).wait().ok());
    eventually("the loss of the state", || (status(group).leading_term == 0).then_some(()));
    // The node's schedule has now seen that too.
    backed_up(&beside, "meanwhile");

    members[learner].group.stop().wait().unwrap();
    let machine = recorder(on_disk()).0;
    let _restarted = members[learner].node.start_group(options(group_options(&[])), machine);
    eventually("a state", || (members[leads].probe.restores() > 0).then_some(()));
    backed_up(group, "after");
}
