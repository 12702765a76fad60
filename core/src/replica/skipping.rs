//! Entries that the group skips, because no state machine can apply them.
//!
//! Every member applies the same entries, so an entry that makes `apply` fail stops the machines of all, and again after each
//! start. Their replicas go on voting. An operator can have the group commit that nobody applies the entry. That is a part of
//! the membership, so every member knows it before its machine gets the entry, also after a restart or from a snapshot.
//!
//! A member whose machine has applied the entry nevertheless, perhaps because its program is newer, has another state than the others
//! from then on. So it gets the state of a member that has skipped the entry.

use super::conf_change::ConfChange;
use super::core::Replica;
use super::membership::{Member, Membership};
use super::meta::Meta;
use super::report::Ailment;
use crate::deliberate::{is_on, Bug};
use crate::log::{Record, RecoveredGroup};
use crate::machine::MachineKind;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, RaftId, FEATURE_LEVEL_SKIPS_AND_VERSIONS};
use crate::types::message::Completion;

/// The most entries that a group skips. Each is a defect of the program, and every change of the membership names them all.
const SKIPPED_MAX: usize = 64;
/// After so many election timeouts a silent member no longer prevents a skip. It may be lost, and cannot be replaced while most
/// state machines have failed.
const AWAY_ELECTIONS: u64 = 30;

impl<C> Replica<C> {
    /// Says at which entries `apply` has failed. If there were several, the next start finds out which one it is.
    pub(super) fn name_failed_entries(&mut self, error: Error) -> Error {
        let Some((first, last)) = self.apply.current().filter(|_| error.code == Code::ApplyFailed)
        else {
            return error;
        };
        let what = match first == last {
            true => format!("entry {first} could not be applied"),
            false => format!(
                "one of the entries {first} to {last} could not be applied, and the next start finds out which one"
            ),
        };
        self.meta.failed_through = last;
        self.out.records.push(Record::Meta(self.meta.to_bytes()));
        Error { message: format!("{what}: {}", error.message), ..error }
    }

    /// The one entry at which `apply` has failed. `None` also if the state from before that entry is replaced, given up, or has the effect of a skipped entry.
    pub(super) fn failed_entry(&self) -> Option<Index> {
        self.failure.as_ref().filter(|failure| failure.code == Code::ApplyFailed)?;
        let (first, last) = self.apply.current()?;
        let restarts_at = match self.options.machine_kind {
            MachineKind::OnDisk => self.apply.applied(),
            _ => self.snapshots.last_index(),
        };
        let can_rebuild = self.snapshots.installing.is_none()
            && !self.snapshots.is_state_given_up
            && !self.may_hold_skipped(restarts_at);
        (first == last && can_rebuild).then_some(first)
    }

    /// Has the group commit that nobody applies the entry at `index`.
    pub(super) fn skip_entry(&mut self, index: Index, completion: C) {
        if self.membership.skipped.contains(&index) {
            let completed = Completion { index, ..Completion::default() };
            return self.out.completions.push((completion, Ok(completed)));
        }
        if let Err(error) = self.check_skippable(index) {
            return self.out.completions.push((completion, Err(error)));
        }
        if let Some(raft) = self.raft.as_mut() {
            // A leader without a state machine may be offering its place to another, and takes no entry meanwhile.
            raft.raft.abort_leader_transfer();
        }
        let change = ConfChange::skip(&self.membership, index);
        match self.propose_configuration(&change) {
            Some(proposed) => self.await_change(proposed, completion),
            None => {
                let message = "the leader takes no entries at the moment; try again";
                self.out.completions.push((completion, Err(Error::rejected(Code::Busy, message))));
            }
        }
    }

    fn check_skippable(&self, index: Index) -> Result<()> {
        let refuse = |message: String| Err(Error::rejected(Code::InvalidArgument, message));
        // This replica may lead although its own machine has failed.
        let Some(raft) = self.raft.as_ref().filter(|_| self.leads()) else {
            let message = "only the leader of the group can do this";
            return Err(Error::rejected(Code::NotLeader, message).with_leader(self.leader()));
        };
        self.check_no_change()?;
        let committed = raft.raft.raft_log.committed;
        if !(1..=committed).contains(&index) {
            return refuse(format!(
                "entry {index} cannot be skipped: the last committed entry is {committed}"
            ));
        }
        if self.membership.skipped.len() >= SKIPPED_MAX {
            return refuse(format!("the group skips {SKIPPED_MAX} entries already"));
        }
        // This is an emergency, so it does not wait for members that are down. One that is too old stops at the entry.
        let answering = || self.membership.members.iter().filter(|m| self.answers(m.raft_id));
        let level_of = |member: &Member| self.feature_level_of(member.raft_id);
        let too_old = 1..FEATURE_LEVEL_SKIPS_AND_VERSIONS;
        if let Some(old) = answering().find(|member| too_old.contains(&level_of(member))) {
            return refuse(format!(
                "the libraft of node {} is too old to skip an entry: upgrade it",
                old.node_id
            ));
        }
        // Such a member can build the state without the entry. Without one, all would wait for the state of another.
        let has_failed_at_it = |member: &Member| {
            let progress = raft.raft.prs().get(member.raft_id);
            self.report_of(member.raft_id).is_some_and(|report| report.failed_index == index)
                && progress.is_some_and(|p| p.matched >= raft.store().compacted_index())
        };
        if self.failed_entry() != Some(index) && !answering().any(has_failed_at_it) {
            if let Some(left) =
                answering().find(|member| self.released_index(member.raft_id) >= index)
            {
                return refuse(format!(
                    "entry {index} cannot be skipped: a majority has applied and compacted it. Start the program again on node {}, \
                     which then gets their state",
                    left.node_id
                ));
            }
            return refuse(format!(
                "no running member has failed at entry {index}: `raftctl status` names the entry. If it names several, start the \
                 program again on one node"
            ));
        }
        // They would all give up their state, and depend on the few that have failed.
        if self.is_majority_of_others(0, |raft_id| self.counts_as_applied(raft_id, index)) {
            return refuse(format!(
                "entry {index} cannot be skipped: a majority has applied it. Give the members that have failed a program that can \
                 apply it, or start each on an empty directory once `raftctl health --can-stop` passes there"
            ));
        }
        Ok(())
    }

    /// Whether this leader must assume that a member has applied an entry. A silent one counts with its last report to this leader,
    /// or else like the leader, until [`AWAY_ELECTIONS`] have passed.
    fn counts_as_applied(&self, raft_id: RaftId, index: Index) -> bool {
        let peer = self.peer_health.get(raft_id);
        let heard_at =
            peer.map_or(0, |peer| peer.heard_at).max(self.leads_since.unwrap_or(self.now));
        let away_ticks_max = AWAY_ELECTIONS * self.options.node.election_ticks;
        if raft_id != self.meta.raft_id && self.now - heard_at > away_ticks_max {
            return false;
        }
        let answered =
            peer.filter(|peer| self.leads_since.is_some() && peer.answered_at >= self.leads_since);
        let last = answered.map(|peer| peer.reported);
        let report = self.report_of(raft_id).or(last).unwrap_or_else(|| self.own_report());
        report.applied_index >= index && !report.ailment.is_some_and(Ailment::lacks_state)
    }

    /// A membership is in force since `since`. If it skips an entry that this machine has applied, the machine needs the state of
    /// another member. Called before the membership is recorded.
    pub(super) fn notice_skipped(&mut self, next: &Membership, since: Index) {
        let is_news = |index: &&Index| !self.membership.skipped.contains(index);
        let Some(index) = next.skipped.iter().filter(is_news).min().copied() else { return };
        if since <= self.meta.repaired_index {
            // It was noticed before the last start.
            return;
        }
        let may_have_applied = match self.apply.is_open {
            true => index <= self.apply.submitted(),
            // Unless it has failed at this very entry, that is known when it is open.
            false => self.failed_entry() != Some(index) && !is_on(Bug::TrustAMachineThatOpens),
        };
        let may_have_applied = may_have_applied && !is_on(Bug::KeepAStateWithASkippedEntry);
        // Any other state machine starts from the snapshot store, which may hold a snapshot of a member that has applied the entry.
        let starts_from_store = self.options.machine_kind != MachineKind::OnDisk
            && !is_on(Bug::StartFromASnapshotWithASkippedEntry);
        let meta = &mut self.meta;
        meta.repaired_index = since;
        if may_have_applied || starts_from_store {
            let is_first = meta.state_since == 0;
            meta.skipped_index = if is_first { index } else { meta.skipped_index.min(index) };
            meta.state_since = since;
        }
        self.record_before_applying();
        if may_have_applied && self.apply.is_open {
            self.state_lost(has_applied_skipped(index), true);
        }
    }

    /// Whether a state at this index may have the effect of a skipped entry. A later one does not: a machine that has applied the
    /// entry gets nothing more once the group has decided.
    pub(super) fn may_hold_skipped(&self, index: Index) -> bool {
        self.meta.may_hold_skipped(index)
    }

    /// The machine was opened or restored, with the state at `index`.
    ///
    /// **Errors**: `RestoreFailed` if it must not go on from there.
    pub(super) fn check_skipped(&mut self, index: Index) -> Result<()> {
        let since = self.meta.state_since;
        if self.may_hold_skipped(index) {
            return Err(has_applied_skipped(self.meta.skipped_index));
        }
        if index >= since || self.options.machine_kind == MachineKind::OnDisk {
            self.trust_state();
        } else {
            // The storage may still have a snapshot with the entry, which the next start would find. A new one replaces it.
            self.snapshots.wanted = self.snapshots.wanted.max(Some(since));
        }
        Ok(())
    }

    /// Neither the machine nor the snapshot that it starts from has the effect of a skipped entry.
    pub(super) fn trust_state(&mut self) {
        if self.meta.state_since != 0 {
            (self.meta.skipped_index, self.meta.state_since) = (0, 0);
            self.record_before_applying();
        }
    }

    /// Records what is known of the state machine, which gets no entry until that is durable. Otherwise the next start could not tell,
    /// for example, whether it has applied a skipped entry or has gone past it.
    pub(super) fn record_before_applying(&mut self) {
        self.out.records.push(Record::Meta(self.meta.to_bytes()));
        self.out.must_sync = true;
        self.persist.requires_sync();
        self.meta_recorded_with = self.persist.next_number();
    }
}

/// Whether a stored snapshot at `index` may have the effect of an entry that the group skips. The state machine must not start
/// from it then.
pub fn may_hold_skipped(group: &RecoveredGroup, index: Index) -> bool {
    Meta::from_bytes(&group.meta).is_ok_and(|meta| meta.may_hold_skipped(index))
}

fn has_applied_skipped(index: Index) -> Error {
    let message =
        format!("the state machine has applied entry {index}, which the group skips by now (if no member has a state without it, `raftctl recover` goes on with this one)");
    Error::rejected(Code::RestoreFailed, message)
}
