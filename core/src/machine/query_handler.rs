//! Queries that run beside `apply`.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

use super::adapters::catch_panic;
use super::{MachineResult, Reply};

/// Answers the queries of a concurrent or on-disk state machine in place of its `query`, so that
/// entries do not wait for them.
///
/// **Threads**: up to eight queries of a group run at a time, each on a thread of the library. They
/// run beside `apply`, `sync` and snapshots, but never beside `open` or `restore_snapshot`. The
/// handler is dropped before its state machine.
///
/// A query must see every entry whose `apply` has returned, and no entry in part: read from a
/// transaction, or from an immutable view that `apply` replaces.
#[derive(Clone)]
pub struct QueryHandler(Arc<dyn Fn(Bytes, Reply<Bytes>) + Send + Sync>);

impl QueryHandler {
    /// A handler that answers by returning. An error or a panic fails only that query.
    pub fn new(
        query: impl Fn(&[u8]) -> MachineResult<Bytes> + Send + Sync + 'static,
    ) -> QueryHandler {
        QueryHandler::deferred(move |data, reply| {
            reply.send(catch_panic(|| query(&data)).and_then(|answer| answer));
        })
    }

    /// A handler that may answer later, from any thread. A restore waits for that answer, but a
    /// stop does not: see [`RequestHandler::handle`](super::RequestHandler::handle).
    pub fn deferred(query: impl Fn(Bytes, Reply<Bytes>) + Send + Sync + 'static) -> QueryHandler {
        QueryHandler(Arc::new(query))
    }

    pub(crate) fn handle(&self, data: Bytes, reply: Reply<Bytes>) {
        (self.0)(data, reply);
    }
}

impl fmt::Debug for QueryHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueryHandler").finish_non_exhaustive()
    }
}
