//! How the state machine gets its state: when it opens, from a snapshot of the leader, or from
//! another member after it has lost its own.

use super::keys::OwnState;
use super::restore::RestoreState;
use super::{IdempotencyKeys, MachineStatus, MachineTracker};
use crate::deliberate::{Bug, is_on};
use crate::log::Record;
use crate::replica::consensus::Consensus;
use crate::replica::context::Context;
use crate::replica::data::distrust::Distrust;
use crate::replica::data::effect::MachineWork;
use crate::replica::data::membership::{MemberRecord, Membership};
use crate::replica::data::snapshot::{FORMATION_INDEX, SnapshotMeta};
use crate::replica::data::stored_keys::StoredKeys;
use crate::replica::members::{Members, Roster};
use crate::replica::outbox::{Outbox, Ticket};
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{Index, RaftId, Term, Uuid};

/// What an open state machine begins with.
pub enum OpenedState {
    /// No usable state yet.
    Waiting,
    /// The restore from the snapshot at `index` is repeated.
    Restoring { index: Index },
    /// Its own state. The store may hold an untrusted one until there is a snapshot at
    /// `snapshot_wanted`.
    Resumed { snapshot_wanted: Option<Index> },
}

impl MachineTracker {
    /// Whether a snapshot's record is not durable yet.
    pub fn is_recording_snapshot(&self) -> bool {
        matches!(self.restore, RestoreState::Recording { .. })
    }

    /// Whether a snapshot is being recorded or restored.
    pub fn is_restoring(&self) -> bool {
        self.restore.snapshot().is_some()
    }

    /// Why it needs the state of another member, if it does.
    pub fn loss(&self) -> Option<&Error> {
        self.restore.loss()
    }

    pub fn restore_delay(&self) -> Option<&Error> {
        self.restore_delay.as_ref()
    }

    /// A state of another member that waits until the log is committed up to it.
    pub fn offered_snapshot(&self) -> Option<Uuid> {
        self.search.offer().map(|offer| offer.snapshot)
    }

    /// Whether a new snapshot may replace the restored one in the store. Until the record of the
    /// restore is durable, a restart could still need it.
    pub fn is_restore_durable<C>(&self, outbox: &Outbox<C>) -> bool {
        !self.is_restoring() && outbox.is_durable(self.restored_with)
    }

    /// The state machine is open, and has applied everything up to `applied`. Only the first report
    /// counts.
    ///
    /// **Errors**: `MachineAhead`.
    pub fn on_opened<C>(
        &mut self,
        cx: &mut Context<C>,
        consensus: Option<&mut Consensus>,
        members: &Members,
        applied: Index,
        keys: Option<Box<StoredKeys>>,
    ) -> Result<OpenedState> {
        self.restore_delay = None;
        let MachineStatus::Opening { index_max } = self.status else {
            return Ok(OpenedState::Waiting);
        };
        self.status.enter(MachineStatus::Open);
        // A state of a former formation is only there to be replaced.
        let is_foreign = cx.meta.awaits_successor() || cx.meta.has_foreign_state;
        let applied = if is_foreign && !cx.meta.expects_empty_machine { 0 } else { applied };
        // The log may have grown past the index of a foreign state while that was being opened.
        let is_bounded = cx.has_on_disk_machine() && !is_on(Bug::AdoptAForeignState);
        let last_index = consensus.as_ref().map_or(0, |consensus| consensus.last_index());
        check_not_ahead(cx, applied, if is_bounded { index_max } else { last_index })?;
        if std::mem::take(&mut cx.meta.expects_empty_machine) && cx.raft_id() != RaftId::NONE {
            self.gated_by = cx.sync_meta();
        }
        // A snapshot that has arrived in the meantime replaces whatever the state machine has.
        if self.is_restoring() {
            return Ok(OpenedState::Waiting);
        }
        let Some(consensus) = consensus else {
            return Ok(OpenedState::Waiting);
        };
        // Whatever it has applied was committed.
        consensus.raise_commit_index(applied);
        let RestoreState::Interrupted { snapshot, index } = self.restore else {
            let membership = members.membership();
            let indexes = (applied, index_max);
            return Ok(self.resume_from_own_state(cx, consensus, membership, indexes, keys));
        };
        let term = consensus.log().term_of(index).unwrap_or(0);
        let membership = members.membership_at(index).unwrap_or_default();
        self.queue.resume_from(index);
        let meta = SnapshotMeta { snapshot, index, term, membership };
        self.restore.enter(RestoreState::Running { snapshot: meta, loss: None });
        cx.outbox.submit(MachineWork::Restore { snapshot, index, term });
        Ok(OpenedState::Restoring { index })
    }

    /// The state has the entries up to `reported`, and the log had those up to `index_max`.
    fn resume_from_own_state<C>(
        &mut self,
        cx: &mut Context<C>,
        consensus: &mut Consensus,
        membership: &Membership,
        (reported, index_max): (Index, Index),
        stored: Option<Box<StoredKeys>>,
    ) -> OpenedState {
        let compacted = consensus.log().compacted_index();
        let commit = consensus.commit_index();
        // An on-disk state machine never sees internal entries, so it may be up to date although
        // its index is below the compacted one.
        let lacks_nothing = cx.has_on_disk_machine()
            && cx.meta.last_user_index.is_some_and(|last| reported >= last);
        let applied =
            reported.max(if lacks_nothing { compacted } else { commit.min(FORMATION_INDEX) });
        let is_only_copy = is_only_copy(cx, membership, index_max);
        let own = OwnState { reported, applied, is_only_copy };
        let has_stored_keys = stored.as_ref().is_some_and(|stored| stored.index >= compacted);
        let keys = IdempotencyKeys::resume(cx, stored, own, compacted);
        let has_keys = keys.is_some();
        let (keys, applied) = keys.unwrap_or((IdempotencyKeys::default(), applied));
        // The stored keys have got only committed entries.
        if keys.index() > reported {
            consensus.raise_commit_index(keys.index());
        }
        let skips = u64::from(applied < commit && is_on(Bug::SkipAnEntryAfterARestart));
        let repeats = u64::from(applied > compacted && is_on(Bug::ApplyTwiceAfterARestart));
        self.queue.begin(applied + skips - repeats, reported, keys);
        self.on_synced(reported);
        if applied >= compacted && has_keys {
            self.accept_last_resort(cx, membership, reported);
        }
        let distrusted = &cx.meta.distrusted;
        let is_alone = !membership.members.is_empty() && is_only_holder(cx, membership);
        let cause = match distrusted.reason(reported) {
            None if applied >= compacted && !has_keys => {
                "has no stored snapshot with its idempotency keys".to_string()
            }
            None if applied >= compacted => {
                // At its next start, a copy that has forgotten its keys may not be the only one.
                let has_forgotten =
                    !has_stored_keys && cx.meta.keyless_index.is_some_and(|it| it < compacted);
                let of_keys = has_forgotten.then_some(index_max + 1);
                let snapshot_wanted = self.on_trusted_state(cx, reported).max(of_keys);
                return OpenedState::Resumed { snapshot_wanted };
            }
            Some(reason @ Distrust::HasSkipped(_)) => reason.describe(),
            Some(reason) if applied >= compacted => reason.describe(),
            None if compacted < distrusted.end() && !cx.has_on_disk_machine() => {
                "is in no stored snapshot, or only in one with a skipped entry".to_string()
            }
            _ => "ends before the log begins".to_string(),
        };
        let reason = if is_alone {
            format!("the state machine's state {cause}; no other member has the state")
        } else {
            format!("the state machine's state {cause}; {WAITS}")
        };
        self.search_state(reason);
        OpenedState::Waiting
    }

    fn search_state(&mut self, why: String) {
        self.restore
            .enter(RestoreState::Searching { loss: Error::rejected(Code::RestoreFailed, why) });
    }

    /// The state is lost or wrong. Another member can send its own.
    ///
    /// **Errors**: `error`, if no other member can.
    pub fn lose_state<C>(
        &mut self,
        cx: &Context<C>,
        consensus: Option<&mut Consensus>,
        membership: &Membership,
        error: Error,
    ) -> Result<()> {
        self.restore_delay = None;
        if is_only_holder(cx, membership) {
            let hint = if cx.meta.distrusted.allows_last_resort() {
                ". A restart continues from a snapshot with the skipped entry only if that is \
                     intact: put back any object that was moved out of the snapshot storage"
            } else {
                ""
            };
            let message = format!("{}; no other member has the state{hint}", error.message);
            return Err(Error { message, ..error });
        }
        tracing::error!(
            group = cx.group_id(),
            "another member is asked for the state, since this node has lost it: {error}"
        );
        if let Some(consensus) = consensus {
            consensus.log_mut().drop_snapshot();
        }
        if matches!(self.restore, RestoreState::Running { .. }) {
            self.search.on_unusable(&cx.clock);
        }
        self.search_state(format!("{WAITS}: {}", error.message));
        Ok(())
    }

    pub fn on_restore_delayed(&mut self, error: &Error) {
        self.restore_delay = Some(error.prefixed("it cannot be read now"));
    }

    /// Asks another member for its state, if that is needed. Called at every tick.
    pub fn ask_for_state<C>(&mut self, cx: &mut Context<C>, roster: &Roster<'_>) {
        if matches!(self.restore, RestoreState::Searching { .. }) {
            self.search.ask(cx, roster);
        }
    }

    pub fn on_no_state<C>(&mut self, cx: &Context<C>, from: RaftId) {
        self.search.on_refused(cx.now(), from);
    }

    /// Whether the state machine needs a state, and the log continues this one.
    pub fn can_resume_from(&self, consensus: &Consensus, state: &SnapshotMeta) -> bool {
        let log = consensus.log();
        let is_in_log = log.term_of(state.index) == Some(state.term)
            || state.index < log.compacted_index() && is_on(Bug::GoOnFromAnOldState);
        is_in_log && matches!(self.restore, RestoreState::Searching { .. })
    }

    /// Keeps a state for [`MachineTracker::accept_offer`]. raft-rs does not see it.
    pub fn on_offer(&mut self, state: SnapshotMeta) {
        self.search.on_offer(state);
    }

    /// Begins to restore the offered state, once the log is committed up to it. Returns its term.
    pub fn accept_offer<C>(&mut self, cx: &mut Context<C>, consensus: &Consensus) -> Option<Term> {
        let offer = self.search.take_offer(consensus.commit_index())?;
        // While the offer waited, a snapshot of the leader may have replaced the log.
        if !self.can_resume_from(consensus, &offer) && !is_on(Bug::RestoreAnOldOffer) {
            return None;
        }
        self.search.on_answered();
        let SnapshotMeta { snapshot, index, term, .. } = offer;
        if index < cx.meta.repaired_index {
            // It may have the effect of an entry that the group skips. The member is asked again.
            return None;
        }
        let membership = Membership::from_bytes(&offer.membership).ok();
        cx.record_last_user_index(membership.and_then(|it| it.last_user_index), index);
        let ticket = cx.outbox.record_synced(Record::Restoring { snapshot, index });
        self.queue.resume_from(index);
        self.record(offer, Some(ticket));
        Some(term)
    }

    /// A snapshot replaces the log. `durable_with` is that of [`RestoreState::Recording`].
    pub fn on_log_replaced(&mut self, snapshot: SnapshotMeta, durable_with: Option<Ticket>) {
        self.queue.jump(snapshot.index);
        if !self.pass_over(snapshot.index) {
            self.record(snapshot, durable_with);
        }
    }

    fn record(&mut self, snapshot: SnapshotMeta, durable_with: Option<Ticket>) {
        let loss = self.restore.loss().cloned();
        self.restore.enter(RestoreState::Recording { snapshot, durable_with, loss });
    }

    /// Records have become durable.
    pub fn on_persisted<C>(&mut self, outbox: &mut Outbox<C>) {
        if let RestoreState::Recording { snapshot, durable_with: Some(ticket), .. } = &self.restore
            && outbox.is_durable(*ticket)
        {
            self.on_snapshot_recorded(outbox, snapshot.index);
        }
    }

    /// The record of the snapshot at `index` is durable. Restores the state machine from it.
    pub fn on_snapshot_recorded<C>(&mut self, outbox: &mut Outbox<C>, index: Index) {
        let RestoreState::Recording { snapshot: meta, loss, .. } = &self.restore else { return };
        if meta.index != index {
            return;
        }
        let SnapshotMeta { snapshot, term, .. } = *meta;
        self.restore.enter(RestoreState::Running { snapshot: meta.clone(), loss: loss.clone() });
        if self.has_failed() {
            return;
        }
        if is_on(Bug::RecordARestoreBeforeItIsDone) {
            outbox.record_synced(Record::Restored { snapshot });
        }
        outbox.submit(MachineWork::Restore { snapshot, index, term });
    }

    /// The state machine was restored from `snapshot`. Returns it, unless another has replaced it,
    /// and the index of a snapshot that is wanted as in [`OpenedState::Resumed`].
    ///
    /// **Errors**: `RestoreFailed` if that state must not be used: see
    /// [`MachineTracker::lose_state`].
    pub fn on_restored<C>(
        &mut self,
        cx: &mut Context<C>,
        snapshot: Uuid,
        keys: Option<Box<StoredKeys>>,
    ) -> Result<Option<(SnapshotMeta, Option<Index>)>> {
        let meta = match &self.restore {
            RestoreState::Running { snapshot: meta, .. } if meta.snapshot == snapshot => {
                meta.clone()
            }
            _ => return Ok(None),
        };
        self.restore_delay = None;
        let keyless_index = (cx.has_on_disk_machine() && keys.is_some()).then_some(0);
        let has_other_keys =
            std::mem::replace(&mut cx.meta.keyless_index, keyless_index) != keyless_index;
        if std::mem::take(&mut cx.meta.has_foreign_state) || has_other_keys {
            cx.record_meta();
        }
        self.restored_with = cx.outbox.record_synced(Record::Restored { snapshot });
        if cx.has_on_disk_machine() {
            // `apply` may change files that it shares with the snapshot, which a restart needs
            // until then.
            self.gated_by = self.restored_with;
        }
        if let Some(reason) = cx.meta.distrusted.reason(meta.index) {
            return Err(reason.into());
        }
        let snapshot_wanted = self.on_trusted_state(cx, meta.index);
        self.restore.enter(RestoreState::Idle);
        self.search.on_restored();
        self.on_synced(meta.index);
        let unknown = if cx.has_on_disk_machine() { meta.index } else { 0 };
        self.queue.on_restored(cx.meta.last_user_index.unwrap_or(unknown), keys, cx.now());
        cx.outbox.emit(GroupEvent::SnapshotInstalled { index: meta.index });
        Ok(Some((meta, snapshot_wanted)))
    }

    pub fn is_state_given_up(&self) -> bool {
        matches!(self.status, MachineStatus::Failed { is_given_up: true, .. })
    }

    /// From now on, the next start of a failed state machine needs the state of another member.
    pub fn give_up_state(&mut self) {
        if let MachineStatus::Failed { is_given_up, .. } = &mut self.status {
            *is_given_up = true;
        }
    }

    /// Whether the log may be compacted up to `index` without a snapshot, and that frees anything
    /// beyond the state that the next start would have. If so, that state is abandoned.
    pub fn release_log(&mut self, index: Index) -> bool {
        let restoring = match &self.restore {
            RestoreState::Recording { .. } => return false,
            RestoreState::Interrupted { index, .. } => Some(*index),
            RestoreState::Running { snapshot, .. } => Some(snapshot.index),
            RestoreState::Idle | RestoreState::Searching { .. } => None,
        };
        if !self.is_state_given_up() || index <= self.submitted().max(restoring.unwrap_or(0)) {
            return false;
        }
        if restoring.is_some() {
            let loss = self.restore.loss().cloned();
            self.restore
                .enter(loss.map_or(RestoreState::Idle, |loss| RestoreState::Searching { loss }));
        }
        true
    }
}

const WAITS: &str = "the replica waits for a snapshot of another member";

/// Whether no other member has a state to send. The survivors of a recovery get theirs from here.
fn is_only_holder<C>(cx: &Context<C>, membership: &Membership) -> bool {
    membership.full_members().all(|member| member.raft_id() == cx.raft_id() || member.awaits_vote)
}

/// Whether no other member can have a state: there is none, or the log ended at `last_index` with
/// the recovery that has made this one the source.
fn is_only_copy<C>(cx: &Context<C>, membership: &Membership, last_index: Index) -> bool {
    let is_own = |member: &MemberRecord| member.raft_id() == cx.raft_id();
    let is_recovered = membership.recovered_logs.last().is_some_and(|log| log.index >= last_index);
    membership.full_members().all(is_own) || is_recovered && membership.voters().all(is_own)
}

fn check_not_ahead<C>(cx: &Context<C>, applied: Index, last_index: Index) -> Result<()> {
    if applied <= last_index {
        return Ok(());
    }
    let group = cx.group_id();
    let message = if last_index == 0 || cx.meta.expects_empty_machine {
        format!(
            "the state machine has applied up to index {applied}, but this node had no log of \
             group {group}. If its data directory is not mounted, mount it. If the group has a \
             leader on another node, or is being restored from a backup, move the files of the \
             state machine away and start again. Do not delete them: they may be the only copy"
        )
    } else {
        format!(
            "the state machine has applied up to index {applied} and the log of group {group} ends \
             at {last_index}: they do not belong together, or the log has lost entries. {}",
            Error::REPLACE_NODE
        )
    };
    Err(Error::rejected(Code::MachineAhead, message))
}
