//! What transfers and backups need of the event loop's groups. They are below the loop, which
//! lends them its groups for one step.

use std::sync::Arc;

use super::calls::GroupKey;
use super::calls::completions::Call;
use super::calls::group_handle::GroupHandle;
use super::machine::queue::MachineQueue;
use crate::replica::{Replica, ReplicaEvent};
use crate::snapshot::StatePoint;
use crate::types::message::PeerIdentity;

pub(super) trait GroupAccess {
    /// `None` if the group has stopped.
    fn group(&self, key: GroupKey) -> Option<GroupRef<'_>>;

    /// Identifies the state that the state machine reaches with the work in its queue. The
    /// replica's effects must have been executed, so that all of its work is there.
    fn current_point(&mut self, key: GroupKey) -> Option<StatePoint>;

    /// Passes an event to the group's replica.
    fn step(&mut self, key: GroupKey, event: ReplicaEvent<Call>);
}

pub(super) struct GroupRef<'a> {
    pub handle: &'a Arc<GroupHandle>,
    pub queue: &'a Arc<MachineQueue>,
    /// `None` until it is open, and after the group has failed.
    pub replica: Option<&'a Replica<Call>>,
    /// The group could not start, or is stopping.
    pub has_failed: bool,
    /// The other members, with their addresses.
    pub peers: &'a [(PeerIdentity, String)],
}
