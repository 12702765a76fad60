//! Opens the replica of a group that starts, once the records of its last run are durable. A log
//! that cannot be read at present is tried again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Instant;

use raft::eraftpb::Entry;

use super::groups::HostedGroup;
use crate::log::{EntryReader, RecoveredGroup};
use crate::machine::MachineKind;
use crate::replica::{Replica, ReplicaOptions, SnapshotMeta};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::calls::group_handle::GroupHandle;
use crate::runtime::calls::inbox::{LoopCommand, stopped};
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::{Lane, catch_panic};
use crate::snapshot::SnapshotPoint;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL, GroupId, Index};
use crate::types::shortage::retry_delay;

pub struct Openings {
    node: Arc<NodeHandle>,
    /// Greater than every sequence number that a stopped replica has used in an id since the node
    /// was opened.
    next_sequence: u64,
    /// The groups that wait for a barrier, or for the end of an earlier opening.
    waiting: BTreeSet<GroupKey>,
    /// The groups whose log could not be read.
    delayed: BTreeMap<GroupKey, Delay>,
}

struct Delay {
    problem: String,
    failures: u32,
    retry_at: Instant,
}

impl Openings {
    pub fn new(node: Arc<NodeHandle>, next_sequence: u64) -> Openings {
        Openings { node, next_sequence, waiting: BTreeSet::new(), delayed: BTreeMap::new() }
    }

    pub fn options(&self, hosted: &HostedGroup, log_bytes_max: u64, jitter: u64) -> ReplicaOptions {
        let node = &self.node;
        let mut group = hosted.handle().options.clone();
        if group.initial_members.len() == 1 {
            // No other node has a list that must agree with this one, and a listen address with
            // port 0 would be useless to nodes that join later.
            Arc::make_mut(&mut group).initial_members[0].address =
                node.advertised_address().to_string();
        }
        let newest = node.snapshots().newest(group.group_id).ok().flatten();
        let catalog = hosted.handle().charter.as_ref().and_then(|it| node.group(it.catalog));
        let is_witness = group.witness;
        let machine_kind = if is_witness { MachineKind::InMemory } else { hosted.queue().kind };
        ReplicaOptions {
            is_joiner: group.join_voters > 0 && hosted.handle().is_joining.load(Ordering::Relaxed),
            group,
            log_bytes_max,
            charter: hosted.handle().charter.clone(),
            is_catalog: node.handlers().catalog() == Some(hosted.id()),
            node: node.options_of_replicas().clone(),
            incarnation: node.identity().incarnation,
            boot_counter: node.identity().boot_counter,
            feature_level: FEATURE_LEVEL,
            catalog_feature_level: catalog.map_or(0, |it| it.status().feature_level as u32),
            machine_kind,
            evaluates_from: if is_witness { None } else { hosted.queue().evaluates_from },
            is_built_in: hosted.handle().is_private,
            stored_snapshot: newest.filter(|newest| !newest.has_only_keys()).map(|newest| {
                let SnapshotPoint { snapshot, index, term, membership, .. } = newest.point.clone();
                Box::new(SnapshotMeta { snapshot, index, term, membership })
            }),
            initial_state: None,
            first_sequence: self.next_sequence,
            unix_seconds: node.system().unix_seconds(),
            jitter,
        }
    }

    /// Opens a replica on another thread, and sends it as a command.
    pub fn in_background(
        &self,
        hosted: &HostedGroup,
        options: ReplicaOptions,
        held: RecoveredGroup,
        reader: Arc<dyn EntryReader>,
    ) {
        let key = hosted.handle().key;
        let group_id = hosted.id();
        let inbox = self.node.inbox().clone();
        let reader =
            Arc::new(ReaderUntilStopped { group: Arc::downgrade(hosted.handle()), reader });
        self.node.supervisor().run(Lane::Opening, "the opening of a replica", move |_| {
            let replica = open(options, Some(&held), reader);
            // This fails only after close, when the result is no longer needed.
            let _ = inbox.command(LoopCommand::ReplicaOpened { key, group_id, replica });
        });
    }

    pub fn wait(&mut self, key: GroupKey) {
        self.waiting.insert(key);
    }

    pub fn take_waiting(&mut self) -> BTreeSet<GroupKey> {
        std::mem::take(&mut self.waiting)
    }

    /// An opening has failed, and may succeed later.
    pub fn delay(&mut self, key: GroupKey, group_id: GroupId, error: Error) {
        let failures = self.delayed.get(&key).map_or(0, |delay| delay.failures) + 1;
        let problem = format!("group {group_id} has not started yet: {}", error.message);
        let retry_at = self.node.system().now() + retry_delay(failures);
        self.delayed.insert(key, Delay { problem, failures, retry_at });
    }

    /// The groups whose delay is over.
    pub fn due(&self, now: Instant) -> Vec<GroupKey> {
        self.delayed.iter().filter(|(_, it)| it.retry_at <= now).map(|(key, _)| *key).collect()
    }

    pub fn problems(&self) -> impl Iterator<Item = String> + '_ {
        self.delayed.values().map(|delay| delay.problem.clone())
    }

    /// The group runs, or never will.
    pub fn finish(&mut self, key: GroupKey) {
        self.waiting.remove(&key);
        self.delayed.remove(&key);
    }

    /// A later replica must not use the ids of this one again.
    pub fn retire(&mut self, replica: &Replica<Call>) {
        self.next_sequence = self.next_sequence.max(replica.next_sequence());
    }
}

/// A violated invariant fails only this replica.
pub fn open(
    options: ReplicaOptions,
    held: Option<&RecoveredGroup>,
    reader: Arc<dyn EntryReader>,
) -> Result<Box<Replica<Call>>> {
    catch_panic("opening a replica", || Replica::open(options, held, reader).map(Box::new))
}

/// Ends the opening of a group that has stopped at its next read.
struct ReaderUntilStopped {
    group: Weak<GroupHandle>,
    reader: Arc<dyn EntryReader>,
}

impl EntryReader for ReaderUntilStopped {
    fn read(&self, low: Index, high: Index, max_bytes: u64) -> Result<Vec<Entry>> {
        match self.group.upgrade().ok_or_else(stopped)?.check_in_service() {
            Err(error) if matches!(error.code, Code::Stopped | Code::Closed) => Err(error),
            // A replica that has failed in another way may still vote.
            _ => self.reader.read(low, high, max_bytes),
        }
    }
}
