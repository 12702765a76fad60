//! A group on a node: propose entries, read, change the membership.

use std::sync::{mpsc, Arc};
use std::time::Duration;

use crate::backup::Backup;
use crate::options::address::check_dialable;
use crate::replica::Event;
use crate::runtime::{refuse_on_library_thread, Batch, Call, Command, GroupHandle, NodeHandle};
pub use crate::runtime::{BatchCompleter, Completer};
use crate::types::cancellation::Cancellation;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::event::GroupEvent;
use crate::types::ids::{GroupId, Index, NodeId};
pub use crate::types::message::Completion;
use crate::types::status::{GroupStatus, Member};
use crate::types::storage::Storage;

/// A group that was started on this node. All clones refer to the same group.
///
/// **Threads**: every method may be called from any thread. Only `wait_ready` and `stop` block.
///
/// **Completions**: methods that take a completer return at once. If the method returns an error, the
/// completer is not called. Otherwise it is called exactly once, on the node's completion thread, or on the
/// event loop if the completer is quick. It is never called inside the method, but it may be called before
/// the method returns.
#[derive(Clone)]
pub struct Group {
    node: Arc<NodeHandle>,
    handle: Arc<GroupHandle>,
}

impl Group {
    pub(crate) fn new(node: Arc<NodeHandle>, handle: Arc<GroupHandle>) -> Group {
        Group { node, handle }
    }

    /// The id of the group.
    pub fn group_id(&self) -> GroupId {
        self.handle.options.group_id
    }

    /// Blocks until the group has a leader and this replica has applied every entry that was committed before
    /// the call. In other words, it waits for the first linearizable read to succeed.
    ///
    /// **Errors**: `Timeout`; `WouldDeadlock` on one of the library's own threads; the failure of the group,
    /// if it has one.
    pub fn wait_ready(&self, timeout: Duration) -> Result<()> {
        refuse_on_library_thread("wait_ready")?;
        let (sender, receiver) = mpsc::sync_channel(1);
        let completer = Completer::quick(move |result| {
            // Nobody receives this if the wait below has given up.
            let _ = sender.try_send(result);
        });
        self.wait_ready_async(timeout, completer)?;
        // The replica keeps the deadline itself. The margin is for a replica that never answers.
        match receiver.recv_timeout(timeout.saturating_add(Duration::from_secs(5))) {
            Ok(result) => result.map(|_| ()),
            Err(_) => Err(Error::rejected(
                Code::Timeout,
                format!("group {} was not ready in time", self.group_id()),
            )),
        }
    }

    /// Like [`Group::wait_ready`], but returns at once. The call completes when the group is ready.
    pub fn wait_ready_async(&self, timeout: Duration, completer: Completer) -> Result<()> {
        self.read_index_within(timeout, completer)
    }

    /// Proposes one entry. `data` is copied. Any member may propose: a follower sends the proposal to the
    /// leader. The call completes when the entry is committed and this node's state machine has applied it.
    ///
    /// An entry that makes `apply` fail stops the group on every member, and again after each restart, since
    /// every member applies the same entries. So check a command before you propose it, and let `apply`
    /// return errors as results. If it has happened, `raftctl skip` helps.
    ///
    /// **Errors** (the completer is then not called): `EmptyProposal`, `TooLarge`, `Busy`, `Closed`,
    /// `Stopped`, `Forked`, or the failure of the group. The completion may carry others, such as `NoSpace`.
    /// A change of leadership delays the call, but is no error. `Unreachable` means that the proposal could
    /// not be sent to the leader, and later ones were: it had no effect, so propose it again. After `Timeout`
    /// and `OutcomeLost`, check the outcome: if it is unknown, the entry may have been applied, so ask the
    /// state machine before you propose it again. After `Busy`, see [`Group::wait_for_room`].
    pub fn propose(&self, data: &[u8], completer: Completer) -> Result<()> {
        self.check_proposal(data)?;
        self.check_in_service()?;
        self.handle.reserve(1, data.len())?;
        let completer = match self.node.timer(&self.handle) {
            Some(timer) => completer.after(timer),
            None => completer,
        };
        let call = Call::One { completer, bytes: data.len() };
        let call = std::iter::once(call);
        let accepted = self.node.inbox.propose(&self.handle, data, &[0, data.len()], call);
        accepted.inspect_err(|_| self.handle.release(1, data.len()))
    }

    /// Proposes several entries at once. They lie one after the other in `data`: entry i is
    /// `data[offsets[i]..offsets[i + 1]]`, so there is one more offset than there are entries.
    ///
    /// Either all entries are accepted, or none. After that, each entry succeeds or fails by itself: when the
    /// leader is overloaded, some may fail with `Busy`. `completer` is called once, when all entries are
    /// done, with their results in order.
    ///
    /// **Errors**: as [`Group::propose`], and `InvalidArgument` if the offsets descend or lie outside `data`.
    pub fn propose_batch(
        &self,
        data: &[u8],
        offsets: &[usize],
        completer: BatchCompleter,
    ) -> Result<()> {
        self.check_batch(data, offsets)?;
        self.check_in_service()?;
        let count = offsets.len() - 1;
        let bytes = offsets[count] - offsets[0];
        self.handle.reserve(count, bytes)?;
        let completer = match self.node.timer(&self.handle) {
            Some(timer) => completer.after(timer),
            None => completer,
        };
        let batch = Batch::new(count, bytes, completer);
        let calls = (0..count).map(|position| Call::InBatch { batch: batch.clone(), position });
        let accepted = self.node.inbox.propose(&self.handle, data, offsets, calls);
        accepted.inspect_err(|_| self.handle.release(count, bytes))
    }

    /// Makes a read of the application's own state linearizable. The call completes once this replica has
    /// applied every entry that was committed before the call: read the state after that. The completion
    /// carries the index up to which the replica has applied the log.
    pub fn read_index(&self, completer: Completer) -> Result<()> {
        self.read_index_within(
            Duration::from_millis(self.handle.options.proposal_timeout_ms),
            completer,
        )
    }

    fn read_index_within(&self, timeout: Duration, completer: Completer) -> Result<()> {
        let timeout_ticks = self.ticks(timeout);
        self.call(completer, |completion| Event::ReadIndex { completion, timeout_ticks })
    }

    /// Completes when it makes sense to propose again after `Busy` or `NoSpace`. At that moment there is room
    /// for the proposal that was refused last, and at least half of the limits on pending calls is free.
    /// Nothing is reserved: other threads may propose first. Fails with `Timeout` if there is no room in
    /// time.
    ///
    /// A follower does not know when a leader that refused its proposals accepts them again. So it waits
    /// longer after each refusal, up to an election timeout.
    pub fn wait_for_room(&self, timeout: Duration, completer: Completer) -> Result<()> {
        self.check_in_service()?;
        let wanted = self.handle.reserve_waiter()?;
        let timeout_ticks = self.ticks(timeout);
        let (handle, deliver) = (self.handle.clone(), completer.deliver);
        let deliver = Box::new(move |result| {
            handle.release_waiter();
            deliver(result);
        });
        let completion = Call::Waiting { completer: Completer { deliver, quick: completer.quick } };
        let event = Event::WaitForRoom { completion, timeout_ticks, wanted };
        let command = Command::Event { key: self.handle.key, event };
        self.node.command(command).inspect_err(|_| self.handle.release_waiter())
    }

    /// Changes the membership. All steps take effect together. The call completes when the new membership is
    /// in force. Only the leader can do this; on other members, the call completes with `NotLeader`. Before a
    /// node can be added, it must be running, and the group must be started on it with an empty list of
    /// `initial_members`. A leader that was started with a list of only itself adds no members: the call
    /// completes with `InitialMembersConflict`.
    ///
    /// The leader makes the change only when it is safe: the new voters must have caught up, and a majority
    /// of the future voters must answer. The timeout does not run while a new voter makes progress. If
    /// nothing moves for that long, the call fails with `Timeout`, and the message says what is missing.
    /// Nodes that were to become voters may then be learners.
    ///
    /// **Errors** (the completer is then not called): `InvalidArgument`, `AddressInvalid`, `Busy`, `Closed`,
    /// `Stopped`, `Forked`, or the failure of the group.
    pub fn change_membership(&self, changes: Vec<Change>, completer: Completer) -> Result<()> {
        self.change_membership_until(changes, Cancellation::default(), completer)
    }

    /// Like [`Group::change_membership`], for a caller that may give up: see [`Group::cancel_change`].
    pub(crate) fn change_membership_until(
        &self,
        changes: Vec<Change>,
        cancellation: Cancellation,
        completer: Completer,
    ) -> Result<()> {
        if changes.is_empty() {
            return Err(Error::rejected(Code::InvalidArgument, "the membership change is empty"));
        }
        for change in &changes {
            if change.kind.has_address() {
                check_dialable(&change.address)?;
            }
        }
        self.check_in_service()?;
        self.handle.reserve(1, 0)?;
        let timeout_ticks = self.handle.proposal_timeout_ticks;
        let call = Call::Change { completer, cancellation };
        let key = self.handle.key;
        self.command(Command::ChangeMembership { key, changes, timeout_ticks, call })
    }

    /// Ends a change that still waits. One that the leader has appended to its log goes on.
    pub(crate) fn cancel_change(&self, cancellation: &Cancellation) {
        cancellation.cancel();
        let event = Event::CancelChanges { is_cancelled: Call::is_cancelled };
        // A node that closes ends all calls.
        let _ = self.node.command(Command::Event { key: self.handle.key, event });
    }

    /// Hands leadership to another voter. The call completes when another member leads the group. It fails
    /// with `Timeout` if the voter does not take over within an election timeout, or cannot lead for two: the
    /// message then says why. Only the leader can do this.
    pub fn transfer_leadership(&self, to: NodeId, completer: Completer) -> Result<()> {
        let timeout_ticks = self.node.options.election_ticks * 2;
        self.call(completer, |completion| Event::TransferLeadership {
            to,
            completion,
            timeout_ticks,
        })
    }

    /// Takes a snapshot of this node's state machine. The call completes when the snapshot is durable, with
    /// its index. It fails with `Timeout` if the state machine has had no state to save for `proposal_timeout_ms`.
    pub fn take_snapshot(&self, completer: Completer) -> Result<()> {
        self.call(completer, |completion| Event::TakeSnapshot { completion })
    }

    /// Backs up the state of this replica to `archive` while the group goes on. Any replica will do: the leader, a follower or
    /// a learner. Only the parts of the state are written that the archive does not have yet; if nothing was applied since the
    /// last backup, the call returns that one. An archive may have backups of many groups. See [`crate::backup`].
    ///
    /// `done` is called once, on the node's completion thread, when the backup is durable or has failed. If this method
    /// returns an error, `done` is not called. A backup that fails does no harm to the group, and the next one goes on from
    /// what the archive has.
    ///
    /// **Errors**: `Busy`, `Closed`, `Stopped`, `Forked`, or the failure of the group. `done` may get others: `Forming` if
    /// this replica has no state yet, `Busy` if its log ends before the newest backup, `SaveFailed`, and those of the archive.
    pub fn backup(
        &self,
        archive: Arc<dyn Storage>,
        done: Box<dyn FnOnce(Result<Backup>) + Send>,
    ) -> Result<()> {
        self.check_in_service()?;
        self.handle.reserve(1, 0)?;
        self.node.back_up(self.handle.clone(), archive, done);
        Ok(())
    }

    /// Has the group commit that no state machine applies the entry at `index`, because it makes `apply` fail. Only the leader
    /// can do this, also if its own machine has failed. Start the program again afterwards. For `raftctl`.
    #[doc(hidden)]
    pub fn skip_entry(&self, index: Index, completer: Completer) -> Result<()> {
        self.node.check_process()?;
        self.handle.reserve(1, 0)?;
        let completion = Call::One { completer, bytes: 0 };
        let event = Event::SkipEntry { index, completion };
        self.command(Command::Event { key: self.handle.key, event })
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

    /// Sets the listener for the group's events, in place of the previous one. `None` removes it. The
    /// listener is called on the completion thread, with one event at a time, in order. While it blocks, up
    /// to 1,024 events wait for it; later ones are lost. The library drops the listener when it is replaced,
    /// or after the last event of a group that has stopped.
    pub fn set_listener(&self, listener: Option<Box<dyn FnMut(GroupEvent) + Send>>) -> Result<()> {
        self.node.check_process()?;
        self.handle.set_listener(listener);
        Ok(())
    }

    /// Stops the group on this node, and blocks until the state machine is dropped. If this node leads the
    /// group, it first hands leadership to another member, if one is ready. Pending calls complete with
    /// `Stopped`. The group's data stays, so the group can be started again. Stopping a stopped group does
    /// nothing.
    ///
    /// **Errors**: `WouldDeadlock` on one of the library's own threads, where the call begins to stop the
    /// group but does not wait; `Forked`.
    pub fn stop(&self) -> Result<()> {
        self.node.check_process()?;
        let (sender, receiver) = mpsc::sync_channel(1);
        self.stop_async(Box::new(move |result| {
            // On one of the library's threads, nobody receives this: the call has returned an error.
            let _ = sender.try_send(result);
        }));
        refuse_on_library_thread("stop")?;
        // The sender always sends: every group has ended by the time its node is closed.
        receiver.recv().unwrap_or(Ok(()))
    }

    /// Like [`Group::stop`], but never blocks. `done` is called when the state machine is dropped: on a
    /// thread of the library, or on this thread if the group was already stopped.
    pub fn stop_async(&self, done: Box<dyn FnOnce(Result<()>) + Send>) {
        if let Err(error) = self.node.check_process() {
            return done(Err(error));
        }
        self.handle.when_gone(done);
        // A closing node refuses this command, and stops all of its groups by itself.
        let _ = self.node.command(Command::StopGroup { key: self.handle.key });
    }

    fn call(&self, completer: Completer, event: impl FnOnce(Call) -> Event<Call>) -> Result<()> {
        self.check_in_service()?;
        self.handle.reserve(1, 0)?;
        let event = event(Call::One { completer, bytes: 0 });
        self.command(Command::Event { key: self.handle.key, event })
    }

    /// Sends a command that carries a call, for which room was reserved. If the event loop does not take it,
    /// the room is released.
    fn command(&self, command: Command) -> Result<()> {
        self.node.command(command).inspect_err(|_| self.handle.release(1, 0))
    }

    /// Damages the node's memory so that the next entry of this group leaves a gap in the log.
    /// Blocks until that is done.
    #[cfg(feature = "injected-faults")]
    pub fn inject_gap(&self) -> Result<()> {
        let (done, injected) = std::sync::mpsc::channel();
        self.node.command(Command::InjectGap { key: self.handle.key, done })?;
        injected.recv().map_err(|_| Error::rejected(Code::Stopped, "the group has no log"))
    }

    fn check_in_service(&self) -> Result<()> {
        self.node.check_process()?;
        self.handle.check_in_service()
    }

    fn check_proposal(&self, data: &[u8]) -> Result<()> {
        let max = self.handle.options.proposal_bytes_max;
        if data.is_empty() {
            return Err(Error::rejected(
                Code::EmptyProposal,
                "a proposal needs at least one byte: the library's own entries are the empty ones",
            ));
        }
        if data.len() as u64 > max {
            return Err(Error::rejected(
                Code::TooLarge,
                format!(
                    "a proposal of {} bytes exceeds the limit of {max} (`proposal_bytes_max`)",
                    data.len()
                ),
            ));
        }
        Ok(())
    }

    fn check_batch(&self, data: &[u8], offsets: &[usize]) -> Result<()> {
        if offsets.len() < 2 {
            return Err(Error::rejected(Code::EmptyProposal, "the batch has no entries"));
        }
        for (position, bounds) in offsets.windows(2).enumerate() {
            let Some(entry) = data.get(bounds[0]..bounds[1]) else {
                return Err(Error::rejected(
                    Code::InvalidArgument,
                    format!(
                        "entry {position} of the batch runs from {} to {} of {} bytes",
                        bounds[0],
                        bounds[1],
                        data.len()
                    ),
                ));
            };
            self.check_proposal(entry)?;
        }
        Ok(())
    }

    fn ticks(&self, timeout: Duration) -> u64 {
        let milliseconds = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        crate::runtime::ticks(milliseconds, self.node.options.tick_ms)
    }
}
