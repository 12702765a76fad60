//! State machines that evaluate, and their alarms. The replica's tests and the simulator have the
//! faults.

use std::io::Read;
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};

use libraft::catalog::{CatalogGroup, GroupFactory, GroupSpec};
use libraft::machine::{
    Alarm, AppliedEntry, Batch, EntryResult, Evaluation, MachineError, MachineResult, Refusal,
    SnapshotReader, SnapshotWriter,
};
use libraft::{
    Bytes, Catalog, ClientRole, Code, Group, GroupOptions, Machine, Node, Outcome, ProposeOptions,
    StateMachine,
};

use crate::backups::{back_up, open_archive};
use crate::clients::{alone, connect, serving};
use crate::support::*;

/// Draws a token for each request. Its state is the time and the data of each entry.
#[derive(Clone, Default)]
struct Tokens {
    evaluates_from: Option<u64>,
    entries: Arc<Mutex<Vec<(u64, String)>>>,
    alarm: Alarm,
}

impl Tokens {
    fn evaluating() -> Tokens {
        Tokens { evaluates_from: Some(0), ..Tokens::default() }
    }

    fn entries(&self) -> Vec<(u64, String)> {
        self.entries.lock().unwrap().clone()
    }

    fn start(&self, node: &Node, options: GroupOptions) -> Group {
        node.start_group(options, Machine::in_memory(self.clone())).unwrap()
    }
}

impl StateMachine<EntryResult> for Tokens {
    fn evaluates_from(&self) -> Option<u64> {
        self.evaluates_from
    }

    fn alarm(&self) -> Option<Alarm> {
        Some(self.alarm.clone())
    }

    fn evaluate(&self, batch: &Batch) -> MachineResult<Evaluation> {
        let request = str::from_utf8(&batch.requests[0])?;
        assert_ne!(request, "panic", "as requested");
        if request == "full" {
            return Err(MachineError::host_fault("the disk is full"));
        }
        let token = format!("{request} {}", libraft::generate_cluster_key()?);
        Ok(Evaluation::new(vec![Ok(token.clone().into())], token))
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<EntryResult>> {
        let apply = |entry: &AppliedEntry| {
            let text = String::from_utf8_lossy(&entry.data);
            self.entries.lock().unwrap().push((entry.time_ms, text.to_string()));
            if text.starts_with("remind") {
                self.alarm.wake_at(entry.time_ms + 1_000);
            }
            if text.starts_with("refuse") { Err(Refusal::new("no")) } else { Ok(Bytes::new()) }
        };
        Ok(entries.iter().map(apply).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&postcard::to_vec(&self.entries()).unwrap())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        let mut saved = Vec::new();
        reader.read_to_end(&mut saved)?;
        *self.entries.lock().unwrap() = postcard::from_bytes(&saved).unwrap();
        Ok(())
    }
}

fn three(folder: &Folder, new: impl Fn() -> Tokens) -> Vec<(Node, Group, Tokens)> {
    let nodes = Vec::from_iter((1..=3).map(|node_id| serving(folder, node_id)));
    let options = group_options(&members_of(&nodes));
    let members = Vec::from_iter(nodes.into_iter().map(|node| {
        let tokens = new();
        let group = tokens.start(&node, options.clone());
        (node, group, tokens)
    }));
    for (_, group, _) in &members {
        group.wait_ready(TIMEOUT).wait().unwrap();
    }
    members
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64
}

fn keyed(key: &str) -> ProposeOptions {
    ProposeOptions::new().with_idempotency_key(key)
}

#[test]
fn all_members_hold_what_the_leader_has_drawn_and_a_panic_rejects_only_its_request() {
    let folder = Folder::with_key();
    let members = three(&folder, Tokens::evaluating);
    let client = connect(&folder, &folder.address(2), ClientRole::Write);
    let begun_ms = now_ms();
    let error = client.propose_with(1, "panic", keyed("key")).timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::EvaluateFailed, Outcome::Rejected));
    assert!(error.message.contains("as requested"), "{error}");
    let drawn = Vec::from_iter(members.iter().map(|it| propose(&it.1, "a").unwrap().result));
    for (_, group, tokens) in &members {
        read(group).unwrap();
        let (times, texts): (Vec<u64>, Vec<String>) = tokens.entries().into_iter().unzip();
        assert_eq!(drawn, texts);
        assert!(times.iter().all(|time_ms| (begun_ms..=now_ms()).contains(time_ms)));
    }
}

#[test]
fn a_client_stops_when_two_leaders_have_failed_with_its_request() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let members = three(&folder, Tokens::evaluating);
    // It stays with the first leader, and so only the client sees that one fail.
    let leads = eventually("a leader", || status(&members[0].1).leader).node_id;
    let client = connect(&folder, &folder.address(leads), ClientRole::Write);
    let error = client.propose_with(1, "full", keyed("key")).timeout(TIMEOUT).wait().unwrap_err();
    assert_eq!(error.code, Code::EvaluateFailed, "{error}");
    let failures = Vec::from_iter(members.iter().filter_map(|it| status(&it.1).failure));
    assert_eq!(failures.len(), 2);
    assert!(failures[0].message.contains("the disk is full"), "{failures:?}");
    eventually("a write", || client.propose(1, "a").timeout(TIMEOUT).wait().ok());
}

#[test]
fn a_member_stops_rather_than_take_a_command_for_an_effect_or_an_effect_for_a_command() {
    for (written, then, cause) in [(None, Some(0), "is a command"), (Some(0), None, "is an effect")]
    {
        let folder = Folder::new();
        let node = Node::open(node_options(&folder, 1)).unwrap();
        let tokens = |evaluates_from| Tokens { evaluates_from, ..Tokens::default() };
        let group = tokens(written).start(&node, alone(&node, 1));
        propose(&group, "a").unwrap();
        group.stop().wait().unwrap();
        let misled = tokens(then);
        let group = misled.start(&node, alone(&node, 1));
        let failure = eventually("the failure", || status(&group).failure);
        assert!(failure.message.contains(cause) && misled.entries().is_empty(), "{failure}");
    }
}

#[test]
fn a_caller_gets_no_result_for_an_effect_that_apply_has_refused() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let group = Tokens::evaluating().start(&node, alone(&node, 1));
    let error = propose(&group, "refuse").unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::ApplyFailed, Outcome::Unknown));
}

#[test]
fn a_group_sleeps_until_its_alarm_and_again_after_it() {
    for evaluates_from in [None, Some(0)] {
        let folder = Folder::new();
        let members = three(&folder, || Tokens { evaluates_from, ..Tokens::default() });
        let wait_until_asleep = || {
            for (node, ..) in &members {
                eventually("sleep", || (node.status().unwrap().sleeping_groups == 1).then_some(()));
            }
        };
        let wait_for_entries = |count| {
            let entries = || Some(members[2].2.entries()).filter(|it| it.len() == count);
            eventually("the alarm", entries)
        };
        propose(&members[1].1, "remind").unwrap();
        let entries = wait_for_entries(2);
        assert!(entries[1].0 >= entries[0].0 + 1_000, "{entries:?}");
        wait_until_asleep();

        let set_all = |time_ms| {
            for (_, group, _) in &members {
                group.wake_at(time_ms).unwrap();
            }
        };
        set_all(now_ms() + 3_600_000);
        wait_until_asleep();
        set_all(now_ms() + 200);
        wait_for_entries(3);
        wait_until_asleep();
        assert!(
            members.iter().all(|it| it.2.entries().len() == 3 && it.2.alarm.time_ms().is_none())
        );
    }
}

#[test]
fn a_restore_has_the_effects_with_their_times_and_results_and_no_alarm() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let tokens = Tokens::evaluating();
    let group = tokens.start(&node, alone(&node, 1));
    let once = |group: &Group, text| group.propose_with(text, keyed(text)).timeout(TIMEOUT).wait();
    let mut first = Vec::new();
    for text in ["in the state", "in an increment"] {
        first.push((text, once(&group, text).unwrap()));
        back_up(&group, &archive).unwrap();
    }

    let node = Node::open(node_options(&folder, 2)).unwrap();
    let restored = Tokens::evaluating();
    restored.alarm.wake_at(1);
    let group =
        restored.start(&node, GroupOptions { restore_from: Some(archive), ..alone(&node, 1) });
    for (text, completion) in first {
        assert_eq!(once(&group, text).unwrap(), completion);
    }
    assert_eq!(restored.entries(), tokens.entries());
}

#[test]
fn a_restore_does_not_repeat_a_wake_up_of_an_increment() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let tokens = Tokens::evaluating();
    let group = tokens.start(&node, alone(&node, 1));
    group.propose("in the state").timeout(TIMEOUT).wait().unwrap();
    back_up(&group, &archive).unwrap();
    group.propose("remind").timeout(TIMEOUT).wait().unwrap();
    eventually("the wake-up", || (tokens.entries().len() == 3).then_some(()));
    group.propose("last").timeout(TIMEOUT).wait().unwrap();
    back_up(&group, &archive).unwrap();

    let node = Node::open(node_options(&folder, 2)).unwrap();
    let restored = Tokens::evaluating();
    let group =
        restored.start(&node, GroupOptions { restore_from: Some(archive), ..alone(&node, 1) });
    group.read_index().timeout(TIMEOUT).wait().unwrap();
    // In this order: a second wake-up clears the alarm before it shows in the state.
    assert_eq!(restored.alarm.time_ms(), None);
    group.propose("new").timeout(TIMEOUT).wait().unwrap();
    assert_eq!(restored.entries().len(), tokens.entries().len() + 1);
}

struct TokenFactory;

impl GroupFactory for TokenFactory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        let options = GroupOptions { group_id: group.group_id, ..group_options(&[]) };
        Ok((options, Machine::in_memory(Tokens::evaluating())))
    }

    fn delete(&self, _: &CatalogGroup) -> MachineResult<()> {
        Ok(())
    }
}

#[test]
fn a_group_of_a_catalog_begins_at_the_level_of_effects() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let catalog = Catalog::start(&node, alone(&node, 1), TokenFactory).unwrap();
    catalog.create_group(GroupSpec::new(7, [1])).timeout(TIMEOUT).wait().unwrap();
    let group = eventually("the start", || node.group(7));
    // The formation and the leader's first entry precede it, and no change of the level.
    assert_eq!(propose(&group, "a").unwrap().index, 3);
}
