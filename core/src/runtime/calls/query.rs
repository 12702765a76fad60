//! A query, on its way from its read index to the state machine.

use std::sync::Arc;

use bytes::Bytes;
use futures_channel::oneshot;

use super::group_handle::GroupHandle;
use crate::machine::MachineResult;
use crate::types::error::Result;
use crate::types::query::{QueryAnswer, QueryPosition};

/// It is dropped without an answer if the state machine has no state to read.
pub(crate) struct PendingQuery {
    pub(crate) data: Bytes,
    pub(crate) answer: oneshot::Sender<MachineResult<QueryAnswer>>,
    /// What the replica had applied when the read completed.
    pub(crate) position: QueryPosition,
    permit: QueryPermit,
}

/// A query counts as one call of its group for as long as it waits, even without a caller: first as
/// its read, and then here.
struct QueryPermit {
    group: Arc<GroupHandle>,
    count: usize,
    bytes: usize,
}

impl PendingQuery {
    /// Also reserves the room of its read. **Errors**: `Busy`.
    pub(crate) fn new(
        group: &Arc<GroupHandle>,
        data: Bytes,
        answer: oneshot::Sender<MachineResult<QueryAnswer>>,
    ) -> Result<Box<PendingQuery>> {
        group.reserve_query(data.len())?;
        let permit = QueryPermit { group: group.clone(), count: 0, bytes: data.len() };
        Ok(Box::new(PendingQuery { permit, data, answer, position: QueryPosition::default() }))
    }

    pub(crate) fn group(&self) -> Arc<GroupHandle> {
        self.permit.group.clone()
    }

    /// Takes the place of its read, which has completed.
    pub(crate) fn follow_read(&mut self, position: QueryPosition) {
        self.position = position;
        self.permit.group.pending.reserve_continuation();
        self.permit.count = 1;
    }
}

impl Drop for QueryPermit {
    fn drop(&mut self) {
        self.group.pending.release(self.count, self.bytes);
        self.group.pending.release_query(self.bytes);
    }
}
