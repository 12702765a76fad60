//! A query, on its way from its read index to the state machine.

use std::sync::Arc;

use bytes::Bytes;
use futures_channel::oneshot;

use super::group_handle::GroupHandle;
use crate::machine::MachineResult;
use crate::types::error::Result;

/// It is dropped without an answer if the state machine has no state to read.
pub(crate) struct Query {
    pub(crate) data: Bytes,
    pub(crate) answer: oneshot::Sender<MachineResult<Bytes>>,
    _room: Room,
}

/// A query counts against the limits of its group for as long as it waits, even without a caller.
struct Room(Arc<GroupHandle>, usize);

impl Query {
    /// **Errors**: `Busy`.
    pub(crate) fn new(
        group: &Arc<GroupHandle>,
        data: Bytes,
        answer: oneshot::Sender<MachineResult<Bytes>>,
    ) -> Result<Box<Query>> {
        group.reserve(1, data.len())?;
        Ok(Box::new(Query { _room: Room(group.clone(), data.len()), data, answer }))
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.0.release(1, self.1);
    }
}
