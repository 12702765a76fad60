//! Tests of increments, of the points that they let a group return to, and of encrypted chains.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use bytes::Bytes;
use libraft::backup::Archive;
use libraft::machine::{
    AppliedEntry, Machine, MachineKind, MachineResult, SnapshotReader, SnapshotWriter,
};
use libraft::{
    BackupKey, Change, Code, Error, Group, GroupOptions, Node, ProblemKind, ProposeOptions,
    StateMachine, Storage, generate_backup_key,
};

use crate::backups::{back_up, hooked, is_block, open_archive};
use crate::scheduled_backups::{OFTEN_MS, RARELY_MS, backed_up, outweighing, scheduled};
use crate::support::file_machine::{FileMachine, records};
use crate::support::*;

fn alone(folder: &Folder, options: impl Fn(GroupOptions) -> GroupOptions) -> Member {
    cluster_with(folder, 1, |_| Behaviour::default(), options).remove(0)
}

/// Starts a new group of one with the backup of this name, as `raftctl restore` does.
fn restore(
    folder: &Folder,
    archive: &Arc<dyn Storage>,
    name: &str,
    options: GroupOptions,
    machine: Machine,
) -> Result<(Node, Group), Error> {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let initial_members = members_of(std::slice::from_ref(&node));
    // The source stays as it is.
    let read_only = hooked(archive, |method, _| match method {
        "put" | "remove" => Err(Error::rejected(Code::Io, "read-only")),
        _ => Ok(()),
    });
    let options = GroupOptions { initial_members, backup_to: Some(read_only), ..options };
    let group = node.start_group(options, machine).unwrap();
    group.begin_with(name.to_string()).timeout(TIMEOUT).wait()?;
    group.wait_ready(TIMEOUT).wait()?;
    Ok((node, group))
}

fn texts_at(archive: &Arc<dyn Storage>, name: &str, key: &str) -> Result<Vec<String>, Error> {
    let (machine, probe) = recorder(Behaviour::default());
    let options = GroupOptions { backup_key: key.to_string(), ..group_options(&[]) };
    let folder = Folder::new();
    let _restored = restore(&folder, archive, name, options, machine)?;
    Ok(probe.texts())
}

fn content(archive: &Arc<dyn Storage>, name: &str) -> Vec<u8> {
    let mut content = Vec::new();
    assert!(archive.get(name, &mut content).unwrap(), "{name} is missing");
    content
}

#[test]
fn a_group_returns_to_each_index_with_other_members_and_stays_there_after_a_restart() {
    let old = Folder::new();
    let archive = open_archive(&old.node(9));
    let members = cluster(&old, 2, |_| Behaviour::default());
    let leads = leader(&members);
    let group = &members[leads].group;
    let texts = ["a", "b", "c", "d", "e"];
    let mut indexes = Vec::new();
    for text in texts {
        indexes.push(propose(group, text).unwrap().index);
        if text == "b" {
            change(group, vec![Change::remove(2 - leads as u64)]).unwrap();
        } else if text != "d" {
            back_up(group, &archive).unwrap();
        }
    }
    let spans = Archive::new(&*archive).spans(None).unwrap();
    let [Ok(span)] = &spans[..] else { panic!("{spans:?}") };
    assert_eq!((span.first.index, span.last.index), (indexes[0], indexes[4]));

    for index in indexes[0]..=indexes[4] {
        let expected = &texts[..indexes.partition_point(|it| *it <= index)];
        let name = format!("1@{index}");
        for kind in [MachineKind::InMemory, MachineKind::Concurrent] {
            let new = Folder::new();
            let behaviour = || Behaviour { kind, ..Behaviour::default() };
            let (machine, probe) = recorder(behaviour());
            let (node, group) =
                restore(&new, &archive, &name, group_options(&[]), machine).unwrap();
            assert_eq!(probe.texts(), expected);
            assert_eq!(group.members().unwrap().len(), 1);
            assert!(propose(&group, "z").unwrap().index > index);
            node.close().wait().unwrap();
            let again = reopen(&new, 1, group_options(&[]), behaviour());
            read(&again.group).unwrap();
            assert_eq!(again.probe.texts(), [expected, &["z"]].concat());
        }
    }
    for index in [indexes[0] - 1, indexes[4] + 1] {
        let error = Archive::new(&*archive).describe(&format!("1@{index}")).unwrap_err();
        assert_eq!(error.code, Code::NotFound, "{error}");
    }
}

#[test]
fn a_state_on_disk_is_read_once_and_returns_to_an_index_within_an_increment() {
    let old = Folder::new();
    let archive = open_archive(&old.node(9));
    let node = Node::open(node_options(&old, 1)).unwrap();
    let options = group_options(&members_of(std::slice::from_ref(&node)));
    let (machine, seen) = FileMachine::open(&old.node(1).with_extension("state"));
    let group = node.start_group(options, machine).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    propose(&group, &large(1)).and_then(|_| back_up(&group, &archive)).unwrap();
    propose_many(&group, "before", 50);
    let index = status(&group).applied_index;
    propose(&group, "the mistake").unwrap();
    let increment = back_up(&group, &archive).unwrap();
    assert!(increment.written_bytes < 2000, "{increment:?}");
    assert_eq!(seen.lock().unwrap().streams, 1);

    let new = Folder::new();
    let state = new.node(1).with_extension("state");
    let (machine, seen) = FileMachine::open(&state);
    let restored = restore(&new, &archive, &format!("1@{index}"), group_options(&[]), machine);
    assert_eq!(records(&state), records(&old.node(1).with_extension("state"))[..51]);
    let length = std::fs::metadata(&state).unwrap().len();
    assert_eq!(seen.lock().unwrap().synced_bytes, length, "the log does not have these entries");
    drop(restored.unwrap());
}

#[test]
fn an_entry_that_was_skipped_does_not_return_with_a_restore() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let Member { node, group, .. } = alone(&folder, |options| options);
    let restart = |group: Group, behaviour| {
        group.stop().wait().unwrap();
        node.start_group(group_options(&[]), recorder(behaviour).0).unwrap()
    };
    // It outweighs the later entries, which would therefore continue its chain.
    propose(&group, &large(1)).and_then(|_| back_up(&group, &archive)).unwrap();
    group.take_snapshot().wait().unwrap();
    let index = propose(&group, "poison").unwrap().index;
    back_up(&group, &archive).unwrap();

    let fail = Box::new(|| Err(std::io::Error::other("poison").into()));
    let group = restart(group, Behaviour { before_apply: Some(fail), ..Behaviour::default() });
    eventually("the skip", || group.skip_entry(index).wait().ok());
    let group = restart(group, Behaviour::default());
    group.wait_ready(TIMEOUT).wait().unwrap();
    let backup = propose(&group, "after").and_then(|_| back_up(&group, &archive)).unwrap();
    assert_eq!(texts_at(&archive, &backup.name, "").unwrap()[1..], ["after"]);
}

#[test]
fn entries_are_replayed_with_their_machine_versions_and_idempotency_keys() {
    struct Versions(Arc<Mutex<Vec<u64>>>);
    impl StateMachine for Versions {
        fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
            self.0.lock().unwrap().extend(entries.iter().map(|entry| entry.machine_version));
            Ok(entries.iter().map(|entry| entry.data.clone()).collect())
        }

        fn save_snapshot(&mut self, _: &mut dyn SnapshotWriter) -> MachineResult<()> {
            Ok(())
        }

        fn restore_snapshot(&mut self, _: &mut SnapshotReader) -> MachineResult<()> {
            Ok(())
        }
    }
    let once = |group: &Group, text: &str| {
        let options = ProposeOptions::new().with_idempotency_key(text);
        group.propose_with(text, options).timeout(TIMEOUT).wait()
    };
    let of_version = |machine_version, options| GroupOptions { machine_version, ..options };
    let old = Folder::new();
    let archive = open_archive(&old.node(9));
    let member = alone(&old, |options| of_version(1, options));
    once(&member.group, "in the state").unwrap();
    back_up(&member.group, &archive).unwrap();
    let first = once(&member.group, "first").unwrap();
    member.node.close().wait().unwrap();
    let member = reopen(&old, 1, of_version(2, group_options(&[])), Behaviour::default());
    eventually("version 2", || (status(&member.group).machine_version == 2).then_some(()));
    // The log gets these duplicates, and a replay must leave them out.
    for text in ["first", "in the state"] {
        assert_eq!(once(&member.group, text).unwrap().result, text);
    }
    once(&member.group, "second").unwrap();
    let last = back_up(&member.group, &archive).unwrap();

    for (index, version, replayed) in [(first.index, 1, &[1][..]), (last.index, 2, &[1, 2])] {
        let new = Folder::new();
        let versions = Arc::new(Mutex::new(Vec::new()));
        let options = of_version(version, group_options(&[]));
        let machine = Versions(versions.clone()).into();
        let (_node, group) =
            restore(&new, &archive, &format!("1@{index}"), options, machine).unwrap();
        for text in ["first", "in the state"] {
            assert_eq!(once(&group, text).unwrap().result, text);
        }
        assert_eq!(*versions.lock().unwrap(), replayed);
    }
}

#[test]
fn a_gap_or_damage_is_named_with_the_last_point_before_it_and_never_passed_over() {
    for is_gap in [false, true] {
        let folder = Folder::new();
        let archive = open_archive(&folder.node(9));
        let member = alone(&folder, |options| options);
        let save =
            |text| propose(&member.group, text).and_then(|_| back_up(&member.group, &archive));
        let [_, intact, lost, last] = ["a", "b", "c", "d"].map(|text| save(text).unwrap());
        let name = format!("backups/{}", lost.name);
        if is_gap { archive.remove(&name) } else { archive.put(&name, b"rotten") }.unwrap();

        let point = format!("{}@{}", intact.chain, intact.index);
        let mut errors = Archive::new(&*archive).verify(&mut |_, _| ()).unwrap();
        errors.push(texts_at(&archive, &last.name, "").unwrap_err());
        errors.push(texts_at(&archive, &format!("1@{}", lost.index), "").unwrap_err());
        assert!(
            errors.len() == 3 && errors.iter().all(|it| it.message.contains(&point)),
            "{errors:?}"
        );
        assert_eq!(texts_at(&archive, &point, "").unwrap(), ["a", "b"]);
    }
}

#[test]
fn increments_go_on_while_a_full_backup_is_written_and_every_index_stays_restorable() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let gate = Arc::new(Mutex::new(()));
    let waiting = Arc::new(AtomicUsize::new(0));
    let of_gate = gate.clone();
    let of_waiting = waiting.clone();
    let archive = hooked(&files, move |method, name| {
        if method == "put" && is_block(name) {
            of_waiting.fetch_add(1, SeqCst);
            drop(of_gate.lock().unwrap());
        }
        Ok(())
    });
    let options = |it| GroupOptions { retained_backups: 0, ..scheduled(&archive, OFTEN_MS, it) };
    let member = alone(&folder, options);
    let first = backed_up(&member.group, "a");
    let closed = gate.lock().unwrap();
    let before = waiting.load(SeqCst);
    backed_up(&member.group, &outweighing(0));
    eventually("the next full backup", || (waiting.load(SeqCst) > before).then_some(()));
    let meanwhile = backed_up(&member.group, "meanwhile");
    assert_eq!(texts_at(&files, &format!("1@{meanwhile}"), "").unwrap().len(), 3);
    drop(closed);

    let spans = || Archive::new(&*files).spans(None).unwrap();
    eventually("two chains", || (spans().len() == 2).then_some(()));
    let last = backed_up(&member.group, "b");
    assert_eq!(spans()[1].as_ref().unwrap().last.index, last);
    for index in first..=last {
        Archive::new(&*files).verify_backup(&format!("1@{index}")).unwrap();
    }
}

#[test]
fn backups_by_hand_of_a_busy_group_leave_no_index_out() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let options = |it| GroupOptions { retained_backups: 0, ..scheduled(&archive, RARELY_MS, it) };
    let member = alone(&folder, options);
    let group = &member.group;
    eventually("the first backup", || (status(group).backup_index > 0).then_some(()));
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(SeqCst) {
                propose_many(group, "load", 8);
            }
        });
        let backups = scope.spawn(|| {
            for round in 0..3 {
                propose(group, &outweighing(2 * round + 1)).unwrap();
                let index = back_up(group, &archive).unwrap().index;
                eventually("the schedule", || (status(group).backup_index >= index).then_some(()));
            }
        });
        let result = backups.join();
        is_over.store(true, SeqCst);
        result.unwrap();
    });
    assert_no_gap(&archive, 4);
}

#[test]
fn the_entries_between_two_chains_are_added_although_the_archive_fails_at_first() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    // The chain whose puts fail, and how many have.
    let refused = Arc::new((Mutex::new(None::<String>), AtomicUsize::new(0)));
    let of_archive = refused.clone();
    let archive = hooked(&files, move |method, name| match &*of_archive.0.lock().unwrap() {
        Some(chain) if method == "put" && name.contains(chain) => {
            of_archive.1.fetch_add(1, SeqCst);
            Err(Error::rejected(Code::Io, "the cable is loose"))
        }
        _ => Ok(()),
    });
    let options = |it| GroupOptions { retained_backups: 0, ..scheduled(&archive, OFTEN_MS, it) };
    let member = alone(&folder, options);
    backed_up(&member.group, "a");
    let old_chain = Archive::new(&*files).newest(1, None).unwrap().unwrap().chain;

    *refused.0.lock().unwrap() = Some(old_chain.clone());
    propose(&member.group, &outweighing(0)).unwrap();
    let busy = proposing_at_each_listing(&files, &member.group);
    assert_ne!(back_up(&member.group, &busy).unwrap().chain, old_chain);
    // This has the schedule read the archive. A job that is running may fail once before that.
    member.node.set_backup_key("").unwrap();
    let before = refused.1.load(SeqCst);
    eventually("another attempt", || (refused.1.load(SeqCst) > before + 2).then_some(()));
    // Meanwhile the schedule begins a third chain, and goes on with it.
    let index = propose(&member.group, &outweighing(2)).unwrap().index;
    let third = eventually("a third chain", || {
        let last = Archive::new(&*files).spans(None).ok()?.pop()?.ok()?;
        (last.first.index >= index).then_some(last.first.chain)
    });
    propose(&member.group, "after the third").unwrap();
    eventually("its increment", || {
        let newest = Archive::new(&*files).newest(1, None).ok()??;
        (newest.chain == third && newest.index > index).then_some(())
    });
    *refused.0.lock().unwrap() = None;
    backed_up(&member.group, "b");
    assert_no_gap(&files, 3);
}

#[test]
fn the_entries_between_two_chains_are_added_after_those_of_a_backup_by_hand() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let is_failing = Arc::new(AtomicBool::new(false));
    let fails = is_failing.clone();
    let archive = hooked(&files, move |method, _| match method {
        "put" if fails.load(SeqCst) => Err(Error::rejected(Code::Io, "the cable is loose")),
        _ => Ok(()),
    });
    let member = alone(&folder, |it| GroupOptions {
        retained_backups: 0,
        retained_entries: 10,
        ..scheduled(&archive, RARELY_MS, it)
    });
    let group = &member.group;
    eventually("the first backup", || Some(status(group).backup_index).filter(|it| *it > 0));

    is_failing.store(true, SeqCst);
    propose(group, &outweighing(0)).unwrap();
    propose_many(group, "more", 20);
    let busy = proposing_at_each_listing(&files, group);
    let index = back_up(group, &busy).unwrap().index;
    member.node.set_backup_key("").unwrap();
    is_failing.store(false, SeqCst);
    eventually("the schedule", || (status(group).backup_index >= index).then_some(()));
    assert_no_gap(&files, 2);
}

/// A backup by hand lists the archive between its increment and its state. In this archive, an
/// entry therefore lies between the two.
fn proposing_at_each_listing(archive: &Arc<dyn Storage>, group: &Group) -> Arc<dyn Storage> {
    let group = group.clone();
    hooked(archive, move |method, _| match method {
        "list" => propose(&group, "meanwhile").map(drop),
        _ => Ok(()),
    })
}

fn assert_no_gap(archive: &Arc<dyn Storage>, chains_min: usize) {
    let spans = Archive::new(&**archive).spans(None).unwrap();
    let spans = Vec::from_iter(spans.iter().flatten().map(|it| (it.first.index, it.last.index)));
    let is_reached = |at: usize| spans[..at].iter().any(|earlier| spans[at].0 <= earlier.1);
    assert!(spans.len() >= chains_min && (1..spans.len()).all(is_reached), "{spans:?}");
}

#[test]
fn a_slow_listing_stops_no_increments() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let gate = Arc::new(Mutex::new(()));
    let of_gate = gate.clone();
    let waiting_since = Arc::new(Mutex::new(None));
    let since = waiting_since.clone();
    let archive = hooked(&files, move |method, _| {
        if method == "list" {
            *since.lock().unwrap() = Some(Instant::now());
            drop(of_gate.lock().unwrap());
        }
        Ok(())
    });
    let member = alone(&folder, |options| scheduled(&archive, OFTEN_MS, options));
    backed_up(&member.group, "a");
    backed_up(&member.group, "b");
    let _closed = gate.lock().unwrap();
    // A call is said to hang after 5 s.
    while waiting_since.lock().unwrap().is_none_or(|since| since.elapsed().as_secs() < 7) {
        backed_up(&member.group, "c");
    }
}

#[test]
fn an_index_never_means_an_older_formation_unless_that_is_named() {
    let folders = [(); 2].map(|()| Folder::new());
    let archive = open_archive(&folders[0].node(9));
    let [old, new] = [(0, 1), (1, 5)].map(|(folder, count)| {
        let member = alone(&folders[folder], |options| options);
        propose_many(&member.group, "entry", count);
        Archive::new(&*archive).admit(1, status(&member.group).formation).unwrap();
        back_up(&member.group, &archive).unwrap()
    });
    let describe =
        |folder: &str| Archive::new(&*archive).describe(&format!("{folder}@{}", old.index));
    assert!(old.index < new.index);
    assert_eq!(describe("1").unwrap_err().code, Code::NotFound);
    assert_eq!(describe(&old.chain).unwrap().formation, old.formation);
}

#[test]
fn entries_are_archived_before_they_are_compacted_even_after_an_outage() {
    let folder = Folder::new();
    let files = open_archive(&folder.node(9));
    let fails = Arc::new(AtomicBool::new(false));
    let is_set = fails.clone();
    let archive = hooked(&files, move |_, _| {
        if is_set.load(SeqCst) {
            return Err(Error::rejected(Code::Io, "out of order"));
        }
        Ok(())
    });
    let member = alone(&folder, |options| keeping_nothing(scheduled(&archive, RARELY_MS, options)));
    let group = &member.group;
    eventually("the first backup", || (status(group).backup_index > 0).then_some(()));
    let compact = |name| {
        propose_many(group, name, 20);
        let index = take_snapshot(group).unwrap();
        eventually("the compaction", || (status(group).first_index > index).then_some(index))
    };
    let index = compact("archived");
    assert_eq!(texts_at(&files, &format!("1@{index}"), "").unwrap().len(), 20);
    assert_eq!(Archive::new(&*files).spans(None).unwrap().len(), 1);

    fails.store(true, SeqCst);
    propose_many(group, "during the outage", 20);
    take_snapshot(group).unwrap();
    eventually("a failure", || status(group).backup_failure);
    take_snapshot(group).unwrap();
    let next = back_up(group, &files).unwrap();
    assert_eq!(Archive::new(&*files).spans(None).unwrap().len(), 1);
    assert_eq!(texts_at(&files, &next.name, "").unwrap().len(), 40);
}

#[test]
fn members_whose_archives_are_not_the_leaders_report_that_a_backup_is_overdue() {
    let folder = Folder::new();
    let archives = [7, 8, 9].map(|number| open_archive(&folder.node(number)));
    let started = AtomicUsize::new(0);
    let options = |it| scheduled(&archives[started.fetch_add(1, SeqCst)], OFTEN_MS, it);
    let members = cluster_with(&folder, 3, |_| Behaviour::default(), options);
    let leads = leader(&members);
    backed_up(&members[leads].group, "a");
    for follower in [1, 2].map(|step| &members[(leads + step) % 3]) {
        assert_eq!(await_problem(&follower.node, ProblemKind::BackupOverdue).group_id, Some(1));
        let status = status(&follower.group);
        assert!(status.ready && status.backup_index == 0 && status.backup_age_ms > 10_000);
    }
    assert!(members[leads].node.health().unwrap().healthy);
}

#[test]
fn an_encrypted_chain_shows_nothing_and_needs_its_key_which_can_be_replaced() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let [old, new] = [(); 2].map(|()| generate_backup_key().unwrap());
    let with_key = |key: &str, options| GroupOptions { backup_key: key.to_string(), ..options };
    let save = |key: &str, text: &str| {
        let member = reopen(&folder, 1, with_key(key, group_options(&[])), Behaviour::default());
        member.group.wait_ready(TIMEOUT).wait().unwrap();
        let backup = propose(&member.group, text).and_then(|_| back_up(&member.group, &archive));
        member.node.close().wait().and(backup)
    };
    alone(&folder, |options| options).node.close().wait().unwrap();
    let full = save(&old, "secret 1").unwrap();
    let increment = save(&old, "secret 2").unwrap();
    assert_eq!(increment.chain, full.chain);
    let names = archive.list("backups/").unwrap();
    for name in &names {
        let text = String::from_utf8_lossy(&content(&archive, name)).into_owned();
        assert!(["secret", "tests", "127.0"].iter().all(|it| !text.contains(it)), "{name}");
    }

    for wrong in ["", &new] {
        let errors = [texts_at(&archive, &increment.name, wrong).err(), save(wrong, "x").err()];
        for error in errors {
            assert!(error.unwrap().message.contains("is encrypted with the key"));
        }
    }
    assert_eq!(archive.list("backups/").unwrap(), names);

    let both = format!("{new} {old}");
    let next = save(&both, "secret 3").unwrap();
    assert_ne!(next.chain, full.chain);
    assert_eq!(texts_at(&archive, &increment.name, &both).unwrap(), ["secret 1", "secret 2"]);
    assert_eq!(texts_at(&archive, &next.name, &new).unwrap().len(), 5);
}

#[test]
fn an_object_of_an_encrypted_chain_that_is_changed_or_swapped_is_refused() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let key = generate_backup_key().unwrap();
    let member = alone(&folder, |options| GroupOptions { backup_key: key.clone(), ..options });
    for text in ["a", "b", "c"] {
        propose(&member.group, text).and_then(|_| back_up(&member.group, &archive)).unwrap();
    }
    let keys = BackupKey::parse_list(&key).unwrap();
    let name = format!("1@{}", status(&member.group).applied_index);
    let verify = || Archive::new(&*archive).with_keys(&keys).verify_backup(&name);
    let names = archive.list("backups/").unwrap();
    assert_eq!(names.len(), 4);
    for (position, name) in names.iter().enumerate() {
        let intact = content(&archive, name);
        let mut changed = intact.clone();
        changed[intact.len() / 2] ^= 1;
        for wrong in [changed, content(&archive, &names[(position + 1) % 4]), Vec::new()] {
            archive.put(name, &wrong).unwrap();
            let error = verify().unwrap_err();
            assert!(
                error.code == Code::Corrupted && error.message.contains("authentic"),
                "{error}"
            );
        }
        archive.put(name, &intact).unwrap();
    }
    verify().unwrap();
}

#[test]
fn where_there_is_a_key_a_plain_chain_is_restored_only_when_it_is_named() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let member = alone(&folder, |options| options);
    let plain = propose(&member.group, "a").and_then(|_| back_up(&member.group, &archive)).unwrap();
    let key = generate_backup_key().unwrap();
    let keys = BackupKey::parse_list(&key).unwrap();
    let newest = Archive::new(&*archive).with_keys(&keys).newest(1, None);
    let by_index = texts_at(&archive, &format!("1@{}", plain.index), &key);
    for error in [newest.unwrap_err(), by_index.unwrap_err()] {
        assert!(error.message.contains("is not encrypted"), "{error}");
    }
    assert_eq!(texts_at(&archive, &plain.name, &key).unwrap(), ["a"]);
}
