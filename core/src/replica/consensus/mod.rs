//! Elections, replication and commitment: the only part that touches the node of raft-rs.
//!
//! [`Consensus`] exists from the moment the group has formed, or has added this replica. Each
//! method that reaches into the internals of raft-rs says which behaviour it works around.

mod commit_updates;
mod elections;
mod entry_cache;
mod flow;
mod logger;
mod read_failures;
mod ready;
mod storage;
mod validation;

use bytes::Bytes;
use raft::eraftpb::{self, Entry, EntryType, Message, MessageType};
use raft::{Config, ProgressState, RawNode, ReadState, SnapshotStatus, StateRole};

use self::commit_updates::CommitUpdates;
use self::elections::ElectionReason;
pub use self::elections::Leadership;
use self::flow::FlowControl;
use self::read_failures::ReadFailures;
pub use self::ready::ImmediateOutput;
use self::ready::ReadyQueue;
pub use self::storage::{ReplicaStorage, SCAN_BYTES_MAX};
use super::context::Context;
use super::data::clock::Clock;
use super::data::conf_change::ConfChange;
use super::data::entry::{entry_bytes, entry_of};
use super::data::membership::{Membership, same_configuration};
use super::data::snapshot::SnapshotMeta;
use super::outbox::Outbox;
use crate::deliberate::{Bug, is_on};
use crate::log::HardState;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index, RaftId, Term};
use crate::types::status::Role;

/// Limit on the bytes of committed entries that raft-rs hands out at once.
const COMMITTED_BYTES_MAX: u64 = 4 << 20;
/// A member counts as caught up if it lacks at most this many committed entries, or as many as are
/// in flight.
const CAUGHT_UP_ENTRIES: u64 = 1_000;

pub struct Consensus {
    node: Box<RawNode<ReplicaStorage>>,
    group_id: GroupId,
    readies: ReadyQueue,
    flow: FlowControl,
    commit_updates: CommitUpdates,
    read_failures: ReadFailures,
    /// The state for which `election_timeout_ticks` was drawn; `None` before the first draw.
    settled: Option<Leadership>,
    election_timeout_ticks: u64,
    election_reason: ElectionReason,
}

/// Whose entries a leader appends.
#[derive(Clone, Copy)]
pub enum Proposer {
    /// No other member waits for them.
    Own,
    Other,
}

/// The state with which raft-rs starts.
pub struct InitialRaftState<'a> {
    pub hard_state: HardState,
    /// raft-rs hands out the committed entries after this one.
    pub applied: Index,
    /// The membership at `applied`.
    pub membership: &'a Membership,
}

impl Consensus {
    /// **Errors**: `Corrupted` if raft-rs refuses the log.
    pub fn start<C>(
        cx: &Context<C>,
        log: ReplicaStorage,
        start: InitialRaftState<'_>,
    ) -> Result<Consensus> {
        let flow = FlowControl::new(&cx.options);
        Ok(Consensus {
            node: new_node(cx, log, &flow, start)?,
            group_id: cx.group_id(),
            readies: ReadyQueue::default(),
            flow,
            commit_updates: CommitUpdates::default(),
            read_failures: ReadFailures::default(),
            settled: None,
            election_timeout_ticks: 0,
            election_reason: ElectionReason::Started,
        })
    }

    /// Replaces the raft-rs node with a new one on the same log, as a process restart would.
    /// raft-rs can neither change its id nor accept a snapshot that does not list it.
    ///
    /// **Errors**: `Corrupted`; this part must then be dropped.
    pub fn restart<C>(&mut self, cx: &Context<C>, start: InitialRaftState<'_>) -> Result<()> {
        assert!(self.readies.is_empty(), "the new node starts from what is on the disk");
        self.flow = FlowControl::new(&cx.options);
        self.commit_updates = CommitUpdates::default();
        self.node = new_node(cx, self.node.mut_store().take(), &self.flow, start)?;
        Ok(())
    }

    pub fn log(&self) -> &ReplicaStorage {
        self.node.store()
    }

    pub fn log_mut(&mut self) -> &mut ReplicaStorage {
        self.node.mut_store()
    }

    pub fn read_failures(&self) -> &ReadFailures {
        &self.read_failures
    }

    pub fn read_failures_mut(&mut self) -> &mut ReadFailures {
        &mut self.read_failures
    }

    pub fn term(&self) -> Term {
        self.node.raft.term
    }

    pub fn hard_state(&self) -> HardState {
        let eraftpb::HardState { term, vote, commit, .. } = self.node.raft.hard_state();
        HardState { term, vote: RaftId::new(vote), commit }
    }

    /// [`RaftId::NONE`] if no leader is known.
    pub fn leader(&self) -> RaftId {
        RaftId::new(self.node.raft.leader_id)
    }

    pub fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// Whether this replica has asked for votes in its current term.
    pub fn is_candidate(&self) -> bool {
        self.node.raft.state == StateRole::Candidate
    }

    /// Whether this replica has asked for votes or pre-votes, and has no result yet.
    pub fn is_campaigning(&self) -> bool {
        matches!(self.node.raft.state, StateRole::PreCandidate | StateRole::Candidate)
    }

    /// Whether this replica leads, or has heard from its leader within an election timeout.
    pub fn is_in_lease(&self) -> bool {
        self.node.raft.election_elapsed < self.node.raft.election_timeout()
    }

    /// Whether this replica votes in either half of the configuration.
    pub fn is_voter(&self) -> bool {
        self.node.raft.promotable()
    }

    pub fn has_single_voter(&self) -> bool {
        self.node.raft.prs().is_singleton()
    }

    /// Whether this replica votes, and is not the only one that does.
    pub fn is_one_of_several_voters(&self) -> bool {
        self.is_voter() && !self.has_single_voter()
    }

    pub fn commit_index(&self) -> Index {
        self.node.raft.raft_log.committed
    }

    /// The last entry, including those that are not in a ready yet.
    pub fn last_index(&self) -> Index {
        self.node.raft.raft_log.last_index()
    }

    /// The term of that entry.
    pub fn last_term(&self) -> Term {
        self.node.raft.raft_log.last_term()
    }

    pub fn persisted_index(&self) -> Index {
        self.node.raft.raft_log.persisted
    }

    pub fn has_committed_in_term(&self) -> bool {
        self.node.raft.commit_to_current_term()
    }

    /// Whether the log of this leader may hold a configuration entry that is not applied yet.
    pub fn has_pending_configuration(&self) -> bool {
        self.node.raft.has_pending_conf()
    }

    /// The target of the leadership transfer in progress.
    pub fn transferee(&self) -> Option<RaftId> {
        self.node.raft.lead_transferee.map(RaftId::new)
    }

    pub fn uncommitted_bytes(&self) -> u64 {
        self.node.raft.uncommitted_size() as u64
    }

    /// The last entry that a member has acknowledged; `None` if it is not in the configuration.
    pub fn matched(&self, member: RaftId) -> Option<Index> {
        self.node.raft.prs().get(member.raw()).map(|progress| progress.matched)
    }

    /// Whether this leader has compacted the next entry that a member needs.
    pub fn needs_snapshot(&self, member: RaftId) -> bool {
        let progress = self.node.raft.prs().get(member.raw());
        progress.is_some_and(|progress| progress.next_idx <= self.log().compacted_index())
    }

    /// Whether a member is known to have all but the newest entries. The state `Probe` is no sign
    /// that it lags: in an idle group, raft-rs may keep probing a member that has everything.
    pub fn has_caught_up(&self, member: RaftId) -> bool {
        let in_flight = self.last_index() - self.commit_index();
        let index_min = self.commit_index().saturating_sub(CAUGHT_UP_ENTRIES.max(in_flight));
        self.node.raft.prs().get(member.raw()).is_some_and(|progress| {
            progress.state != ProgressState::Snapshot && progress.matched >= index_min.max(1)
        })
    }

    /// Must be called after every use of this part. raft-rs draws election timeouts from its own
    /// random generator; this overrides them, so that the same events always produce the same
    /// effects.
    pub fn settle(&mut self, clock: &mut Clock) -> Leadership {
        let raft = &self.node.raft;
        let role = match raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Candidate => Role::Candidate,
            StateRole::PreCandidate => Role::PreCandidate,
            StateRole::Follower if raft.promotable() => Role::Follower,
            StateRole::Follower => Role::Learner,
        };
        let leadership = Leadership { role, term: raft.term, leader: RaftId::new(raft.leader_id) };
        let before = self.settled.replace(leadership);
        if before != Some(leadership) {
            self.election_reason.observe(self.group_id, before, leadership);
            self.election_timeout_ticks = clock.draw_election_timeout();
            self.note_awaited_entries();
        }
        self.node.raft.set_randomized_election_timeout(self.election_timeout_ticks as usize);
        leadership
    }

    pub fn tick(&mut self, may_campaign: bool) {
        if self.leads() || may_campaign {
            self.node.tick();
        } else {
            // raft-rs grants no vote until an election timeout has passed since it heard from its
            // leader, so the tick must count even if it cannot start an election.
            self.node.raft.election_elapsed += 1;
        }
        // raft-rs forgets a silent leader only when it campaigns. Any voter that may campaign has
        // done so after two election timeouts.
        let raft = &mut self.node.raft;
        if raft.state == StateRole::Follower && raft.election_elapsed >= 2 * raft.election_timeout()
        {
            raft.leader_id = raft::INVALID_ID;
        }
    }

    /// Whether everything is durable and committed, and no read or transfer is pending.
    pub fn is_idle<C>(&self, outbox: &Outbox<C>) -> bool {
        let last_index = self.last_index();
        (self.commit_index(), self.persisted_index()) == (last_index, last_index)
            && self.waits_since(outbox).is_none()
            && self.pending_reads() == 0
            && !self.withholds_commit()
            && self.transferee().is_none()
            && self.log().running_reads().is_empty()
    }

    /// Frees the memory that an idle replica does not need. `applied` is as in `finish_drain`.
    pub fn shrink(&mut self, applied: Index) {
        self.node.raft.maybe_free_inflight_buffers();
        self.node.raft.raft_log.unstable.entries.shrink_to_fit();
        self.node.raft.read_only.pending_read_index.shrink_to_fit();
        self.node.raft.read_only.read_index_queue.shrink_to_fit();
        self.readies.shrink();
        self.log_mut().shrink(applied);
    }

    /// A follower wakes, and has not heard its leader's node for this long. Unless that counts, it
    /// ignores the requests for votes of those that woke first (tikv#8216).
    pub fn count_silence(&mut self, ticks: u64) {
        let raft = &mut self.node.raft;
        raft.election_elapsed = ticks.min(2 * raft.election_timeout() as u64) as usize;
    }

    /// A leader wakes. Its next check of the quorum counts the members that are still `heard`:
    /// raft-rs may have cleared their flags just before it slept.
    pub fn resume_leading(&mut self, is_heard: impl Fn(RaftId) -> bool) {
        for (id, progress) in self.node.raft.mut_prs().iter_mut() {
            progress.recent_active = is_heard(RaftId::new(*id));
        }
        self.ping();
    }

    /// Steps a message that has passed [`Consensus::validate`].
    pub fn step(&mut self, message: Message) {
        let is_offer =
            message.get_msg_type() == MessageType::MsgTimeoutNow && self.leader() != RaftId::NONE;
        if let Err(error) = self.node.step(message) {
            tracing::debug!(group = self.group_id, "raft rejected a message: {error}");
        }
        if is_offer && self.node.raft.state != StateRole::Follower {
            self.election_reason = ElectionReason::Transferred;
        }
    }

    /// Offers a snapshot that is complete in the store. raft-rs decides whether it replaces the
    /// log.
    pub fn offer_snapshot(&mut self, from: RaftId, term: Term, snapshot: &SnapshotMeta) {
        let Some(snapshot) = snapshot.to_raft() else { return };
        let mut message =
            Message { from: from.raw(), to: self.node.raft.id, term, ..Message::default() };
        message.set_msg_type(MessageType::MsgSnapshot);
        message.set_snapshot(snapshot);
        let leader = if term > self.term() { RaftId::NONE } else { self.leader() };
        self.step(message);
        // raft-rs takes any sender for the leader. One that is sends a heartbeat soon.
        self.node.raft.leader_id = leader.raw();
    }

    /// Asks for votes without waiting for an election timeout, if this replica is a follower.
    pub fn campaign(&mut self) {
        if self.is_voter()
            && self.node.raft.state == StateRole::Follower
            && let Err(error) = self.node.campaign()
        {
            tracing::debug!(group = self.group_id, "raft does not campaign: {error}");
        }
    }

    /// The leader's process is gone. raft-rs ignores requests for votes while it knows a leader
    /// that it has heard recently.
    pub fn forget_leader(&mut self) {
        if !self.leads() {
            self.node.raft.leader_id = raft::INVALID_ID;
            self.election_reason = ElectionReason::LeaderGone;
        }
    }

    /// Campaigns as the target of a transfer would, so that members vote although they have just
    /// heard from the old leader. raft-rs ignores this if `term` is over.
    pub fn take_over(&mut self, term: Term) {
        let mut message = Message { to: self.node.raft.id, term, ..Message::default() };
        message.set_msg_type(MessageType::MsgTimeoutNow);
        self.step(message);
    }

    /// Stops leading or campaigning. raft-rs does neither by itself when it loses its vote.
    pub fn step_down(&mut self) {
        if self.node.raft.state != StateRole::Follower {
            let term = self.term();
            self.node.raft.become_follower(term, raft::INVALID_ID);
        }
    }

    /// Sends heartbeats at once, if this replica leads.
    pub fn ping(&mut self) {
        self.node.ping();
    }

    pub fn transfer_to(&mut self, voter: RaftId) {
        // A replica that has been asked to campaign drops the messages of the old term.
        self.announce_commit();
        self.note_awaited_entries();
        self.node.transfer_leader(voter.raw());
    }

    /// Otherwise raft-rs would wait for an election timeout, and accept no proposals meanwhile.
    pub fn abort_transfer(&mut self) {
        self.node.raft.abort_leader_transfer();
    }

    pub fn report_unreachable(&mut self, member: RaftId) {
        self.node.report_unreachable(member.raw());
    }

    pub fn report_snapshot(&mut self, to: RaftId, succeeded: bool) {
        let status = if succeeded { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.node.report_snapshot(to.raw(), status);
    }

    /// Stops searching for the end of the log of a member that has none. Returns whether it is due
    /// to get a snapshot from this leader.
    pub fn note_empty_log(&mut self, member: RaftId) -> bool {
        if !self.leads() {
            return false;
        }
        let Some(progress) = self.node.raft.mut_prs().get_mut(member.raw()) else { return false };
        if progress.state != ProgressState::Probe || progress.matched != 0 {
            return false;
        }
        progress.next_idx = 1;
        true
    }

    /// Treats the stored snapshot as sent to a member whose log is empty, and returns it. raft-rs
    /// would not send a snapshot that was taken before the member was added.
    pub fn send_older_snapshot(&mut self, to: RaftId) -> Option<SnapshotMeta> {
        let snapshot = self.log().snapshot()?;
        let progress = self.node.raft.mut_prs().get_mut(to.raw());
        // A member with an empty log has rejected every append, down to the first entry.
        let empty = progress.filter(|progress| progress.matched == 0 && progress.next_idx <= 1)?;
        empty.become_snapshot(snapshot.index);
        Some(snapshot)
    }

    /// Appends normal entries to the leader's log, all or none. Returns whether it did.
    pub fn append(&mut self, data: Vec<Bytes>, proposer: Proposer) -> bool {
        let entries: Vec<Entry> = data.into_iter().map(entry_of).collect();
        self.fit_flow(&entries);
        self.propose(entries, proposer)
    }

    /// Appends a configuration entry. Returns its index and term, or `None` if raft-rs refuses it.
    pub fn propose_configuration(&mut self, change: &ConfChange) -> Option<(Index, Term)> {
        assert!(Membership::from_bytes(change.membership()).is_ok(), "all members refuse it");
        // raft-rs would silently append an empty entry instead of a second configuration.
        if self.has_pending_configuration() {
            return None;
        }
        let entry =
            Entry { entry_type: EntryType::EntryConfChangeV2, ..entry_of(change.to_bytes()) };
        self.propose(vec![entry], Proposer::Other).then(|| (self.last_index(), self.term()))
    }

    fn propose(&mut self, entries: Vec<Entry>, proposer: Proposer) -> bool {
        let mut message = Message { from: self.node.raft.id, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries(entries.into());
        let is_appended = self.node.step(message).is_ok();
        match proposer {
            _ if !is_appended => {}
            Proposer::Own => self.note_own_entries(),
            Proposer::Other => self.note_awaited_entries(),
        }
        is_appended
    }

    /// Applies the committed configuration entry at `index`, which must lead to `next`.
    pub fn apply_configuration(
        &mut self,
        index: Index,
        change: &ConfChange,
        next: &Membership,
    ) -> Result<()> {
        let applied = self.node.apply_conf_change(&change.to_raft());
        if applied.is_ok_and(|applied| same_configuration(&applied, &next.conf_state())) {
            return Ok(());
        }
        let message = format!(
            "the configuration entry at index {index} does not fit the configuration before it"
        );
        Err(Error::rejected(Code::Internal, message))
    }

    /// Tells raft-rs that the entries up to `index` are applied. The state machine may apply them
    /// much later.
    pub fn advance_applied(&mut self, index: Index) {
        self.node.advance_apply_to(index);
    }

    /// Raises the commit index to an entry that is known to be committed. A power cut can lose the
    /// newest commit index, since it never triggers a sync on its own.
    pub fn raise_commit_index(&mut self, index: Index) {
        self.node.raft.raft_log.commit_to(index);
    }

    /// Whether this leader can serve read indexes (Raft thesis, section 6.4).
    pub fn can_give_read_index(&self) -> bool {
        self.has_committed_in_term() || is_on(Bug::ReadBeforeACommitInTheTerm)
    }

    pub fn pending_reads(&self) -> usize {
        self.node.raft.pending_read_count()
    }

    /// Whether a read index waits for heartbeat responses with this context.
    pub fn awaits_read(&self, context: &[u8]) -> bool {
        self.node.raft.read_only.pending_read_index.contains_key(context)
    }

    /// Asks a quorum to confirm the commit index. The answer comes in
    /// [`ImmediateOutput::read_states`].
    pub fn request_read_index(&mut self, request_ctx: Vec<u8>) {
        let is_blind = !self.has_committed_in_term() && is_on(Bug::ReadBeforeACommitInTheTerm);
        if is_blind || is_on(Bug::ReadWithoutAQuorum) {
            let index = self.commit_index();
            return self.node.raft.read_states.push(ReadState { index, request_ctx });
        }
        assert!(!self.awaits_read(&request_ctx), "no read context reaches raft-rs twice");
        self.node.read_index(request_ctx);
    }

    /// Passes the entries from `low` on to raft-rs, if it has requested them.
    pub fn on_entries_read(&mut self, low: Index, entries: Vec<Entry>) {
        self.fit_flow(&entries);
        for context in self.log_mut().begin_fetched(low, entries) {
            self.node.on_entries_fetched(context);
        }
        self.log_mut().end_fetched();
    }

    /// Ends a drain: frees cached entries up to `applied`, and starts the reads that raft-rs needs.
    pub fn finish_drain<C>(&mut self, cx: &mut Context<C>, applied: Index) {
        self.fit_flow(&[]);
        self.log_mut().evict(applied, cx.shares.cache_bytes);
        for (low, high, bytes_max) in self.log_mut().take_reads() {
            cx.outbox.read(low, high, bytes_max);
        }
    }

    /// Adjusts the limit on messages in flight to the largest entry that may be sent now: a cached
    /// one, or one of `upcoming`.
    fn fit_flow(&mut self, upcoming: &[Entry]) {
        let upcoming_bytes = upcoming.iter().map(entry_bytes).max().unwrap_or(0);
        let largest_bytes = self.log().largest_cached_bytes().max(upcoming_bytes);
        let Some(messages_max) = self.flow.fit(largest_bytes) else { return };
        let members: Vec<u64> = self.node.raft.prs().iter().map(|(id, _)| *id).collect();
        for member in members {
            self.node.raft.adjust_max_inflight_msgs(member, messages_max);
        }
    }

    /// Makes the next drain panic.
    #[cfg(test)]
    pub fn corrupt(&mut self) {
        self.node.raft.raft_log.committed = self.last_index() + 100;
    }
}

fn new_node<C>(
    cx: &Context<C>,
    mut log: ReplicaStorage,
    flow: &FlowControl,
    InitialRaftState { hard_state, applied, membership }: InitialRaftState<'_>,
) -> Result<Box<RawNode<ReplicaStorage>>> {
    let mut configuration = membership.conf_state();
    if !configuration.learners.is_empty() && is_on(Bug::CountTheVotesOfLearners) {
        configuration.voters.append(&mut configuration.learners);
    }
    let HardState { term, vote, commit } = hard_state;
    let hard_state = eraftpb::HardState { term, vote: vote.raw(), commit, ..Default::default() };
    log.set_initial(hard_state, configuration);
    let config = Config {
        id: cx.raft_id().raw(),
        election_tick: cx.clock.elections(1) as usize,
        heartbeat_tick: cx.clock.heartbeat_ticks() as usize,
        applied,
        max_size_per_msg: flow.message_bytes_max(),
        max_inflight_msgs: flow.messages_max(),
        check_quorum: true,
        pre_vote: true,
        // The replica enforces its own limit. With `NO_LIMIT`, raft-rs would not count the bytes.
        max_uncommitted_size: raft::NO_LIMIT / 2,
        max_committed_size_per_ready: COMMITTED_BYTES_MAX,
        ..Config::default()
    };
    let node = RawNode::new(&config, log, &logger::logger(cx.group_id(), cx.raft_id()));
    node.map(Box::new).map_err(|error| {
        Error::rejected(Code::Corrupted, format!("raft cannot start from this log: {error}"))
    })
}
