//! Admits entries before raft-rs sees them, since nothing can be undone afterwards. Tells the
//! replicas what the log has room for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::budget::LogBudget;
use super::disk::LogDisk;
use super::groups::Groups;
use crate::log::{Log, LogAdmission};
use crate::machine::Evaluation;
use crate::replica::{Payload, ReplicaEvent};
use crate::runtime::calls::GroupKey;
use crate::runtime::calls::completions::Call;
use crate::runtime::node::NodeHandle;
use crate::runtime::supervisor::Lane;
use crate::types::message::{Envelope, PeerMessage};

/// The log counts as full for this many election timeouts after it has last refused an entry.
const REFUSAL_ELECTIONS: u64 = 10;

pub struct SpaceAdmission {
    node: Arc<NodeHandle>,
    /// The bytes of proposals that wait in each replica to be appended, unless that is 0.
    queued: BTreeMap<GroupKey, u64>,
    /// Their sum.
    queued_bytes: u64,
    /// The size of the largest entry that the log refused and still would refuse; 0 if there is
    /// none.
    refused_bytes: u64,
    /// The ticks until that is forgotten. So large an entry may never fit, nor be proposed again.
    refused_ticks: u64,
    /// Whether the log admits a small entry, and one of `refused_bytes`, as the replicas were last
    /// told.
    admission: LogAdmission,
    of_refused: LogAdmission,
    /// The group whose replica was told to use the spare space of a full log.
    exempt: Option<GroupKey>,
    /// With one, the log counts as full while it still has room for what a leader has in flight.
    /// The change that replaces an absent member, and so frees the log, comes after that.
    witnesses: BTreeSet<GroupKey>,
    is_low: bool,
    /// As the replicas were last told.
    compact_after_bytes: u64,
    budget: LogBudget,
}

impl SpaceAdmission {
    pub fn new(node: Arc<NodeHandle>) -> SpaceAdmission {
        let admission = LogAdmission::Admitted;
        SpaceAdmission {
            node,
            queued: BTreeMap::new(),
            queued_bytes: 0,
            refused_bytes: 0,
            refused_ticks: 0,
            admission,
            of_refused: admission,
            exempt: None,
            witnesses: BTreeSet::new(),
            is_low: false,
            compact_after_bytes: 0,
            budget: LogBudget::default(),
        }
    }

    /// Returns as many proposals as the disk has room for, and refuses the rest.
    pub fn admit_proposals(
        &mut self,
        log: &Log,
        groups: &mut Groups,
        key: GroupKey,
        mut proposals: Vec<(Payload, Call)>,
    ) -> Vec<(Payload, Call)> {
        let bytes = proposals.iter().map(|(payload, _)| payload.len() as u64).sum();
        let Some(error) = self.admission_of_proposals(log, bytes).cause() else { return proposals };
        if self.exempt_group(log, groups, bytes) == Some(key) {
            return proposals;
        }
        let refused = proposals.split_off(self.fitting(log, &proposals));
        let first_bytes = refused.first().map_or(0, |(payload, _)| payload.len() as u64);
        self.note_refusal(first_bytes, LogAdmission::Full);
        let event =
            ReplicaEvent::Propose { proposals: refused, timeout_ticks: 0, expected_term: None };
        groups.refuse(key, event, error);
        proposals
    }

    /// Returns whether the disk has room for what a group has evaluated. The replica itself refuses
    /// what exceeds its limit.
    pub fn admits_effect(
        &mut self,
        log: &Log,
        groups: &Groups,
        key: GroupKey,
        evaluation: &Evaluation,
    ) -> bool {
        let bytes = evaluation.bytes();
        let is_too_large =
            groups.get(key).is_some_and(|it| bytes > it.handle().options.proposal_bytes_max);
        let is_admitted =
            is_too_large || self.admission_of_proposals(log, bytes) == LogAdmission::Admitted;
        if !is_admitted {
            self.note_refusal(bytes, LogAdmission::Full);
        }
        is_admitted
    }

    /// Returns whether the log admits the entries of a message.
    pub fn admit_message(
        &mut self,
        log: &Log,
        groups: &Groups,
        envelope: &Envelope,
    ) -> LogAdmission {
        let bytes = entry_bytes(envelope);
        let admission = match (bytes, &envelope.body) {
            (0, _) => LogAdmission::Admitted,
            (bytes, PeerMessage::Propose { .. }) => self.admission_of_proposals(log, bytes),
            // A leader's entries need not leave room for locally queued proposals, which can keep
            // waiting.
            (bytes, _) => log.admission(bytes),
        };
        let is_addressed = |key| groups.key_of(envelope.group_id) == Some(key);
        if admission == LogAdmission::Admitted
            || admission == LogAdmission::Full
                && self.exempt_group(log, groups, bytes).is_some_and(is_addressed)
        {
            return LogAdmission::Admitted;
        }
        self.note_refusal(bytes, admission);
        admission
    }

    fn note_refusal(&mut self, bytes: u64, admission: LogAdmission) {
        // A small entry that waits for a checkpoint says nothing about a large one.
        if admission == LogAdmission::Full || bytes >= self.refused_bytes {
            self.refused_ticks = REFUSAL_ELECTIONS * self.node.options().election_ticks;
        }
        self.refused_bytes = self.refused_bytes.max(bytes);
    }

    pub fn tick(&mut self, disk: &LogDisk, groups: &mut Groups) {
        self.refused_ticks = self.refused_ticks.saturating_sub(1);
        if self.refused_ticks == 0 {
            self.refused_bytes = 0;
        }
        self.update(disk, groups);
        let bytes = disk.log().compact_after_bytes();
        if std::mem::replace(&mut self.compact_after_bytes, bytes) != bytes {
            groups.step_all(|_| ReplicaEvent::LogLimit { bytes });
        }
    }

    /// Whether `bytes` more of proposals may be queued. They wait there while the log is behind.
    fn admission_of_proposals(&self, log: &Log, bytes: u64) -> LogAdmission {
        match log.admission(self.queued_bytes + bytes) {
            LogAdmission::Full => LogAdmission::Full,
            LogAdmission::Admitted | LogAdmission::Behind => LogAdmission::Admitted,
        }
    }

    /// Returns how many of the leading proposals fit on the disk.
    fn fitting(&self, log: &Log, proposals: &[(Payload, Call)]) -> usize {
        let mut bytes = 0;
        let fits = |(payload, _): &&(Payload, Call)| {
            bytes += payload.len() as u64;
            self.admission_of_proposals(log, bytes) == LogAdmission::Admitted
        };
        proposals.iter().take_while(fits).count()
    }

    /// The group that may append `bytes` although the log is full: the catalog's, without which no
    /// replica could be deleted or moved away.
    fn exempt_group(&self, log: &Log, groups: &Groups, bytes: u64) -> Option<GroupKey> {
        let key = groups.key_of(self.node.handlers().catalog()?)?;
        log.has_spare_for(self.queued.get(&key).unwrap_or(&0) + bytes).then_some(key)
    }

    /// Counts the proposals that a replica has not appended yet: they were admitted, and still need
    /// their room.
    pub fn count_queued(&mut self, key: GroupKey, bytes: u64) {
        let counted = match bytes {
            0 => self.queued.remove(&key),
            _ => self.queued.insert(key, bytes),
        };
        self.queued_bytes = self.queued_bytes - counted.unwrap_or(0) + bytes;
    }

    /// Like `update`, but cheap enough for every turn: leaders must stop appending as soon as
    /// the log is behind, and need not wait for a tick to resume.
    pub fn update_backpressure(&mut self, disk: &LogDisk, groups: &mut Groups) {
        let is_behind = |admission| admission == LogAdmission::Behind;
        if is_behind(disk.log().admission(0)) != is_behind(self.admission) {
            self.update(disk, groups);
        }
    }

    /// Tells every replica when the log stops admitting entries, and when it admits them again.
    fn update(&mut self, disk: &LogDisk, groups: &mut Groups) {
        let log = disk.log();
        if disk.failure().is_some() {
            // A node that is out of service accepts no proposals, regardless of space.
            return;
        }
        let admission = log.admission(0);
        let mut of_refused = log.admission(self.refused_bytes);
        if of_refused == LogAdmission::Admitted {
            self.refused_bytes = 0;
        }
        let in_flight_bytes = log.compact_after_bytes() / 2;
        if !self.witnesses.is_empty() && log.admission(in_flight_bytes) == LogAdmission::Full {
            of_refused = LogAdmission::Full;
        }
        let before = (self.admission, self.of_refused);
        let is_low = log.is_space_low();
        let exempt =
            is_full(admission, of_refused).then(|| self.exempt_group(log, groups, 0)).flatten();
        if (admission, of_refused) == before && (is_low, exempt) == (self.is_low, self.exempt) {
            return;
        }
        self.is_low = is_low;
        self.exempt = exempt;
        self.admission = admission;
        self.of_refused = of_refused;
        if is_full(admission, of_refused) {
            let snapshots = self.node.snapshots().clone();
            self.node
                .supervisor()
                .run(Lane::Save, "the deletion of snapshots", move |_| snapshots.free_partial());
        }
        groups.step_all(|key| self.event(key));
        // A log that is behind only slows its callers down. Health reports it if that lasts.
        let was_full = is_full(before.0, before.1);
        let is_full_now = is_full(admission, of_refused);
        if was_full && !is_full_now {
            tracing::info!("the log accepts proposals again");
        } else if is_full_now && !was_full {
            tracing::warn!("the log has no space left: proposals are refused until it has");
        }
    }

    /// The event that reports the log's admission state to a replica.
    pub fn event(&self, key: GroupKey) -> ReplicaEvent<Call> {
        let SpaceAdmission { admission, of_refused, is_low, exempt, .. } = *self;
        let [admission, of_refused] = [admission, of_refused].map(|it| match it {
            LogAdmission::Full if exempt == Some(key) => LogAdmission::Admitted,
            it => it,
        });
        ReplicaEvent::Space { admission, of_refused, is_low }
    }

    /// See [`LogBudget::tick`].
    pub fn keep_to_budget(&mut self, log: &Log, groups: &mut Groups) {
        let is_full = is_full(self.admission, self.of_refused);
        self.budget.tick(log, is_full, self.exempt, self.node.snapshots(), groups);
    }

    /// The group no longer runs.
    pub fn forget(&mut self, key: GroupKey) {
        self.budget.forget(key);
        self.witnesses.remove(&key);
    }

    pub fn add_witness(&mut self, key: GroupKey) {
        self.witnesses.insert(key);
    }

    /// The event that makes a replica refuse a forwarded proposal.
    pub fn refusal(&self, admission: LogAdmission) -> ReplicaEvent<Call> {
        ReplicaEvent::Space { admission, of_refused: admission, is_low: self.is_low }
    }
}

fn is_full(admission: LogAdmission, of_refused: LogAdmission) -> bool {
    admission == LogAdmission::Full || of_refused == LogAdmission::Full
}

/// The bytes of entries that a message may append to the log.
fn entry_bytes(envelope: &Envelope) -> u64 {
    let bytes: usize = match &envelope.body {
        PeerMessage::Raft(message) => message.entries.iter().map(|entry| entry.data.len()).sum(),
        PeerMessage::Propose { proposals, .. } => proposals.iter().map(bytes::Bytes::len).sum(),
        _ => return 0,
    };
    bytes as u64
}
