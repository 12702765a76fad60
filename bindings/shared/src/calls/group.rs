//! The calls of a group. Proposals are the hot path, which each binding writes by hand.

use std::sync::Arc;

use libraft::{Backup, Completion, Error, EventStream, GroupEvent, GroupId, GroupStatus, Index};
use libraft::{Bytes, Member, NodeId, Pending, QueryAnswer, Result, Uuid};

use super::{QueryOptions, QueryWatch, Storage, WAIT_TIMEOUT};
use crate::open::Open;
use crate::reader::{NO_EVENT, Reader};

/// A group that was started on this node.
///
/// A call fails with [`Code::Busy`] if too many are pending, and with [`Code::Closed`],
/// [`Code::Stopped`] or the group's failure if the group is out of service. Unless it says
/// otherwise, its default timeout is `proposal_timeout_ms`.
#[derive(Clone)]
pub struct Group {
    inner: libraft::Group,
    open: Arc<Open>,
}

impl Group {
    /// The id of the group.
    #[doc(alias = "property")]
    pub fn group_id(&self) -> GroupId {
        self.inner.group_id()
    }

    /// Completes when the group has a leader, and this replica has applied every entry that was
    /// committed before the call. The default timeout is 30 seconds.
    pub fn wait_ready(&self) -> Pending<'_, ()> {
        self.reporting(self.inner.wait_ready(WAIT_TIMEOUT), drop)
    }

    /// Makes a read of the program's own state linearizable. Completes once this replica has
    /// applied every entry that was committed before the call: read the state after that. Returns
    /// the index up to which it has applied the log.
    pub fn read_index(&self) -> Pending<'_, Index> {
        self.reporting(self.inner.read_index(), index)
    }

    /// A linearizable read: returns what the query callback of the state machine answers on this
    /// node. Fails with [`Code::QueryFailed`] or [`Code::TooLarge`].
    pub fn query(&self, data: Bytes, options: QueryOptions) -> Pending<'_, QueryAnswer> {
        let query = match options.after {
            Some(after) => self.inner.query_after(data, after),
            None => self.inner.query(data),
        };
        self.reporting(query, |answer| answer)
    }

    /// Follows the answer to a query, on this node.
    pub fn watch(&self, data: Bytes) -> QueryWatch {
        QueryWatch::new(self.inner.watch(data), self.open.clone(), None)
    }

    /// Completes when it is worth proposing again after [`Code::Busy`] or [`Code::NoSpace`]. The
    /// room is the group's, so others may propose first. The default timeout is 30 seconds.
    pub fn wait_for_room(&self) -> Pending<'_, ()> {
        self.reporting(self.inner.wait_for_room(WAIT_TIMEOUT), drop)
    }

    /// Changes the membership, from any member. All steps take effect together. Returns the index
    /// of the change. A node that is added must run the group, started without `initial_members`.
    ///
    /// The call waits until the change is safe: until the new voters have caught up, and a majority
    /// of the future voters responds. To add a voter with a large state, set a long timeout, or
    /// repeat the call after [`Code::Timeout`]: the node stays a learner, and keeps what it has
    /// received. It also fails with [`Code::MembershipInvalid`] or [`Code::Unreachable`].
    pub fn change_membership(&self, changes: Vec<Change>) -> Pending<'_, Index> {
        self.reporting(self.inner.change_membership(changes.into_iter().map(|it| it.0)), index)
    }

    /// Transfers the leadership to another voter, which keeps it whatever its `priority`. Fails
    /// with [`Code::NotLeader`] on a follower. The default timeout is two election timeouts.
    pub fn transfer_leadership(&self, to: NodeId) -> Pending<'_, ()> {
        self.reporting(self.inner.transfer_leadership(to), drop)
    }

    /// Takes a snapshot of this node's state machine, and returns its index once it is durable.
    /// After [`Code::SaveFailed`] the group continues. By default a save that makes progress has no
    /// timeout.
    pub fn take_snapshot(&self) -> Pending<'_, Index> {
        self.reporting(self.inner.take_snapshot(), index)
    }

    /// Backs up the state to `archive` while the group runs, from any replica. The backup includes
    /// every entry that was committed before the call. Only data that the archive lacks is written,
    /// and an archive may hold backups of many groups.
    ///
    /// A failed backup does not harm the group. By default one that makes progress has no timeout.
    pub fn backup(&self, archive: Storage) -> Pending<'_, Backup> {
        self.reporting(self.inner.backup(archive.inner), |backup| backup)
    }

    /// Experimental: asks for an entry without data once the leader's clock has reached `time_ms`,
    /// in milliseconds since the Unix epoch. A state machine that evaluates gets an empty request
    /// instead. Without a time, it cancels. It never blocks, so a callback may call it.
    ///
    /// Call it on every member, from the state: only the leader acts on it. The last call wins. The
    /// time is cleared before a restore, and before `apply` gets what it has asked for.
    pub fn wake_at(&self, time_ms: Option<u64>) -> Result<()> {
        self.inner.wake_at(time_ms)
    }

    /// The status of the group's replica on this node. Also works after the group was stopped.
    pub fn status(&self) -> Result<GroupStatus> {
        self.inner.status()
    }

    /// The members of the group, as far as this node knows them.
    pub fn members(&self) -> Result<Vec<Member>> {
        self.inner.members()
    }

    /// The group's events from now on, until it stops. To track the leader, call this first and
    /// then read the status: no change is missed in between. If this member leads already, the
    /// first event says so.
    pub fn events(&self) -> Result<Events> {
        let reader = Arc::new(Reader::new(self.inner.events()?.into_stream()));
        Ok(Events { reader, group: self.clone() })
    }

    /// Stops the group on this node. A leader first transfers the leadership. Pending calls fail
    /// with [`Code::Stopped`]. The data stays, so the group can be started again. By default the
    /// call has no timeout. Stopping a stopped group does nothing.
    pub fn stop(&self) -> Pending<'_, ()> {
        self.inner.stop()
    }

    /// Whether both refer to the same start of a group.
    #[doc(hidden)]
    pub fn equals(&self, other: Group) -> bool {
        self.inner == other.inner
    }
}

#[doc(hidden)]
impl Group {
    pub(super) fn new(inner: libraft::Group, open: Arc<Open>) -> Group {
        Group { inner, open }
    }

    /// For proposals. Pass their errors to [`Group::report`].
    pub fn core(&self) -> &libraft::Group {
        &self.inner
    }

    /// Notes that the program gets this error: see [`Failures`](crate::Failures).
    pub fn report(&self, error: &Error) {
        self.open.failures.report(self.group_id(), error);
    }

    pub fn failures(&self) -> crate::Failures {
        self.open.failures.clone()
    }

    /// See [`Node::number`](super::Node::number).
    pub fn node_number(&self) -> u64 {
        self.open.number()
    }

    fn reporting<'a, T: Send + 'static, U: Send + 'static>(
        &self,
        call: Pending<'a, T>,
        convert: fn(T) -> U,
    ) -> Pending<'a, U> {
        let failures = self.open.failures.clone();
        let group_id = self.group_id();
        let call = call.inspect_error(move |error| _ = failures.report(group_id, error));
        call.map(move |result| result.map(convert))
    }
}

fn index(completion: Completion) -> Index {
    completion.index
}

/// The events of a group, in order. A reader that is more than 1,024 events behind loses the oldest
/// ones, but the group's status is always current.
#[derive(Clone)]
pub struct Events {
    reader: Arc<Reader<EventStream>>,
    group: Group,
}

impl Events {
    /// The next event, if one has arrived.
    #[doc(hidden)]
    pub fn take(&self) -> Result<Option<GroupEvent>> {
        // A forked child would wait forever.
        self.group.status()?;
        Ok(self.reader.take(|_| ()))
    }

    /// Completes when `take` is worth calling again.
    #[doc(hidden)]
    pub fn ready(&self) -> Pending<'_, ()> {
        self.group.inner.scheduler().spawn_wait(NO_EVENT, self.reader.ready())
    }

    /// Whether no more events will come.
    #[doc(hidden)]
    pub fn has_ended(&self) -> bool {
        self.reader.has_ended()
    }

    /// Ends the iteration, also where it is waiting.
    pub fn close(&self) {
        self.reader.close();
    }
}

/// One step of a membership change.
pub struct Change(pub libraft::Change);

/// The options of a step of a membership change.
#[derive(Default)]
pub struct ChangeOptions {
    /// Selects the data directory of the node. A node whose directory was emptied appears as two
    /// members until the old one is removed, and a removal or a demotion must then name one.
    pub incarnation: Option<Uuid>,
    /// Makes the change even if fewer than a majority of the new voters respond and have caught up.
    /// That can stop the group: force it only if the missing members are permanently lost.
    pub force: bool,
}

impl Change {
    /// Adds a node as a learner: it receives all entries but does not vote.
    pub fn add_learner(node_id: NodeId, address: String, options: ChangeOptions) -> Change {
        step(libraft::Change::add_learner(node_id, address), options)
    }

    /// Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
    pub fn add_voter(node_id: NodeId, address: String, options: ChangeOptions) -> Change {
        step(libraft::Change::add_voter(node_id, address), options)
    }

    /// Makes a learner a voter, once it has caught up.
    pub fn promote(node_id: NodeId, options: ChangeOptions) -> Change {
        step(libraft::Change::promote(node_id), options)
    }

    /// Makes a voter a learner.
    pub fn demote(node_id: NodeId, options: ChangeOptions) -> Change {
        step(libraft::Change::demote(node_id), options)
    }

    /// Removes a member.
    pub fn remove(node_id: NodeId, options: ChangeOptions) -> Change {
        step(libraft::Change::remove(node_id), options)
    }

    /// Changes the address of a member.
    pub fn set_address(node_id: NodeId, address: String, options: ChangeOptions) -> Change {
        step(libraft::Change::set_address(node_id, address), options)
    }
}

fn step(change: libraft::Change, ChangeOptions { incarnation, force }: ChangeOptions) -> Change {
    Change(libraft::Change { incarnation: incarnation.unwrap_or(Uuid::NIL), force, ..change })
}
