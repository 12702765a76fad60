//! A group on a node: propose entries, read, change the membership.

use std::iter::once;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::events::Events;
use crate::backup::Backup;
use crate::control::messages::ProposalRequest;
use crate::options::address::check_dialable;
use crate::replica::{ChangeRequest, ReplicaEvent};
use crate::runtime::{
    BatchCompletion, Call, Callback, GroupHandle, LoopCommand, NodeHandle, PendingQuery, Timers,
};
use crate::task::canceller::CallLimits;
use crate::task::pending::{CallTarget, Pending, WaitMode};
use crate::task::scheduler::Scheduler;
use crate::types::change::Change;
use crate::types::charter::Generation;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, Index, NodeId, Term};
use crate::types::message::Completion;
use crate::types::proposal::{EntryKey, ProposeOptions};
use crate::types::status::{GroupStatus, Member};
use crate::types::storage::Storage;

/// A group that was started on this node. All clones refer to the same group.
///
/// **Threads**: every method may be called from any thread, and none blocks. Calls that take time
/// return a [`Pending`].
///
/// **Errors**: such a call is refused at once with `Busy` if too many are pending, and with
/// `Closed`, `Stopped`, `Forked` or the group's failure if the group is out of service.
#[derive(Clone)]
pub struct Group {
    pub(super) node: Arc<NodeHandle>,
    pub(super) handle: Arc<GroupHandle>,
}

impl std::fmt::Debug for Group {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Group")
            .field("group_id", &self.handle.options.group_id)
            .finish_non_exhaustive()
    }
}

/// Whether both refer to the same start of a group.
impl PartialEq for Group {
    fn eq(&self, other: &Group) -> bool {
        Arc::ptr_eq(&self.handle, &other.handle)
    }
}

impl CallTarget<Completion> for Group {
    fn start(
        &self,
        data: Option<&[u8]>,
        _: &[usize],
        limits: CallLimits,
        callback: Callback,
    ) -> Result<()> {
        limits.set_delivery_timers(self.timers());
        if let Some(data) = data {
            return self.submit_proposal(data, limits.timeout, None, None, callback);
        }
        self.check_not_witness()?;
        self.submit_read(limits.timeout, callback)
    }
}

impl CallTarget<Vec<Result<Completion>>> for Group {
    fn start(
        &self,
        data: Option<&[u8]>,
        offsets: &[usize],
        limits: CallLimits,
        callback: Callback<Vec<Result<Completion>>>,
    ) -> Result<()> {
        limits.set_delivery_timers(self.timers());
        let data = data.unwrap_or_default();
        check_offsets(data, offsets)?;
        let entries = offsets.windows(2).map(|bounds| &data[bounds[0]..bounds[1]]);
        self.submit_batch(entries, limits.timeout, None, callback)
    }
}

impl Group {
    pub(crate) fn new(node: Arc<NodeHandle>, handle: Arc<GroupHandle>) -> Group {
        Group { node, handle }
    }

    pub(crate) fn backup_keys(&self) -> Arc<[crate::BackupKey]> {
        self.handle.backup_keys()
    }

    internal! {
        /// What counts a failure that the state machine has returned as a result. It does not keep
        /// the group.
        fn failure_counter(&self) -> impl FnOnce(Code) + Send + 'static {
            let metrics = self.handle.metrics.clone();
            move |code| metrics.count_failure(code)
        }
    }

    /// The id of the group.
    pub fn group_id(&self) -> GroupId {
        self.handle.options.group_id
    }

    /// Completes when the group has a leader and this replica has applied every entry that was
    /// committed before the call. In other words, it waits for a linearizable read to succeed.
    ///
    /// **Errors**: `Timeout`; the failure of the group, if it could not start.
    pub fn wait_ready(&self, timeout: Duration) -> Pending<'_, ()> {
        if self.is_joining() {
            let group = self.clone();
            let waiting = Pending::with_limits(move |limits| {
                let timeout = limits.timeout().unwrap_or(timeout);
                group.scheduler().spawn(limits.unless_ended(group.wait_until_joined(timeout)))
            });
            return waiting.without_effect();
        }
        self.catch_up().timeout(timeout)
    }

    /// A read that a witness makes too, since it promises no state.
    pub(super) fn catch_up(&self) -> Pending<'_, ()> {
        let read =
            Pending::timed(move |limits, callback| self.submit_read(limits.timeout, callback));
        read.completing_on(self.timers()).without_effect().map(|read| read.map(drop))
    }

    /// Whether the node asks to be added. If it was removed, that is about to pass.
    pub(super) fn is_joining(&self) -> bool {
        self.handle.is_joining.load(Ordering::Relaxed)
    }

    /// Proposes one entry. Any member may propose: a follower forwards the proposal to the leader.
    /// Completes when the entry is committed and this node's state machine has applied it.
    ///
    /// An entry that makes `apply` fail stops the group on every member, and again after each
    /// restart. So let `apply` [refuse](crate::machine::Refusal) a bad command instead.
    ///
    /// **Errors**: `EntryRefused`, `EmptyProposal`, `TooLarge`, `NoSpace`. After `Busy`, see
    /// [`Group::wait_for_room`]. A change of leadership delays the call, but is not an error. After
    /// `Timeout` and `OutcomeLost`, check the outcome: if it is unknown, the entry may have been
    /// applied.
    pub fn propose<'a>(&'a self, data: &'a (impl AsRef<[u8]> + ?Sized)) -> Pending<'a, Completion> {
        Pending::inline(self, Some(data.as_ref()), &[])
    }

    /// Like [`Group::propose`], with options.
    ///
    /// With an idempotency key, the call is also repeated if a snapshot hides its outcome, and
    /// while the group is below feature level 2. Later proposals may then overtake it. If the group
    /// knows the key, the completion is that of the first entry that had it.
    ///
    /// **Errors**: also `AlreadyApplied`; `IdempotencyConflict`; `QuotaExceeded` if the group holds
    /// `idempotency_keys_max` keys; `OutcomeLost` if a retry comes after `idempotency_window_ms`.
    pub fn propose_with<'a>(
        &'a self,
        data: &'a (impl AsRef<[u8]> + ?Sized),
        options: ProposeOptions,
    ) -> Pending<'a, Completion> {
        if options == ProposeOptions::default() {
            return self.propose(data);
        }
        let data = data.as_ref();
        Pending::timed(move |limits, callback| {
            limits.set_delivery_timers(self.timers());
            if options.has_key() {
                return self.submit_keyed(data, &options, limits, callback);
            }
            self.submit_proposal(data, limits.timeout, options.expected_term, None, callback)
        })
    }

    /// Makes one attempt of a client's proposal.
    pub(super) fn propose_for_client<'a>(
        &'a self,
        request: &'a ProposalRequest,
    ) -> Pending<'a, Completion> {
        let ProposalRequest { data, expected_term, key } = request;
        Pending::timed(move |limits, callback| {
            self.submit_proposal(data, limits.timeout, *expected_term, *key, callback)
        })
    }

    /// Proposes several entries at once. Completes when all are done, with their results in order.
    ///
    /// Either all entries are accepted, or none. After that, each entry succeeds or fails
    /// independently: when the disk becomes full, for example, the later ones fail with `NoSpace`.
    ///
    /// **Errors**: as [`Group::propose`]; `EmptyProposal` if there are no entries; `TooLarge` if
    /// the batch alone exceeds `pending_count_max` or `pending_bytes_max`.
    pub fn propose_batch<'a, E: AsRef<[u8]> + Send + 'a>(
        &'a self,
        entries: impl IntoIterator<Item = E>,
    ) -> Pending<'a, Vec<Result<Completion>>> {
        self.propose_batch_with(entries, ProposeOptions::default())
    }

    /// Like [`Group::propose_batch`], with an `expected_term`, which holds for each entry.
    ///
    /// **Errors**: also `InvalidArgument` for an idempotency key, which names one entry.
    pub fn propose_batch_with<'a, E: AsRef<[u8]> + Send + 'a>(
        &'a self,
        entries: impl IntoIterator<Item = E>,
        options: ProposeOptions,
    ) -> Pending<'a, Vec<Result<Completion>>> {
        let entries: Vec<E> = entries.into_iter().collect();
        Pending::timed(move |limits, callback| {
            if options.has_key() {
                let message = "a batch takes no idempotency key: propose its entries one by one";
                return Err(Error::rejected(Code::InvalidArgument, message));
            }
            // `as_ref` is the program's code, so it runs once and outside the lock of the inbox.
            let entries: Vec<&[u8]> = entries.iter().map(E::as_ref).collect();
            let term = options.expected_term;
            self.submit_batch(entries.iter().copied(), limits.timeout, term, callback)
        })
        .completing_on(self.timers())
    }

    /// Like [`Group::propose_batch`], for bindings: entry i is `data[offsets[i]..offsets[i + 1]]`.
    ///
    /// **Errors**: also `InvalidArgument`, if the offsets decrease or lie outside `data`.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn propose_packed<'a>(
        &'a self,
        data: &'a [u8],
        offsets: &'a [usize],
    ) -> Pending<'a, Vec<Result<Completion>>> {
        Pending::inline(self, Some(data), offsets)
    }

    /// Makes a read of the application's own state linearizable. Completes once this replica has
    /// applied every entry that was committed before the call: read the state after that. The
    /// completion has the index up to which the replica has applied the log.
    pub fn read_index(&self) -> Pending<'_, Completion> {
        Pending::inline(self, None, &[]).without_effect()
    }

    /// A read, after which `query` goes to the state machine. The query has reserved its room.
    pub(super) fn read_for(
        &self,
        query: Box<PendingQuery>,
        timeout: Duration,
    ) -> Pending<'_, Completion> {
        Pending::new(move |callback| {
            let completion = Call::Query { callback, query };
            let timeout_ticks = self.ticks(Some(timeout));
            let event = ReplicaEvent::ReadIndex { completion, timeout_ticks };
            self.command(LoopCommand::Event { key: self.handle.key, event })
        })
    }

    /// Waits before a retry. Completes when the group has formed, there is room for the proposal
    /// that was refused last with `Busy` or `NoSpace`, and at least half of the limits on pending
    /// calls is free. Only the first wait after a refusal is for that proposal. The room is the
    /// group's, so other threads may propose first.
    ///
    /// A follower does not know when a leader that refused its proposals accepts them again. So it
    /// waits longer after each refusal, up to an election timeout.
    ///
    /// **Errors**: `Timeout`; `Busy` if too many calls already wait: the limit is
    /// `pending_count_max` or 1,024, whichever is larger.
    pub fn wait_for_room(&self, timeout: Duration) -> Pending<'_, Completion> {
        let waiting = Pending::timed(move |limits, callback| {
            self.check_in_service()?;
            let wanted = self.handle.pending.reserve_waiter()?;
            let handle = self.handle.clone();
            let callback = callback.after(move || handle.pending.release_waiter());
            let completion = Call::Waiting { callback };
            let timeout_ticks = self.ticks(limits.timeout);
            let event = ReplicaEvent::WaitForRoom { completion, timeout_ticks, wanted };
            let command = LoopCommand::Event { key: self.handle.key, event };
            self.node.command(command).inspect_err(|_| self.handle.pending.release_waiter())
        });
        waiting.completing_on(self.timers()).without_effect().timeout(timeout)
    }

    /// Changes the membership. All steps take effect together, and the call completes when the new
    /// membership has taken effect. Before a node can be added, it must be running, and the group
    /// must be started on it without `initial_members`. Any member may make the call, and a change
    /// of leader only delays it.
    ///
    /// The change is made only when it is safe: the new voters must have caught up, and a majority
    /// of the future voters must respond. To add a voter with a large state, set a long timeout, or
    /// repeat the call: the node stays a learner, and keeps what it has received. A new learner is
    /// not waited for: it gets the state later. A member that is to be removed first lets its
    /// proposals finish, and rejects new ones with `Busy`.
    ///
    /// **Errors**: `InvalidArgument`, `AddressInvalid`; `InitialMembersConflict` if a node is added
    /// and the leader was started with a list of only itself; `MembershipInvalid` for a group of a
    /// [`Catalog`](crate::Catalog); `Unreachable` if a new node does not run; at the timeout,
    /// `NoLeader`, or `Timeout` with a message that says what is missing. After any error, nodes
    /// that were to become voters may be learners.
    pub fn change_membership(
        &self,
        changes: impl IntoIterator<Item = Change>,
    ) -> Pending<'_, Completion> {
        let steps = changes.into_iter().collect();
        let change = Pending::timed(move |limits, callback| {
            self.check_in_service()?;
            self.submit_change(self.change_request(steps, &limits)?, callback)
        });
        change.completing_on(self.timers()).map(|result| match result {
            Err(error) if error.code == Code::MembershipBusy => {
                Err(Error { code: Code::Timeout, ..error })
            }
            result => result,
        })
    }

    /// Like [`Group::change_membership`], but it also works if this node's state machine has
    /// failed, and goes on for as long as a new voter is catching up.
    pub(crate) fn change_for_operator(&self, steps: Vec<Change>) -> Pending<'_, Completion> {
        let change = Pending::timed(move |limits, callback| {
            let request = self.change_request(steps, &limits)?;
            self.submit_change(ChangeRequest { extends_timeout: true, ..request }, callback)
        });
        change.completing_on(self.timers())
    }

    /// The same for the catalog, whose plan holds only while this replica leads in `term`: see
    /// [`ChangeRequest`].
    pub(crate) fn change_in_term(
        &self,
        steps: Vec<Change>,
        term: Term,
        ready_index: Index,
    ) -> Pending<'_, Completion> {
        Pending::timed(move |limits, callback| {
            let request = ChangeRequest::new(steps, self.ticks(limits.timeout));
            let term = Some(term);
            let ready_index = Some(ready_index);
            self.submit_change(ChangeRequest { term, ready_index, ..request }, callback)
        })
    }

    /// Gives a learner a vote, unless the group has `voters_max` voters by then.
    pub(super) fn promote_up_to(&self, step: Change, voters_max: u64) -> Pending<'_, Completion> {
        let change = Pending::timed(move |limits, callback| {
            let request = self.change_request(vec![step], &limits)?;
            self.submit_change(ChangeRequest { voters_max: Some(voters_max), ..request }, callback)
        });
        change.completing_on(self.timers())
    }

    fn change_request(&self, steps: Vec<Change>, limits: &CallLimits) -> Result<ChangeRequest> {
        if steps.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "the membership change is empty"));
        }
        for step in &steps {
            if step.kind.has_address() {
                check_dialable(&step.address)?;
            }
        }
        let request = ChangeRequest::new(steps, self.ticks(limits.timeout));
        Ok(ChangeRequest { cancellation: limits.cancellation(), ..request })
    }

    fn submit_change(&self, request: ChangeRequest, callback: Callback) -> Result<()> {
        self.node.check_process()?;
        self.handle.reserve(1, 0)?;
        let key = self.handle.key;
        let call = Call::One { callback, bytes: 0 };
        self.command(LoopCommand::ChangeMembership { key, request, call })
    }

    /// Transfers leadership to another voter. Completes when another member leads the group. That
    /// one keeps it, whatever its `priority`, until it fails, stops or is drained.
    ///
    /// **Errors**: `NotLeader`; `Timeout` if the voter does not take over within an election
    /// timeout, or cannot lead for two. The message then says why.
    pub fn transfer_leadership(&self, to: NodeId) -> Pending<'_, Completion> {
        let transfer = Pending::timed(move |limits, callback| {
            let timeout_ticks = self.ticks(limits.timeout);
            let event =
                |completion| ReplicaEvent::TransferLeadership { to, completion, timeout_ticks };
            self.submit_event(callback, event)
        });
        transfer.completing_on(self.timers()).timeout(2 * self.node.options().election_timeout())
    }

    /// Takes a snapshot of this node's state machine. Completes when the snapshot is durable, with
    /// its index.
    ///
    /// **Errors**: `SaveFailed`; `Timeout` if there was no state to save for `proposal_timeout_ms`,
    /// or if the save or `sync` has made no progress for `snapshot_transfer_timeout_ms`. It may
    /// then still succeed.
    pub fn take_snapshot(&self) -> Pending<'_, Completion> {
        let event = |completion| ReplicaEvent::TakeSnapshot { completion };
        Pending::new(move |callback| {
            self.check_not_witness()?;
            self.submit_event(callback, event)
        })
        .completing_on(self.timers())
        .waiting_for(self.reason("the snapshot is not saved yet"))
    }

    /// Backs up the state of this replica to `archive` while the group runs, and completes when the
    /// backup is durable. Any replica will do: like a linearizable read, the backup includes every
    /// entry that was committed before the call. It writes only the entries since the last backup,
    /// unless they outweigh the state or the log no longer has them. If there are none, the call
    /// returns that backup. It begins a new chain unless the archive lists all that a restore
    /// needs. An archive may hold backups of many groups. See [`crate::backup`].
    ///
    /// **Errors**: those of [`Group::read_index`], if this replica lags or has no leader;
    /// `InvalidArgument` if the newest backup is of another cluster, of a later formation, or of an
    /// unrelated group with this id; those of [`Group::take_snapshot`] and of the archive. A failed
    /// backup does not harm the group, and the next one resumes from what the archive has.
    pub fn backup(&self, archive: Arc<dyn Storage>) -> Pending<'_, Backup> {
        self.back_up(archive, false)
    }

    /// If it `reads_back`, it succeeds only once it has read all that a restore needs.
    pub(super) fn back_up(
        &self,
        archive: Arc<dyn Storage>,
        reads_back: bool,
    ) -> Pending<'_, Backup> {
        Pending::new(move |Callback { deliver, .. }| {
            self.check_not_witness()?;
            let node = self.node.clone();
            let handle = self.handle.clone();
            let back_up = move |read: Result<_>| {
                node.backups().back_up(handle, archive, reads_back, read.map(drop), deliver)
            };
            self.submit_read(None, Callback::quick(back_up))
        })
        .completing_on(self.timers())
        .waiting_for(self.reason("the backup is not written yet"))
    }

    /// Lets a group that has not formed begin with the backup of this name, or empty if that is.
    /// Completes when it has formed. For `raftctl restore` and `raftctl start-empty`.
    #[doc(hidden)]
    pub fn begin_with(&self, backup: String) -> Pending<'_, Completion> {
        let event = |completion| ReplicaEvent::Begin { backup, completion };
        Pending::new(move |callback| self.submit_event(callback, event))
    }

    /// Proposes to skip the entry at `index` on all members, because it makes `apply` fail. Only
    /// the leader can do this, even if its own state machine has failed. For `raftctl skip`.
    #[doc(hidden)]
    pub fn skip_entry(&self, index: Index) -> Pending<'_, Completion> {
        Pending::new(move |callback| {
            self.node.check_process()?;
            self.handle.reserve(1, 0)?;
            let event =
                ReplicaEvent::SkipEntry { index, completion: Call::One { callback, bytes: 0 } };
            self.command(LoopCommand::Event { key: self.handle.key, event })
        })
    }

    /// How many effects a skip of the entry at `index` would void by now.
    pub(super) fn count_effects_after(&self, index: Index) -> Pending<'_, u64> {
        let key = self.handle.key;
        Pending::new(move |done| self.node.command(LoopCommand::CountEffects { key, index, done }))
    }

    /// Experimental: sets the state machine's alarm, as [`Alarm::wake_at`] does.
    ///
    /// [`Alarm::wake_at`]: crate::machine::Alarm::wake_at
    pub fn wake_at(&self, time_ms: impl Into<Option<u64>>) -> Result<()> {
        self.node.check_process()?;
        self.handle.alarm.wake_at(time_ms);
        Ok(())
    }

    /// The status of the group's replica on this node. Also works after the group was stopped.
    pub fn status(&self) -> Result<GroupStatus> {
        self.node.check_process()?;
        Ok(self.handle.status())
    }

    /// The members of the group, as far as this node knows them.
    pub fn members(&self) -> Result<Vec<Member>> {
        self.node.check_process()?;
        Ok(self.handle.members())
    }

    /// The group's events from now on, until it stops. Each call returns an independent iterator;
    /// [`Events::into_stream`] makes it a stream. A reader that is more than 1,024 events behind
    /// loses the oldest ones, but [`Group::status`] is always current. To track the leader, call
    /// this first and then read the status: no change is missed in between. If this member leads
    /// already, the first event is [`GroupEvent::LeaderStart`].
    pub fn events(&self) -> Result<Events> {
        self.node.check_process()?;
        Ok(Events(self.handle.events.subscriptions.subscribe()))
    }

    /// For bindings: replaces the listener for the group's events. It is called on the completion
    /// thread, in order. While it blocks, up to 1,024 events wait; later ones are lost. It is
    /// dropped when it is replaced, or after the last event of a group that has stopped.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn set_listener(&self, listener: Option<Box<dyn FnMut(GroupEvent) + Send>>) -> Result<()> {
        self.node.check_process()?;
        self.handle.events.set_listener(listener);
        let handle = self.handle.clone();
        // If that thread is ending, the group has stopped.
        let repeat = move || handle.events.repeat_leader_start();
        drop(self.node.completions().try_run(Box::new(repeat)));
        Ok(())
    }

    /// Stops the group on this node, and completes when the state machine is dropped. A leader
    /// first transfers leadership to another member, if one is ready. The writes of other processes
    /// get up to three election timeouts to finish, and then pending calls fail with `Stopped`. The
    /// data stays, so the group can be started again. Stopping a stopped group does nothing.
    ///
    /// A [`PreparedSnapshot`](crate::machine::PreparedSnapshot) that is being saved may outlive
    /// it, although its writes fail. Delete the files of a state machine only when those are
    /// dropped too.
    ///
    /// **Errors**: only `Forked`.
    pub fn stop(&self) -> Pending<'_, ()> {
        self.stop_with(LoopCommand::StopGroup { key: self.handle.key })
    }

    /// Like [`Group::stop`], for a group that needs no other leader.
    pub(crate) fn abandon(&self) -> Pending<'_, ()> {
        self.stop_with(LoopCommand::AbandonGroup { key: self.handle.key })
    }

    internal! {
        /// For bindings: runs tasks, but may have no thread for timers.
        fn scheduler(&self) -> Scheduler {
            Scheduler::of(self.node.timers().clone())
        }
    }

    internal! {
        /// Counts a write of another process until the result is dropped. A stop waits for that,
        /// for a bounded time. **Errors**: `Stopped` once a stop has begun.
        fn admit_remote_write(&self) -> Result<impl Send + 'static> {
            self.handle.remote_writes.admit()
        }
    }

    pub(super) fn handle(&self) -> &Arc<GroupHandle> {
        &self.handle
    }

    pub(super) fn timers(&self) -> &Arc<Timers> {
        self.node.timers()
    }

    internal! {
        /// The options with which it was started.
        fn options(&self) -> &crate::GroupOptions {
            &self.handle.options
        }
    }

    /// The generation with which a catalog has started the group; 0 if the program has.
    pub(crate) fn generation(&self) -> Generation {
        self.handle.generation()
    }

    /// What the replica has observed.
    pub(crate) fn problems(&self) -> Vec<crate::Problem> {
        self.handle.health().0
    }

    /// Whether the replica has learned of its removal, also before a restart, and has served no
    /// read since.
    pub(crate) fn was_removed(&self) -> bool {
        self.handle.was_removed()
    }

    fn stop_with(&self, command: LoopCommand) -> Pending<'_, ()> {
        let stopping = Pending::new(|callback| {
            self.node.check_process()?;
            self.handle.when_ended(callback.deliver);
            // A closing node refuses this command, and stops all of its groups by itself.
            let _ = self.node.command(command);
            Ok(())
        });
        let reason = "the group waits for a callback, or for another member to take the leadership";
        stopping
            .completing_on(self.timers())
            .waiting_for(|| reason.to_string())
            .blocking(WaitMode::Stop)
    }

    /// For a timeout: `what`, followed by what delays the group at that time.
    pub(crate) fn reason(&self, what: &'static str) -> impl FnOnce() -> String + Send + 'static {
        let handle = self.handle.clone();
        move || match handle.status() {
            GroupStatus { warning: Some(warning), .. } => format!("{what}: {warning}"),
            GroupStatus { leader: None, group_id, .. } => {
                format!("{what}: group {group_id} has no leader")
            }
            status if status.pending_change.is_empty() => what.to_string(),
            status => format!("{what}: {}", status.pending_change),
        }
    }

    pub(super) fn submit_proposal(
        &self,
        data: &[u8],
        timeout: Option<Duration>,
        expected_term: Option<Term>,
        idempotency_key: Option<EntryKey>,
        callback: Callback,
    ) -> Result<()> {
        self.check_proposal(data)?;
        self.check_in_service()?;
        self.handle.reserve(1, data.len())?;
        let call = Call::One { callback: self.timed(callback), bytes: data.len() };
        let key = self.handle.key;
        let ticks = self.ticks(timeout);
        let accepted = self.node.inbox().propose(
            key,
            ticks,
            expected_term,
            idempotency_key.map(|key| Box::new(self.with_digest(key, data))),
            once(data),
            once(call),
        );
        accepted.inspect_err(|_| self.handle.pending.release(1, data.len()))
    }

    fn submit_batch<'a>(
        &self,
        entries: impl ExactSizeIterator<Item = &'a [u8]> + Clone,
        timeout: Option<Duration>,
        expected_term: Option<Term>,
        callback: Callback<Vec<Result<Completion>>>,
    ) -> Result<()> {
        let count = entries.len();
        let mut bytes = 0;
        if count == 0 {
            return Err(Error::rejected(Code::EmptyProposal, "the batch has no entries"));
        }
        for entry in entries.clone() {
            self.check_proposal(entry)?;
            bytes += entry.len();
        }
        self.check_in_service()?;
        self.handle.reserve(count, bytes)?;
        let batch = BatchCompletion::new(count, bytes, self.timed(callback));
        let calls = (0..count).map(|position| Call::InBatch { batch: batch.clone(), position });
        let accepted = self.node.inbox().propose(
            self.handle.key,
            self.ticks(timeout),
            expected_term,
            None,
            entries,
            calls,
        );
        accepted.inspect_err(|_| self.handle.pending.release(count, bytes))
    }

    fn submit_read(&self, timeout: Option<Duration>, callback: Callback) -> Result<()> {
        let timeout_ticks = self.ticks(timeout);
        self.submit_event(callback, |completion| ReplicaEvent::ReadIndex {
            completion,
            timeout_ticks,
        })
    }

    fn submit_event(
        &self,
        callback: Callback,
        event: impl FnOnce(Call) -> ReplicaEvent<Call>,
    ) -> Result<()> {
        self.check_in_service()?;
        self.handle.reserve(1, 0)?;
        let event = event(Call::One { callback, bytes: 0 });
        self.command(LoopCommand::Event { key: self.handle.key, event })
    }

    /// Measures the latency of the call, if it is one of those that are sampled.
    fn timed<T: 'static>(&self, callback: Callback<T>) -> Callback<T> {
        match self.node.timer(&self.handle) {
            Some(timer) => callback.after(timer),
            None => callback,
        }
    }

    /// Sends a command that carries a call, for which room was reserved. If the event loop does not
    /// take it, the room is released.
    fn command(&self, command: LoopCommand) -> Result<()> {
        self.node.command(command).inspect_err(|_| self.handle.pending.release(1, 0))
    }

    /// Damages the node's memory so that the next entry of this group leaves a gap in the log.
    /// Blocks until that is done.
    #[cfg(feature = "injected-faults")]
    pub fn inject_gap(&self) -> Result<()> {
        let (done, injected) = std::sync::mpsc::channel();
        self.node.command(LoopCommand::InjectGap { key: self.handle.key, done })?;
        injected.recv().map_err(|_| Error::rejected(Code::Stopped, "the group has no log"))
    }

    pub(super) fn check_in_service(&self) -> Result<()> {
        self.node.check_process()?;
        self.handle.check_in_service()
    }

    pub(super) fn check_proposal(&self, data: &[u8]) -> Result<()> {
        if data.is_empty() {
            return Err(Error::rejected(
                Code::EmptyProposal,
                "a proposal needs at least one byte: the library's own entries are the empty ones",
            ));
        }
        self.check_payload("proposal", data)
    }

    fn check_not_witness(&self) -> Result<()> {
        if !self.handle.options.witness {
            return Ok(());
        }
        let group_id = self.group_id();
        let message = format!(
            "this node is a witness of group {group_id}, and has no state: ask a full member"
        );
        Err(Error::rejected(Code::Unsupported, message))
    }

    /// Checks a proposal or a query.
    pub(super) fn check_payload(&self, what: &str, data: &[u8]) -> Result<()> {
        self.check_not_witness()?;
        let max = self.handle.options.proposal_bytes_max;
        if data.len() as u64 > max {
            return Err(Error::rejected(
                Code::TooLarge,
                format!(
                    "a {what} of {} bytes exceeds the limit of {max} (`proposal_bytes_max`)",
                    data.len()
                ),
            ));
        }
        Ok(())
    }

    fn ticks(&self, timeout: Option<Duration>) -> u64 {
        let Some(timeout) = timeout else { return self.handle.proposal_timeout_ticks };
        let milliseconds = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        // The current tick may be about to end.
        crate::runtime::ticks(milliseconds, self.node.options().tick_ms).saturating_add(1)
    }
}

fn check_offsets(data: &[u8], offsets: &[usize]) -> Result<()> {
    for (position, bounds) in offsets.windows(2).enumerate() {
        let start = bounds[0];
        let end = bounds[1];
        let len = data.len();
        if start > end || end > len {
            let message =
                format!("entry {position} of the batch runs from {start} to {end} of {len} bytes");
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
    }
    Ok(())
}
