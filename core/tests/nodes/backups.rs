//! Tests of backups through the public API: created from any replica while the group is running,
//! found, verified and removed.

use std::path::Path;
use std::sync::{Arc, Mutex, mpsc};

use crate::support::file_machine::{FileMachine, records};
use crate::support::{
    Behaviour, Folder, Hook, Member, Messages, TIMEOUT, callback, change, cluster, cluster_with,
    eventually, group_options, keeping_nothing, large, leader, members_of, node_options, propose,
    propose_many, read, recorder, reopen, same_texts, start, status,
};
use libraft::backup::Archive;
use libraft::internals::disk::FileSystem;
use libraft::internals::os::error::TOO_MANY_FILES;
use libraft::internals::snapshot::DirectoryStorage;
use libraft::machine::MachineKind;
use libraft::{Backup, Change, Code, Error, Group, GroupOptions, Node, Role, Storage, backup};

pub fn open_archive(path: &Path) -> Arc<dyn Storage> {
    let disk = Arc::new(FileSystem::new(path.to_path_buf()));
    Arc::new(DirectoryStorage::open(disk, 0).expect("the archive opens"))
}

pub fn back_up(group: &Group, archive: &Arc<dyn Storage>) -> Result<Backup, Error> {
    let (sender, receiver) = mpsc::channel();
    let done = move |result| {
        let _ = sender.send(result);
    };
    group.backup(archive.clone()).on_complete(done)?;
    receiver.recv_timeout(TIMEOUT).expect("every backup ends")
}

/// The newest backup of group 1, if all of it can be read.
pub fn verified(archive: &Arc<dyn Storage>) -> Result<Backup, Error> {
    let archive = Archive::new(&**archive);
    let newest = archive.newest(1, None)?.ok_or(Error::rejected(Code::NotFound, "none"))?;
    archive.verify_backup(&newest.name).map(|()| newest)
}

/// Whether an object of an archive is a block.
pub fn is_block(name: &str) -> bool {
    name.rsplit('/').next().is_some_and(|file| file.len() == 64)
}

#[test]
fn a_follower_is_backed_up_while_the_group_writes_and_again_only_what_is_new() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent] {
        let folder = Folder::new();
        let behaviour = |_| Behaviour { kind, ..Behaviour::default() };
        let members = cluster_with(&folder, 3, behaviour, keeping_nothing);
        let leads = leader(&members);
        let follower = &members[(leads + 1) % 3].group;
        for seed in 0..20 {
            propose(follower, &large(seed)).unwrap();
        }
        let archive = open_archive(&folder.node(9));

        let writing = members[leads].group.clone();
        let writer = std::thread::spawn(move || propose_many(&writing, "meanwhile", 200));
        let first = back_up(follower, &archive).unwrap();
        writer.join().unwrap();
        assert!(first.bytes > 20 << 20 && first.written_bytes < first.bytes, "{first:?}");

        propose(follower, "one more").unwrap();
        let second = back_up(follower, &archive).unwrap();
        assert!(second.index > first.index);
        assert!(second.written_bytes < 10_000, "{second:?}");
        let unchanged = back_up(follower, &archive).unwrap();
        assert_eq!(unchanged, Backup { written_bytes: 0, ..second.clone() });

        assert_eq!(verified(&archive).unwrap(), second);
        assert_eq!((&*second.cluster, second.voters), ("tests", 3));
        let listed = Archive::new(&*archive).backups_of(1).unwrap();
        assert_eq!(Vec::from_iter(listed.into_iter().flatten()), [first, second]);
    }
}

#[test]
fn an_on_disk_machine_is_streamed_into_the_archive_without_a_copy_on_its_node() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = keeping_nothing(group_options(&members_of(std::slice::from_ref(&node))));
    let (machine, seen) = FileMachine::open(&folder.node(1).with_extension("state"));
    let group = node.start_group(options, machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    for seed in 0..20 {
        propose(&group, &large(seed)).unwrap();
    }
    let archive = open_archive(&folder.node(9));
    let first = back_up(&group, &archive).unwrap();
    assert!(first.bytes > 20 << 20, "{first:?}");
    assert_eq!(node.status().unwrap().snapshot_bytes, 0, "no copy on the node");

    propose(&group, "one more").unwrap();
    let second = back_up(&group, &archive).unwrap();
    assert!(second.written_bytes < 100 && second.index > first.index, "{second:?}");
    assert_eq!(verified(&archive).unwrap(), second);

    assert_eq!(back_up(&group, &archive).unwrap().index, second.index);
    assert_eq!(seen.lock().unwrap().streams, 1, "the state is read only once");
}

#[test]
fn a_damaged_or_missing_block_is_found_and_the_next_backup_begins_a_new_chain() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing);
    let group = &members[0].group;
    for seed in 0..10 {
        propose(group, &large(seed)).unwrap();
    }
    let archive = open_archive(&folder.node(9));
    let damaged = back_up(group, &archive).unwrap();
    let block = archive.list("backups/").unwrap().into_iter().find(|name| is_block(name));
    let block = folder.node(9).join(block.unwrap());
    let mut content = std::fs::read(&block).unwrap();
    content[1000] ^= 1;
    std::fs::write(&block, content).unwrap();
    let error = verified(&archive).unwrap_err();
    assert_eq!(error.code, Code::Corrupted);
    assert!(
        error.message.replace('\\', "/").contains(&block.to_str().unwrap().replace('\\', "/")),
        "{error}"
    );

    // After a disaster, there may be no group left to take another backup from.
    let node = Node::open(node_options(&folder, 2)).unwrap();
    let options = restoring(&archive, group_options(&members_of(std::slice::from_ref(&node))));
    let restored = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    let error = restored.wait_ready(TIMEOUT).wait().unwrap_err();
    assert!(error.message.contains("cannot begin with the backup"), "{error}");

    std::fs::remove_file(&block).unwrap();
    let error = verified(&archive).unwrap_err();
    assert!(error.message.contains("is missing"), "{error}");
    back_up(group, &archive).unwrap();
    assert_ne!(verified(&archive).unwrap().chain, damaged.chain);
}

/// The group options for a new cluster that is restored from a backup.
fn restoring(archive: &Arc<dyn Storage>, options: GroupOptions) -> GroupOptions {
    GroupOptions { restore_from: Some(archive.clone()), ..keeping_nothing(options) }
}

#[test]
fn a_new_cluster_of_three_begins_with_a_backup_and_takes_in_a_fourth_member() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let members = cluster_with(&old, 1, |_| Behaviour::default(), keeping_nothing);
    propose_many(&members[0].group, "before", 50);
    let saved = back_up(&members[0].group, &archive).unwrap();
    let texts = members[0].probe.texts();
    propose_many(&members[0].group, "lost", 5);
    members[0].node.close().wait().unwrap();

    let restore = |options| restoring(&archive, options);
    let mut members = cluster_with(&new, 3, |_| Behaviour::default(), restore);
    for member in &members {
        assert_eq!(member.probe.texts(), texts);
        assert!(status(&member.group).first_index == saved.index + 1);
    }
    let next = propose(&members[1].group, "after").unwrap();
    assert!(next.index > saved.index && next.term > saved.term, "{next:?} follows {saved:?}");

    // A restart ignores the option, even if the archive is gone.
    members.remove(2).node.close().wait().unwrap();
    let options = GroupOptions {
        restore_from: Some(open_archive(&old.node(8))),
        ..keeping_nothing(group_options(&[]))
    };
    let again = reopen(&new, 3, options.clone(), Behaviour::default());
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    same_texts(&again.probe, &members[0].probe);

    let fourth = reopen(&new, 4, options, Behaviour::default());
    let leads = eventually("a leader", || {
        let leads = |group: &&Group| status(group).role == Role::Leader;
        let groups = members.iter().map(|member| &member.group).chain([&again.group]);
        groups.into_iter().find(leads).cloned()
    });
    change(&leads, vec![Change::add_voter(4, new.address(4))]).unwrap();
    same_texts(&fourth.probe, &members[0].probe);
    assert_eq!(fourth.probe.texts().len(), texts.len() + 1);
}

#[test]
fn on_disk_machines_of_a_new_cluster_begin_with_a_backup_and_continue_after_a_restart() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let state = |folder: &Folder, node_id| folder.node(node_id).with_extension("state");
    let node = Node::open(node_options(&old, 1)).unwrap();
    let options = keeping_nothing(group_options(&members_of(std::slice::from_ref(&node))));
    let group = node.start_group(options, FileMachine::open(&state(&old, 1)).0).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose_many(&group, "before", 50);
    back_up(&group, &archive).unwrap();
    node.close().wait().unwrap();
    let saved = records(&state(&old, 1));

    let open = |node_id| Node::open(node_options(&new, node_id)).unwrap();
    let nodes: Vec<Node> = (1..=3).map(open).collect();
    let options = restoring(&archive, group_options(&members_of(&nodes)));
    let start = |(node, node_id): (&Node, u64)| {
        let (machine, _) = FileMachine::open(&state(&new, node_id));
        node.start_group(options.clone(), machine).unwrap()
    };
    let groups: Vec<Group> = nodes.iter().zip(1..).map(start).collect();
    for group in &groups {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    propose(&groups[2], "after").unwrap();
    for group in &groups {
        read(group).unwrap();
    }
    for node_id in 1..=3 {
        let records = records(&state(&new, node_id));
        assert_eq!(records[..50], saved);
        assert_eq!((records.len(), &*records[50].1), (51, "after"));
    }

    for node in &nodes {
        node.close().wait().unwrap();
    }
    new.expect_elections();
    let nodes: Vec<Node> = (1..=3).map(open).collect();
    let groups: Vec<Group> = nodes.iter().zip(1..).map(start).collect();
    propose(&groups[0], "after the restart").unwrap();
    assert_eq!(records(&state(&new, 1)).len(), 52);
}

#[test]
fn a_member_that_begins_without_the_backup_of_the_others_is_refused_with_a_reason() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let members = cluster_with(&old, 1, |_| Behaviour::default(), keeping_nothing);
    propose(&members[0].group, "before").unwrap();
    back_up(&members[0].group, &archive).unwrap();

    let open = |node_id| Node::open(node_options(&new, node_id)).unwrap();
    let nodes: Vec<Node> = (1..=2).map(open).collect();
    let with = restoring(&archive, group_options(&members_of(&nodes)));
    let without = GroupOptions { restore_from: None, ..with.clone() };
    let start = |node: &Node, options: &GroupOptions| {
        let (machine, probe) = recorder(Behaviour::default());
        (node.start_group(options.clone(), machine).unwrap(), probe)
    };
    let (first, _) = start(&nodes[0], &with);
    let (second, _) = start(&nodes[1], &without);
    for group in [&first, &second] {
        let warning = eventually("a warning", || status(group).warning);
        assert_eq!(warning.code, Code::InitialMembersConflict);
        let why = "not all initial members begin with the same backup";
        assert!(warning.message.contains(why), "{warning}");
        assert_eq!(status(group).role, Role::Forming);
    }
    // Started with the same backup, it is accepted.
    second.stop().wait().unwrap();
    let (second, probe) = start(&nodes[1], &with);
    second.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(probe.texts(), ["before"]);
}

#[test]
fn a_group_that_cannot_get_its_backup_says_what_is_wrong() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = restoring(&archive, group_options(&members_of(std::slice::from_ref(&node))));
    let (machine, _probe) = recorder(Behaviour::default());
    let group = node.start_group(options, machine).unwrap();
    let error = group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert!(error.message.contains("the archive has no backup of group 1"), "{error}");
}

/// An archive that calls a hook before each method, with the names of the method and the object.
/// If the hook fails, so does the method.
struct Hooked<F>(Arc<dyn Storage>, F);

pub fn hooked(
    archive: &Arc<dyn Storage>,
    hook: impl Fn(&str, &str) -> Result<(), Error> + Send + Sync + 'static,
) -> Arc<dyn Storage> {
    Arc::new(Hooked(archive.clone(), hook))
}

impl<F: Fn(&str, &str) -> Result<(), Error> + Send + Sync + 'static> Storage for Hooked<F> {
    fn put(&self, name: &str, content: &[u8]) -> Result<(), Error> {
        self.1("put", name).and_then(|()| self.0.put(name, content))
    }

    fn get(&self, name: &str, content: &mut Vec<u8>) -> Result<bool, Error> {
        self.1("get", name).and_then(|()| self.0.get(name, content))
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.1("remove", name).and_then(|()| self.0.remove(name))
    }

    fn list(&self, prefix: &str) -> Result<Vec<String>, Error> {
        self.1("list", prefix).and_then(|()| self.0.list(prefix))
    }

    fn sync(&self) -> Result<(), Error> {
        self.1("sync", "").and_then(|()| self.0.sync())
    }
}

#[test]
fn a_group_gets_its_backup_once_a_shortage_has_ended() {
    let old_folder = Folder::new();
    let folder = Folder::new();
    let old = cluster(&old_folder, 1, |_| Behaviour::default()).remove(0);
    propose(&old.group, "kept").unwrap();
    let archive = open_archive(&folder.node(9));
    let backup = back_up(&old.group, &archive).unwrap();
    let running_short = Arc::new(());
    let shortage = std::io::Error::from_raw_os_error(TOO_MANY_FILES);
    let lasts = Arc::downgrade(&running_short);
    let short = hooked(&archive, move |method, prefix| match method {
        "list" if lasts.strong_count() > 0 => Err(Error::from_io("list", prefix, &shortage)),
        _ => Ok(()),
    });
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = group_options(&members_of(std::slice::from_ref(&node)));
    let options = restoring(&short, options);
    let group = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    let cause = if cfg!(windows) { "no free handle" } else { "file descriptor" };
    let names_cause = || node.health().unwrap().messages().concat().contains(cause);
    eventually("health names the cause", || names_cause().then_some(()));
    drop(running_short);
    group.wait_ready(TIMEOUT).wait().unwrap();
    assert!(status(&group).applied_index >= backup.index);
}

#[test]
fn a_restore_outlasts_a_failed_read_of_each_block() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let member = cluster(&old, 1, |_| Behaviour::default()).remove(0);
    for seed in 0..48 {
        propose(&member.group, &large(seed)).unwrap();
    }
    back_up(&member.group, &archive).unwrap();
    let failed = Arc::new(Mutex::new(std::collections::BTreeSet::new()));
    let of_hook = failed.clone();
    let flaky = hooked(&archive, move |method, name| {
        let is_read = method == "get" && is_block(name);
        if is_read && of_hook.lock().unwrap().insert(name.to_string()) {
            Err(Error::rejected(Code::Io, "503 Service Unavailable"))
        } else {
            Ok(())
        }
    });
    let restored = cluster_with(&new, 1, |_| Behaviour::default(), |it| restoring(&flaky, it));
    assert!(restored[0].probe.texts() == member.probe.texts(), "the state differs");
    assert!(failed.lock().unwrap().len() > 8, "there are too few blocks");
}

/// Applications often stop the group and shut down its archive at the same time.
#[test]
fn a_group_that_is_stopped_says_so_although_its_archive_fails_then() {
    for closes in [false, true] {
        let folder = Folder::new();
        let node = Node::open(node_options(&folder, 1)).unwrap();
        let own = || members_of(std::slice::from_ref(&node));
        // While this state machine applies, the event loop takes no commands.
        let (applying, is_applying) = mpsc::channel();
        let (resume, resumed) = mpsc::channel();
        let before_apply: Hook = Box::new(move || {
            let _ = applying.send(());
            let _: Result<(), _> = resumed.recv();
            Ok(())
        });
        let behaviour =
            Behaviour { quick: true, before_apply: Some(before_apply), ..Behaviour::default() };
        let options = GroupOptions { group_id: 2, ..group_options(&own()) };
        let holds_up = node.start_group(options, recorder(behaviour).0).unwrap();
        holds_up.wait_ready(TIMEOUT).wait().unwrap();

        let (asked, is_asked) = mpsc::channel();
        let (end, ended) = mpsc::channel();
        // It blocks until the other end of the channel is dropped, and then fails.
        let ended = Mutex::new(ended);
        let archive = hooked(&open_archive(&folder.node(9)), move |_, _| {
            asked.send(()).unwrap();
            let _: Result<(), _> = ended.lock().unwrap().recv();
            Err(Error::rejected(Code::Io, "the archive has ended"))
        });
        let options = restoring(&archive, group_options(&own()));
        let group = node.start_group(options, recorder(Behaviour::default()).0).unwrap();
        let (sender, ready) = mpsc::channel();
        group
            .wait_ready(TIMEOUT)
            .on_complete(move |result| {
                let _ = sender.send(result);
            })
            .unwrap();
        is_asked.recv().unwrap();

        holds_up.propose(b"x").on_complete(drop).unwrap();
        is_applying.recv().unwrap();
        let users = Arc::strong_count(&archive);
        if closes {
            node.close().on_complete(drop).unwrap();
        } else {
            group.stop().on_complete(drop).unwrap();
        }
        drop(end);
        let has_failed = || (Arc::strong_count(&archive) + 2 <= users).then_some(());
        eventually("the archive has failed", has_failed);
        drop(resume);
        let error = ready.recv().unwrap().unwrap_err();
        assert_eq!(error.code, if closes { Code::Closed } else { Code::Stopped }, "{error}");
    }
}

enum Step {
    Block,
    List,
}

/// An archive that calls a hook before it stores a block, or before it lists objects.
fn interrupted(
    archive: &Arc<dyn Storage>,
    before: Step,
    hook: Box<dyn Fn() + Send + Sync>,
) -> Arc<dyn Storage> {
    hooked(archive, move |method, name| {
        let is_due = match before {
            Step::Block => method == "put" && is_block(name),
            Step::List => method == "list",
        };
        if is_due {
            hook();
        }
        Ok(())
    })
}

#[test]
fn two_backups_at_once_both_last() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing);
    let group = members[0].group.clone();
    for seed in 0..10 {
        propose(&group, &large(seed)).unwrap();
    }
    let archive = open_archive(&folder.node(9));
    let (sender, second) = mpsc::channel();
    let begin_another = {
        let group = group.clone();
        let archive = archive.clone();
        move || {
            let _ = sender.send(back_up(&group, &archive));
        }
    };
    let hook = Box::new(begin_another);
    let interrupted = interrupted(&archive, Step::Block, hook);
    let first = back_up(&group, &interrupted).unwrap();
    assert_eq!(second.recv().unwrap().unwrap().index, first.index);
    let found = verified(&archive).expect("both were reported as made");
    assert_eq!(found.index, first.index);
}

#[test]
fn after_all_disks_were_rolled_back_the_new_history_is_backed_up_and_restored() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing);
    let archive = open_archive(&folder.node(9));
    propose_many(&members[0].group, "old", 10);
    members[0].node.close().wait().unwrap();
    let data = folder.node(1);
    let copy = folder.node(1).with_extension("copy");
    let copied = |from: &Path, to: &Path| crate::support::copy_tree(from, to).unwrap();
    copied(&data, &copy);
    let open = || reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    let again = open();
    propose_many(&again.group, "lost", 20);
    let lost = back_up(&again.group, &archive).unwrap();
    again.node.close().wait().unwrap();

    std::fs::remove_dir_all(&data).unwrap();
    copied(&copy, &data);
    let back = open();
    propose(&back.group, "new").unwrap();
    let error = back_up(&back.group, &archive).unwrap_err();
    assert_eq!(error.code, Code::Busy);
    assert!(error.message.contains("set back to older copies"), "{error}");
    propose_many(&back.group, "new", 20);
    let new = back_up(&back.group, &archive).unwrap();
    assert!(new.index >= lost.index && new.written_bytes > 0, "{new:?} follows {lost:?}");
    assert_eq!(verified(&archive).unwrap(), new);
    assert_eq!(newest_texts(&archive), back.probe.texts());
}

#[test]
fn a_backup_that_finds_the_nodes_own_snapshot_damaged_has_the_next_one_begin_with_a_new_one() {
    let folder = Folder::new();
    let members = cluster_with(&folder, 1, |_| Behaviour::default(), keeping_nothing);
    let group = &members[0].group;
    propose(group, "kept").unwrap();
    crate::support::take_snapshot(group).unwrap();
    let blocks = std::fs::read_dir(folder.node(1).join("snapshots/blocks")).unwrap();
    for block in blocks {
        std::fs::write(block.unwrap().path(), "damaged").unwrap();
    }
    let archive = open_archive(&folder.node(9));
    assert_eq!(back_up(group, &archive).unwrap_err().code, Code::Corrupted);
    eventually("a backup", || back_up(group, &archive).ok());
    verified(&archive).unwrap();
}

#[test]
fn a_restore_keeps_the_version_of_the_state_machine_and_refuses_an_older_program() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let of_version = |machine_version, options| GroupOptions { machine_version, ..options };
    let members = cluster_with(&old, 1, |_| Behaviour::default(), |options| of_version(5, options));
    propose(&members[0].group, "in the format of version 5").unwrap();
    back_up(&members[0].group, &archive).unwrap();
    members[0].node.close().wait().unwrap();

    let node = Node::open(node_options(&new, 1)).unwrap();
    let options = restoring(&archive, group_options(&members_of(std::slice::from_ref(&node))));
    let (machine, probe) = recorder(Behaviour::default());
    let older = node.start_group(of_version(4, options), machine).unwrap();
    let refused = older.wait_ready(TIMEOUT).wait().unwrap_err();
    assert!(refused.message.contains("has version 5, and this program understands 4"), "{refused}");
    assert_eq!(probe.restores(), 0);
    let _ = node.close().wait();

    let restore = |options| of_version(5, restoring(&archive, options));
    for member in cluster_with(&new, 3, |_| Behaviour::default(), restore) {
        assert_eq!(status(&member.group).machine_version, 5);
        assert_eq!(member.probe.texts(), ["in the format of version 5"]);
    }
}

#[test]
fn a_restored_group_replaces_its_copy_of_the_backup_if_that_is_deleted() {
    let old = Folder::new();
    let new = Folder::new();
    let archive = open_archive(&old.node(9));
    let member = cluster(&old, 1, |_| Behaviour::default()).remove(0);
    propose(&member.group, "kept").and_then(|_| back_up(&member.group, &archive)).unwrap();
    let restore = |options| restoring(&archive, options);
    let member = cluster_with(&new, 1, |_| Behaviour::default(), restore).remove(0);
    let manifests = new.node(1).join("snapshots/manifests");
    std::fs::remove_dir_all(&manifests).unwrap();
    let is_replaced = || manifests.exists() && member.node.health().unwrap().healthy;
    eventually("a new snapshot", || is_replaced().then_some(()));
    member.node.close().wait().unwrap();
    let again = again(&new, 1);
    again.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(again.probe.texts(), ["kept"]);
}

fn again(folder: &Folder, node_id: u64) -> Member {
    reopen(folder, node_id, group_options(&[]), Behaviour::default())
}

/// Reopens a member that will find no leader, so that its calls time out soon.
fn isolated(folder: &Folder, node_id: u64) -> Member {
    let options = GroupOptions { proposal_timeout_ms: 200, ..group_options(&[]) };
    let member = reopen(folder, node_id, options, Behaviour::default());
    eventually("its state", || (!member.probe.texts().is_empty()).then_some(()));
    member
}

/// Three members apply "old" and close. Then the group is recovered on node 3.
fn recover_node_3(folder: &Folder) {
    let members = cluster(folder, 3, |_| Behaviour::default());
    propose(&members[2].group, "old").unwrap();
    same_texts(&members[1].probe, &members[2].probe);
    for member in members.iter().rev() {
        member.node.close().wait().unwrap();
    }
    crate::support::recover(&node_options(folder, 3), &[1, 2]);
}

/// The contents of a new group that is restored from the newest backup.
fn newest_texts(archive: &Arc<dyn Storage>) -> Vec<String> {
    let restore = |options| GroupOptions { restore_from: Some(archive.clone()), ..options };
    let folder = Folder::new();
    let restored = cluster_with(&folder, 1, |_| Behaviour::default(), restore);
    restored[0].probe.texts()
}

#[test]
fn a_state_that_is_known_to_be_wrong_does_not_become_the_backup() {
    let folder = Folder::new();
    let options = |options| GroupOptions { state_comparison_interval_ms: 100, ..options };
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), options);
    let leads = leader(&members);
    let wrong = &members[(leads + 1) % 3];
    propose(&wrong.group, "a").unwrap();
    wrong.probe.lose_last();
    propose(&wrong.group, "b").unwrap();
    eventually("the warning", || status(&wrong.group).warning);
    eventually("the verdict", || {
        members[leads].group.members().unwrap().iter().find(|m| m.different_at_index > 0).map(drop)
    });
    let archive = open_archive(&folder.node(9));
    assert_eq!(back_up(&wrong.group, &archive).unwrap_err().code, Code::Corrupted);
    back_up(&members[leads].group, &archive).unwrap();
    // An earlier backup at this index may come from the wrong member.
    back_up(&members[leads].group, &archive).unwrap();
    assert_eq!(backup::list(&*archive).unwrap().len(), 2);
    assert_eq!(newest_texts(&archive), ["a", "b"]);
}

#[test]
fn the_backup_of_a_deposed_leader_does_not_displace_a_newer_one() {
    let folder = Folder::new();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    assert_eq!(leader(&members), 0);
    propose(&members[0].group, "old").unwrap();
    for member in &members[1..] {
        same_texts(&member.probe, &members[0].probe);
    }
    // Node 1 is cut off, with ten entries that are never committed.
    for member in &members[1..] {
        member.node.close().wait().unwrap();
    }
    let last_index = status(&members[0].group).last_index;
    for _ in 0..10 {
        members[0].group.propose(&b"never"[..]).on_complete(callback().0).unwrap();
    }
    eventually("the entries", || {
        (status(&members[0].group).last_index >= last_index + 10).then_some(())
    });
    members[0].node.close().wait().unwrap();

    folder.expect_elections();
    let others = [again(&folder, 2), again(&folder, 3)];
    others[0].group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&others[0].group, "acknowledged and backed up").unwrap();
    let archive = open_archive(&folder.node(9));
    back_up(&others[0].group, &archive).unwrap();
    for member in &others {
        member.node.close().wait().unwrap();
    }

    // The hourly backup on node 1, which is still isolated.
    let first = isolated(&folder, 1);
    assert!(back_up(&first.group, &archive).unwrap_err().retriable());
    let empty = open_archive(&folder.node(8));
    assert!(back_up(&first.group, &empty).is_err(), "it would lack an acknowledged entry");
    first.node.close().wait().unwrap();
    assert_eq!(newest_texts(&archive), ["old", "acknowledged and backed up"]);
}

#[test]
fn the_backup_of_a_former_formation_does_not_displace_those_of_the_recovered_group() {
    let folder = Folder::new();
    recover_node_3(&folder);
    let recovered = again(&folder, 3);
    recovered.group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&recovered.group, "acknowledged and backed up").unwrap();
    let archive = open_archive(&folder.node(9));
    back_up(&recovered.group, &archive).unwrap();
    recovered.node.close().wait().unwrap();
    let lost = isolated(&folder, 2);
    assert!(back_up(&lost.group, &archive).unwrap_err().retriable());
    lost.node.close().wait().unwrap();
    assert_eq!(newest_texts(&archive), ["old", "acknowledged and backed up"]);
}

#[test]
fn a_formation_that_loses_its_leader_while_the_archive_is_listed_displaces_no_other_one() {
    let folder = Folder::new();
    let other_folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let successor = cluster(&other_folder, 1, |_| Behaviour::default());
    propose(&successor[0].group, "acknowledged and backed up").unwrap();
    back_up(&successor[0].group, &archive).unwrap();

    folder.expect_elections();
    let options = |options| GroupOptions { proposal_timeout_ms: 3000, ..options };
    let members = cluster_with(&folder, 2, |_| Behaviour::default(), options);
    let group = members[0].group.clone();
    let second = members[1].node.clone();
    let hook = Box::new(move || {
        let (done, closed) = mpsc::channel();
        second
            .close()
            .on_complete(move |result| {
                let _ = done.send(result);
            })
            .unwrap();
        closed.recv_timeout(TIMEOUT).unwrap().unwrap();
        eventually("no leader", || status(&group).leader.is_none().then_some(()));
    });
    let slow = interrupted(&archive, Step::List, hook);
    assert!(back_up(&members[0].group, &slow).unwrap_err().retriable());
    assert_eq!(newest_texts(&archive), ["acknowledged and backed up"]);
}

#[test]
fn a_formation_that_was_replaced_is_refused_until_the_operator_keeps_it() {
    let folder = Folder::new();
    let other_folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let [old, new] = [(&folder, "old"), (&other_folder, "new")].map(|(folder, text)| {
        let member = cluster(folder, 1, |_| Behaviour::default()).remove(0);
        Archive::new(&*archive).admit(1, status(&member.group).formation).unwrap();
        propose(&member.group, text).and_then(|_| back_up(&member.group, &archive)).unwrap();
        member
    });
    let refusal = back_up(&old.group, &archive).unwrap_err().message;
    assert_eq!(newest_texts(&archive), ["new"]);
    new.node.close().wait().unwrap();
    let (_, folder) = refusal.split_once("`raftctl backups remove --force ").expect(&refusal);
    Archive::new(&*archive).remove(folder.trim_end_matches('`')).unwrap();
    back_up(&old.group, &archive).unwrap();
    assert_eq!(newest_texts(&archive), ["old"]);
}

#[test]
fn a_backup_waits_until_the_group_has_formed() {
    let folder = Folder::new();
    let nodes = [1, 2].map(|node_id| Node::open(node_options(&folder, node_id)).unwrap());
    let options = group_options(&members_of(&nodes));
    let first = start(nodes[0].clone(), options.clone(), Behaviour::default());
    let archive = open_archive(&folder.node(9));
    let backup = first.group.backup(archive.clone()).submit().unwrap();
    let _second = start(nodes[1].clone(), options, Behaviour::default());
    backup.wait().unwrap();
    assert!(newest_texts(&archive).is_empty());
}

#[test]
fn a_backup_that_fails_at_its_end_leaves_the_overlapping_one() {
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    let group = members[0].group.clone();
    propose(&group, "backed up").unwrap();
    let archive = open_archive(&folder.node(9));
    let (sender, second) = mpsc::channel();
    let beside = group.clone();
    let shared = archive.clone();
    let hook = Box::new(move || {
        let _ = sender.send(back_up(&beside, &shared));
    });
    // A listing fails once, after a manifest was stored.
    let is_due = Mutex::new(false);
    let flaky = hooked(&interrupted(&archive, Step::Block, hook), move |method, name| {
        let mut is_due = is_due.lock().unwrap();
        *is_due |= method == "put" && name.contains("/manifest-");
        if method == "list" && std::mem::take(&mut *is_due) {
            Err(Error::rejected(Code::Io, "503 Slow Down"))
        } else {
            Ok(())
        }
    });
    let first = back_up(&group, &flaky);
    let second = second.recv().unwrap().expect("the second backup succeeds");
    let found = verified(&archive).ok();
    assert!(found.is_some(), "the archive is empty after {second:?} and {first:?}");
}

#[test]
#[cfg(unix)]
fn links_to_folders_inside_an_archive_are_not_followed() {
    use std::os::unix::fs::symlink;
    let folder = Folder::new();
    let members = cluster(&folder, 1, |_| Behaviour::default());
    propose(&members[0].group, "kept").unwrap();
    let path = folder.node(8);
    let other_path = folder.node(9);
    let archive = open_archive(&path);
    let other = open_archive(&other_path);
    back_up(&members[0].group, &archive).unwrap();

    std::fs::create_dir(&other_path).unwrap();
    symlink(path.join("backups"), other_path.join("backups")).unwrap();
    let error = Archive::new(&*other).remove("1").unwrap_err();
    assert!(error.message.contains("backups is a symbolic link"), "{error}");
    let error = back_up(&members[0].group, &other).unwrap_err();
    assert!(error.message.contains("backups is a symbolic link"), "{error}");

    for name in ["backups/a", "backups/b"] {
        symlink(".", path.join(name)).unwrap();
    }
    let listed = backup::list(&*archive).unwrap();
    assert_eq!(Vec::from_iter(listed.iter().map(Result::is_ok)), [true]);
    assert_eq!(newest_texts(&archive), ["kept"]);
}

#[test]
fn a_backup_that_another_one_overtakes_begins_again() {
    let folder = Folder::new();
    let member = cluster(&folder, 1, |_| Behaviour::default()).remove(0);
    propose(&member.group, "a").unwrap();
    let archive = open_archive(&folder.node(9));
    let once = Mutex::new(Some((member.group.clone(), archive.clone())));
    let hook = Box::new(move || {
        if let Some((group, archive)) = once.lock().unwrap().take() {
            propose(&group, "b").and_then(|_| back_up(&group, &archive)).unwrap();
        }
    });
    let slow = back_up(&member.group, &interrupted(&archive, Step::Block, hook)).unwrap();
    assert_eq!(verified(&archive).unwrap().name, slow.name);
    assert_eq!(newest_texts(&archive), ["a", "b"]);
}
