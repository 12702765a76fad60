//! Tests of on-disk state machines, which keep their own state: where they resume after a restart,
//! how their log is compacted, and how their state is sent to a peer.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex};

use crate::support::file_machine::{FileMachine, Seen, records};
use crate::support::proxy::Proxy;
use crate::support::{
    Behaviour, Folder, Messages, TIMEOUT, change, eventually, form_alone, freeze, group_options,
    hear, keeping_nothing, large, listen, members_of, node_options, propose, propose_many, read,
    reopen, status, take_snapshot,
};
use libraft::internals::os::file::write_all_at;
use libraft::{Change, Code, Group, GroupEvent, GroupOptions, Node, NodeOptions, Role};

struct OnDisk {
    node: Node,
    group: Group,
    seen: Arc<Mutex<Seen>>,
    path: PathBuf,
}

impl OnDisk {
    fn start(folder: &Folder, node: Node, options: GroupOptions) -> OnDisk {
        let path = state_file(folder, node.status().unwrap().node_id);
        let (machine, seen) = FileMachine::open(&path);
        let group = node.start_group(options, machine).unwrap();
        OnDisk { node, group, seen, path }
    }

    fn reopen(folder: &Folder, node_id: u64) -> OnDisk {
        let node = Node::open(node_options(folder, node_id)).unwrap();
        OnDisk::start(folder, node, keeping_nothing(group_options(&[])))
    }

    fn ready(self) -> OnDisk {
        self.group.wait_ready(TIMEOUT).wait().unwrap();
        self
    }

    fn applied(&self) -> Vec<u64> {
        self.seen.lock().unwrap().applied.clone()
    }

    fn streams(&self) -> usize {
        self.seen.lock().unwrap().streams
    }

    fn restores(&self) -> usize {
        self.seen.lock().unwrap().restores
    }

    fn texts(&self) -> Vec<String> {
        records(&self.path).into_iter().map(|(_, text)| text).collect()
    }
}

fn state_file(folder: &Folder, node_id: u64) -> PathBuf {
    folder.node(node_id).with_extension("state")
}

fn cluster(folder: &Folder, count: u64) -> Vec<OnDisk> {
    let nodes: Vec<Node> =
        (1..=count).map(|node_id| Node::open(node_options(folder, node_id)).unwrap()).collect();
    let options = keeping_nothing(group_options(&members_of(&nodes)));
    let members: Vec<OnDisk> =
        nodes.into_iter().map(|node| OnDisk::start(folder, node, options.clone())).collect();
    members.into_iter().map(OnDisk::ready).collect()
}

/// A group of one that accepts more members.
fn to_grow(folder: &Folder) -> OnDisk {
    let node = Node::open(node_options(folder, 1)).unwrap();
    let options = form_alone(&node, keeping_nothing(group_options(&[])));
    OnDisk::start(folder, node, options).ready()
}

/// Truncates a state machine's file to the synced length, as a power failure may do.
fn lose_what_was_not_synced(member: &OnDisk) {
    let bytes = member.seen.lock().unwrap().synced_bytes;
    std::fs::OpenOptions::new().write(true).open(&member.path).unwrap().set_len(bytes).unwrap();
}

fn indexes_ascend(path: &Path) {
    let indexes: Vec<u64> = records(path).into_iter().map(|(index, _)| index).collect();
    assert!(indexes.windows(2).all(|pair| pair[0] < pair[1]), "{indexes:?}");
}

#[test]
fn a_machine_resumes_at_its_own_index_and_nothing_is_applied_twice() {
    let folder = Folder::new();
    let member = cluster(&folder, 1).pop().unwrap();
    propose_many(&member.group, "entry", 10);
    let applied = status(&member.group).applied_index;
    member.node.close().wait().unwrap();
    for round in 0..3 {
        let again = OnDisk::reopen(&folder, 1).ready();
        assert!(again.seen.lock().unwrap().opened_at >= applied + round);
        assert_eq!(again.applied(), [0; 0], "all of it was in the file");
        propose(&again.group, &format!("round {round}")).unwrap();
        assert_eq!(again.texts().len(), 11 + round as usize);
        indexes_ascend(&again.path);
        again.node.close().wait().unwrap();
    }
}

#[test]
fn what_a_power_cut_took_from_the_machine_is_applied_again_from_the_log() {
    let folder = Folder::new();
    let member = cluster(&folder, 1).pop().unwrap();
    propose_many(&member.group, "synced", 5);
    // For an on-disk state machine a snapshot is a sync and a small manifest. After it the log
    // may be compacted.
    let snapshot = take_snapshot(&member.group).unwrap();
    eventually("compaction", || (status(&member.group).first_index == snapshot + 1).then_some(()));
    propose_many(&member.group, "not synced", 5);
    let texts = member.texts();
    member.node.close().wait().unwrap();
    lose_what_was_not_synced(&member);
    assert_eq!(records(&member.path).len(), 5);

    let again = OnDisk::reopen(&folder, 1).ready();
    assert_eq!(again.applied().len(), 5);
    assert_eq!(again.texts(), texts);
    assert_eq!((again.restores(), again.seen.lock().unwrap().streams), (0, 0));
}

#[test]
fn snapshots_hold_no_state_and_let_the_log_be_compacted_by_themselves() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let options = GroupOptions { snapshot_entries: 10, ..keeping_nothing(group_options(&members)) };
    let member = OnDisk::start(&folder, node, options).ready();
    propose_many(&member.group, &"x".repeat(10 << 10), 60);
    eventually("compaction", || (status(&member.group).first_index > 50).then_some(()));
    assert!(bytes_below(&folder.node(1).join("snapshots")) < 20 << 10);
    assert_eq!(member.seen.lock().unwrap().streams, 0);
    member.node.close().wait().unwrap();
    let again = OnDisk::reopen(&folder, 1).ready();
    assert_eq!(again.texts().len(), 60);
    assert_eq!(again.applied(), [0; 0]);
}

fn bytes_below(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    let bytes = |entry: std::fs::DirEntry| {
        if entry.file_type().unwrap().is_dir() {
            bytes_below(&entry.path())
        } else {
            entry.metadata().unwrap().len()
        }
    };
    entries.map(bytes).sum()
}

#[test]
fn a_group_whose_last_entries_were_the_librarys_own_starts_again_when_they_are_compacted() {
    let folder = Folder::new();
    let member = cluster(&folder, 1).pop().unwrap();
    propose(&member.group, "the last one that the machine sees").unwrap();
    // A membership change is two entries, which are never passed to the state machine.
    let address = folder.address(1);
    change(&member.group, vec![Change::set_address(1, address)]).unwrap();
    read(&member.group).unwrap();
    let snapshot = take_snapshot(&member.group).unwrap();
    eventually("compaction", || (status(&member.group).first_index == snapshot + 1).then_some(()));
    member.node.close().wait().unwrap();
    for _ in 0..2 {
        let again = OnDisk::reopen(&folder, 1).ready();
        assert!(again.seen.lock().unwrap().opened_at < snapshot);
        assert!(status(&again.group).failure.is_none());
        assert_eq!(again.texts().len(), 1);
        again.node.close().wait().unwrap();
    }
    // New entries are applied as usual.
    let last = OnDisk::reopen(&folder, 1).ready();
    propose(&last.group, "and another").unwrap();
    assert_eq!(last.texts().len(), 2);
}

#[test]
fn a_machine_in_memory_never_starts_from_a_snapshot_that_holds_no_state() {
    let folder = Folder::new();
    let member = cluster(&folder, 1).pop().unwrap();
    propose_many(&member.group, "on disk", 3);
    let snapshot = take_snapshot(&member.group).unwrap();
    eventually("compaction", || (status(&member.group).first_index == snapshot + 1).then_some(()));
    propose(&member.group, "behind it").unwrap();
    member.node.close().wait().unwrap();
    let again = reopen(&folder, 1, keeping_nothing(group_options(&[])), Behaviour::default());
    let failure = eventually("the complaint", || status(&again.group).warning);
    assert_eq!(failure.code, Code::RestoreFailed);
    assert!(failure.message.contains("state ends before the log begins"), "{failure}");
    assert_eq!((again.probe.texts().len(), again.probe.restores()), (0, 0));
    again.node.close().wait().unwrap();
    // With an on-disk state machine, as before, nothing is missing.
    let back = OnDisk::reopen(&folder, 1).ready();
    assert_eq!(back.texts().len(), 4);
}

#[test]
fn a_joiner_is_streamed_the_state_of_now_and_starts_from_it_the_next_time() {
    let folder = Folder::new();
    let members = [to_grow(&folder)];
    propose_many(&members[0].group, "before the snapshot", 10);
    take_snapshot(&members[0].group).unwrap();
    propose_many(&members[0].group, "after the snapshot", 10);
    let joiner = OnDisk::reopen(&folder, 2);
    let address = folder.address(2);
    change(&members[0].group, vec![Change::add_voter(2, address)]).unwrap();
    let joiner = joiner.ready();
    assert_eq!(joiner.texts(), members[0].texts());
    assert_eq!(joiner.restores(), 1);
    assert!(members[0].seen.lock().unwrap().streams >= 1);
    joiner.node.close().wait().unwrap();
    // The last entries before its state added it to the group. They are never passed to the state
    // machine, so its index is lower.
    let joiner = OnDisk::reopen(&folder, 2).ready();
    assert_eq!((joiner.restores(), joiner.applied()), (0, vec![]));
    assert_eq!(joiner.texts(), members[0].texts());
    propose(&joiner.group, "from the joiner").unwrap();
    read(&members[0].group).unwrap();
    assert_eq!(joiner.texts(), members[0].texts());
    indexes_ascend(&joiner.path);
}

#[test]
fn a_follower_that_was_away_is_streamed_the_state_of_the_leader() {
    let folder = Folder::new();
    let mut members = cluster(&folder, 3);
    propose(&members[0].group, "seen by all").unwrap();
    members.pop().unwrap().node.close().wait().unwrap();
    eventually("a leader of two", || propose(&members[0].group, "missed").ok());
    propose_many(&members[1].group, "missed too", 10);
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
    }
    let back = OnDisk::reopen(&folder, 3).ready();
    assert_eq!(back.texts(), members[0].texts());
    assert_eq!(back.restores(), 1);
    back.node.close().wait().unwrap();
    let again = OnDisk::reopen(&folder, 3).ready();
    assert_eq!(again.restores(), 0);
    assert_eq!(again.texts(), members[0].texts());
}

#[test]
fn a_machine_beyond_the_log_is_refused() {
    let folder = Folder::new();
    let member = cluster(&folder, 1).pop().unwrap();
    propose(&member.group, "entry").unwrap();
    member.node.close().wait().unwrap();
    // The data directory is lost, but the state machine's file is still there.
    std::fs::remove_dir_all(folder.node(1)).unwrap();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let options = group_options(&members_of(std::slice::from_ref(&node)));
    let again = OnDisk::start(&folder, node, options);
    let error = again.group.wait_ready(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code, Code::MachineAhead);
    assert_eq!(status(&again.group).failure.map(|error| error.code), Some(Code::MachineAhead));
    assert_eq!(propose(&again.group, "refused").unwrap_err().code, Code::MachineAhead);
}

#[test]
fn a_machine_whose_file_is_gone_fetches_the_state_and_does_not_campaign_before() {
    fetches_the_state_after(|path, _| std::fs::remove_file(path).unwrap());
}

#[test]
fn a_machine_whose_file_is_an_older_copy_fetches_the_state_even_without_writes() {
    fetches_the_state_after(|path, older| std::fs::write(path, older).unwrap());
}

/// `lose` receives the path of a member's state file, and its earlier contents.
fn fetches_the_state_after(lose: impl FnOnce(&Path, &[u8])) {
    let folder = Folder::new();
    folder.expect_elections();
    let mut members = cluster(&folder, 3);
    propose_many(&members[0].group, "entry", 5);
    read(&members[2].group).unwrap();
    take_snapshot(&members[2].group).unwrap();
    let older = std::fs::read(&members[2].path).unwrap();
    assert!(!older.is_empty());
    propose_many(&members[0].group, "entry", 5);
    for member in &members {
        read(&member.group).unwrap();
        take_snapshot(&member.group).unwrap();
    }
    let lost = members.pop().unwrap();
    lost.node.close().wait().unwrap();
    lose(&lost.path, &older);
    // Without the other members it reports what is missing, and waits.
    for member in members.iter() {
        member.node.close().wait().unwrap();
    }
    let lost = OnDisk::reopen(&folder, 3);
    let failure = eventually("the complaint", || status(&lost.group).warning);
    assert_eq!(failure.code, Code::RestoreFailed);
    assert_eq!(status(&lost.group).role, Role::Follower);
    let members = [1, 2].map(|node_id| OnDisk::reopen(&folder, node_id));
    let lost = lost.ready();
    assert!(status(&lost.group).warning.is_none(), "the complaint is over");
    assert_eq!(lost.texts(), members[0].texts());
    assert_eq!(lost.restores(), 1);
    propose(&lost.group, "back").unwrap();
    lost.node.close().wait().unwrap();
    let again = OnDisk::reopen(&folder, 3).ready();
    assert_eq!((again.restores(), again.texts().len()), (0, 11));
}

#[test]
fn a_member_that_was_away_reuses_its_old_state_and_is_sent_what_differs() {
    let folder = Folder::new();
    // Two transfers to one member are an election timeout apart.
    folder.expect_elections();
    let leader = to_grow(&folder);
    for seed in 0..20 {
        propose(&leader.group, &large(seed)).unwrap();
    }
    let joiner = OnDisk::reopen(&folder, 2);
    change(&leader.group, vec![Change::add_learner(2, folder.address(2))]).unwrap();
    let joiner = joiner.ready();
    // The leader retains the log until the new member has caught up.
    eventually("the leader forgets the log", || {
        let index = propose(&leader.group, "seen by both").unwrap().index;
        take_snapshot(&leader.group).unwrap();
        (status(&leader.group).first_index > index).then_some(())
    });
    // It also retains the log for a member whose last report says that it restores its state.
    eventually("a report after the restore", || {
        let members = leader.group.members().unwrap();
        members.iter().all(|member| member.problem.is_empty()).then_some(())
    });
    joiner.node.close().wait().unwrap();
    propose(&leader.group, "missed").unwrap();
    take_snapshot(&leader.group).unwrap();

    // A connection that carries more than 4 MiB is cut, and the state is 20 MiB.
    let proxy = Proxy::start(&folder.address(102), &folder.address(2), usize::MAX, 4 << 20);
    let options =
        NodeOptions { advertised_address: proxy.address.clone(), ..node_options(&folder, 2) };
    let node = Node::open(options).unwrap();
    let options = keeping_nothing(group_options(&[]));
    let options = GroupOptions { snapshot_reuse_state: true, ..options };
    let back = OnDisk::start(&folder, node, options).ready();
    assert_eq!(back.restores(), 1);
    assert!(back.texts() == leader.texts(), "the state differs");
    assert_eq!(proxy.cuts(), 0);
    eventually("the copies of the state are deleted", || {
        (back.node.status().unwrap().snapshot_bytes == 0).then_some(())
    });
}

fn compact(members: &[OnDisk]) {
    for member in members {
        read(&member.group).unwrap();
        let snapshot = take_snapshot(&member.group).unwrap();
        eventually("compaction", || (status(&member.group).first_index > snapshot).then_some(()));
    }
}

/// Two members whose logs no longer have what the third one, which is closed, has missed.
fn with_one_left_behind(folder: &Folder) -> Vec<OnDisk> {
    let mut members = cluster(folder, 3);
    propose(&members[2].group, "seen by all").unwrap();
    members.pop().unwrap().node.close().wait().unwrap();
    propose_many(&members[0].group, "missed", 5);
    compact(&members);
    members
}

#[test]
fn a_member_that_restores_is_sent_no_state_until_it_can_use_one() {
    let folder = Folder::new();
    folder.expect_elections();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    // The leader retains four times as much for a member that restores.
    let options =
        GroupOptions { snapshot_log_bytes: 64 << 10, ..keeping_nothing(group_options(&[])) };
    let options = form_alone(&node, options);
    let leader = OnDisk::start(&folder, node, options).ready();
    let (machine, seen) = FileMachine::open(&state_file(&folder, 2));
    let gate = seen.lock().unwrap().restore_gate.clone();
    let held = gate.lock().unwrap();
    let node = Node::open(node_options(&folder, 2)).unwrap();
    let behind = node.start_group(keeping_nothing(group_options(&[])), machine).unwrap();
    change(&leader.group, vec![Change::add_learner(2, folder.address(2))]).unwrap();
    eventually("the snapshot", || (status(&behind).last_index > 1).then_some(()));
    let frozen = freeze(&node);
    let is_cut_off = || leader.node.status().unwrap().connected_peers == 0;
    eventually("the loss of the connection", || is_cut_off().then_some(()));
    let missed = propose(&leader.group, &large(1)).unwrap().index;
    eventually("the leader to forget the log", || {
        propose(&leader.group, &"x".repeat(100_000)).unwrap();
        take_snapshot(&leader.group).unwrap();
        (status(&leader.group).first_index > missed + 1).then_some(())
    });
    drop(frozen);
    await_stream(&leader, leader.streams() + 3);
    assert_eq!(leader.seen.lock().unwrap().saves, [true]);
    drop(held);
    let last_index = status(&leader.group).last_index;
    eventually("the state", || (status(&behind).applied_index >= last_index).then_some(()));
    assert_eq!(leader.seen.lock().unwrap().saves, [true, true]);
}

#[test]
fn a_transfer_outlasts_a_silent_save_unless_that_counts_as_hung() {
    let folders = [Folder::new(), Folder::new()];
    let [patient, hung] = [(0, 3_600_000), (1, 1_000)].map(|(at, timeout_ms)| {
        let folder = &folders[at];
        let options = keeping_nothing(group_options(&[]));
        let options = GroupOptions { snapshot_transfer_timeout_ms: timeout_ms, ..options };
        let node = Node::open(node_options(folder, 1)).unwrap();
        let options = form_alone(&node, options);
        (OnDisk::start(folder, node, options).ready(), OnDisk::reopen(folder, 2))
    });
    let gates = [&patient, &hung].map(|it| it.0.seen.lock().unwrap().save_gate.clone());
    let held = gates.each_ref().map(|gate| gate.lock().unwrap());
    let events = listen(&hung.1.group);
    for ((leader, joiner), folder) in [&patient, &hung].into_iter().zip(&folders) {
        change(&leader.group, vec![Change::add_learner(2, folder.address(2))]).unwrap();
        let problems = || joiner.node.health().unwrap().messages().concat();
        eventually("the transfer", || problems().contains("receives a snapshot").then_some(()));
    }
    // By then the other transfer has carried nothing but pings for even longer.
    hear(&events, |it| matches!(it, GroupEvent::SnapshotInterrupted { .. }).then_some(()));
    drop(held);
    for ((leader, joiner), streams) in [(patient, 1), (hung, 2)] {
        let _joiner = joiner.ready();
        assert_eq!(leader.streams(), streams);
    }
}

#[test]
fn the_old_state_is_saved_once_although_the_leader_changes_meanwhile() {
    let folder = Folder::new();
    let mut members = with_one_left_behind(&folder);
    members.sort_by_key(|member| status(&member.group).role != Role::Leader);
    let (machine, seen) = FileMachine::open(&state_file(&folder, 3));
    let gate = seen.lock().unwrap().save_gate.clone();
    let held = gate.lock().unwrap();
    let options =
        GroupOptions { snapshot_reuse_state: true, ..keeping_nothing(group_options(&[])) };
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let behind = node.start_group(options, machine).unwrap();
    eventually("the save", || (seen.lock().unwrap().streams == 1).then_some(()));
    let next = members[1].node.status().unwrap().node_id;
    eventually("a leadership transfer", || members[0].group.transfer_leadership(next).wait().ok());
    let sendings = |at: usize| members[at].node.status().unwrap().sending_snapshots;
    eventually("one transfer", || ((sendings(0), sendings(1)) == (0, 1)).then_some(()));
    let problems = || node.health().unwrap().messages().concat();
    eventually("the cause", || problems().contains("has saved its old state").then_some(()));
    drop(held);
    behind.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!((records(&state_file(&folder, 3)).len(), seen.lock().unwrap().streams), (6, 1));
}

#[test]
fn the_save_of_the_old_state_ends_with_the_removal_of_its_member() {
    let folder = Folder::new();
    let members = with_one_left_behind(&folder);
    // A member that gets no entries learns of its removal when it campaigns.
    folder.expect_elections();
    let (machine, seen) = FileMachine::open(&state_file(&folder, 3));
    let gate = seen.lock().unwrap().save_gate.clone();
    let held = gate.lock().unwrap();
    let options =
        GroupOptions { snapshot_reuse_state: true, ..keeping_nothing(group_options(&[])) };
    let node = Node::open(node_options(&folder, 3)).unwrap();
    let behind = node.start_group(options, machine).unwrap();
    eventually("the save", || (seen.lock().unwrap().streams == 1).then_some(()));
    let remove = |member: &OnDisk| change(&member.group, vec![Change::remove(3)]).ok();
    eventually("the removal", || members.iter().find_map(remove));
    assert_eq!(eventually("its notice", || status(&behind).failure).code, Code::Removed);
    drop(held);
    assert!(!eventually("the end of the save", || seen.lock().unwrap().saves.pop()));
}

/// Two members, the leader first. The third one is closed, and has lost its state of this size.
fn with_a_lost_state(folder: &Folder, state_mib: u64) -> Vec<OnDisk> {
    folder.expect_elections();
    let mut members = cluster(folder, 3);
    for seed in 0..state_mib {
        propose(&members[0].group, &large(seed)).unwrap();
    }
    compact(&members);
    let lost = members.pop().unwrap();
    lost.node.close().wait().unwrap();
    std::fs::remove_file(&lost.path).unwrap();
    hand_over(&members, 0);
    members
}

fn hand_over(members: &[OnDisk], to: usize) {
    let node_id = members[to].node.status().unwrap().node_id;
    eventually("a leadership transfer", || {
        for it in members {
            let _ = it.group.transfer_leadership(node_id).wait();
        }
        (status(&members[to].group).role == Role::Leader).then_some(())
    });
}

#[test]
fn a_lost_state_is_resumed_from_the_next_leader_if_its_sender_freezes() {
    let folder = Folder::new();
    let members = with_a_lost_state(&folder, 48);
    // As under writes, the next leader's state differs a little in every block.
    let file = File::options().write(true).open(&members[1].path).unwrap();
    let mut offset = 0;
    for text in members[1].texts() {
        offset += 12 + text.len() as u64;
        write_all_at(&file, b"!", offset - 1).unwrap();
    }
    let proxy = Proxy::holding(&folder.address(3), &folder.address(103), 40 << 20);
    let listen_address = folder.address(103);
    let advertised_address = proxy.address.clone();
    let options = NodeOptions { listen_address, advertised_address, ..node_options(&folder, 3) };
    let lost =
        OnDisk::start(&folder, Node::open(options).unwrap(), keeping_nothing(group_options(&[])));
    eventually("the transfer to stand still", || (proxy.cuts() > 0).then_some(()));
    let _frozen = freeze(&members[0].node);
    let lost = lost.ready();
    assert!(lost.texts() == members[1].texts(), "the state differs");
    // The block that was in flight has up to 16 MiB.
    assert!(proxy.bytes() < (48 + 17) << 20, "{} MiB were sent", proxy.bytes() >> 20);
}

/// Three members, the last of which has lost its state and lags too. So each new leader sends the
/// state without being asked, but very slowly. Node 1 has begun to, and then node 2.
fn with_transfers_of_two_terms(folder: &Folder) -> (Vec<OnDisk>, OnDisk, Receiver<GroupEvent>) {
    let members = with_a_lost_state(folder, 1);
    propose_many(&members[0].group, "missed", 5);
    compact(&members);
    for member in members.iter() {
        member.node.limit_snapshots(1000, 0);
    }
    let lost = OnDisk::reopen(folder, 3);
    let events = listen(&lost.group);
    await_stream(&members[0], 1);
    hand_over(&members, 1);
    await_stream(&members[1], 1);
    (members, lost, events)
}

fn await_stream(sender: &OnDisk, count: usize) {
    eventually("a transfer", || (sender.streams() >= count).then_some(()));
}

#[test]
fn the_transfer_of_a_former_leader_is_replaced_by_that_of_the_next() {
    let folder = Folder::new();
    let (members, lost, events) = with_transfers_of_two_terms(&folder);
    hear(&events, |event| {
        matches!(event, GroupEvent::SnapshotInterrupted { node_id: 1, .. }).then_some(())
    });
    members[1].node.limit_snapshots(0, 0);
    assert!(lost.ready().texts() == members[1].texts(), "the state differs");
}

#[test]
fn a_transfer_is_not_restarted_for_the_one_that_its_sender_began_in_an_earlier_term() {
    let folder = Folder::new();
    let (members, lost, _) = with_transfers_of_two_terms(&folder);
    hand_over(&members, 0);
    await_stream(&members[0], 2);
    // The only block then takes longer than the longest pause between two attempts.
    members[0].node.limit_snapshots(200_000, 0);
    assert!(lost.ready().texts() == members[0].texts(), "the state differs");
}

#[test]
fn a_leader_that_cannot_save_its_state_for_a_member_says_so_and_lets_another_one_lead() {
    let folder = Folder::new();
    folder.expect_elections();
    let members = with_one_left_behind(&folder);
    for member in members.iter() {
        member.seen.lock().unwrap().fails_to_save = true;
    }
    let behind = OnDisk::reopen(&folder, 3);
    let warning_of = |at: usize| {
        let warning = status(&members[at].group).warning?;
        (warning.code == Code::SaveFailed).then_some((at, warning))
    };
    let (leader, warning) = eventually("a warning", || (0..2).find_map(warning_of));
    assert!(warning.message.contains("a page is unreadable"), "{warning}");
    eventually("bad health", || (!members[leader].node.health().unwrap().healthy).then_some(()));
    members[1 - leader].seen.lock().unwrap().fails_to_save = false;
    eventually("the state", || (behind.texts().len() == 6).then_some(()));
}
