//! What all services share.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use libraft::store::{Revision, StoreStatus};
use libraft::{Group, NodeId, Store};
use tokio_stream::{Stream, StreamExt};
use tonic::{Response, Status};

use crate::errors::to_status;
use crate::options::{Mode, Options};
use crate::proto::ResponseHeader;

/// Clients only compare it between the members.
const CLUSTER_ID: u64 = 1;

pub type Reply<T> = Result<Response<T>, Status>;
pub type Replies<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[derive(Clone)]
pub struct Server {
    pub store: Store,
    /// `None` in a client of the store, whose node id and term are 0.
    pub group: Option<Group>,
    pub progress_interval: Duration,
    node_id: NodeId,
    /// A copy, since every response has it and the group's status is large.
    term: Arc<AtomicU64>,
}

impl Server {
    pub fn new(store: Store, options: &Options) -> libraft::Result<Server> {
        let progress_interval = options.progress_interval;
        let term = Arc::<AtomicU64>::default();
        let Mode::Member { node, .. } = &options.mode else {
            return Ok(Server { store, group: None, progress_interval, node_id: 0, term });
        };
        let group = store.group()?;
        let node_id = node.node_id;
        let server = Server { store, group: Some(group.clone()), progress_interval, node_id, term };
        let mut events = group.events()?.into_stream();
        let term = server.term.clone();
        tokio::spawn(async move {
            while let Ok(status) = group.status() {
                term.store(status.term, Ordering::Relaxed);
                if events.next().await.is_none() {
                    break;
                }
            }
        });
        Ok(server)
    }

    pub fn header(&self, revision: Revision) -> Option<ResponseHeader> {
        Some(ResponseHeader {
            cluster_id: CLUSTER_ID,
            member_id: self.node_id,
            revision: revision as i64,
            raft_term: self.term.load(Ordering::Relaxed),
        })
    }

    /// What this member has applied, or the one that this client uses.
    pub async fn applied(&self) -> Result<StoreStatus, Status> {
        self.store.status().await.map_err(to_status)
    }

    pub async fn local_header(&self) -> Result<Option<ResponseHeader>, Status> {
        Ok(self.header(self.applied().await?.revision))
    }
}
