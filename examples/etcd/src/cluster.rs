//! The services `Cluster` and `Maintenance`, as far as clients need them. `raftctl` does the rest.

use libraft::{MemberRole, Role};
use tonic::{Request, Response};

use crate::errors::{to_status, unsupported};
use crate::proto::{cluster_server::Cluster, maintenance_server::Maintenance, *};
use crate::server::{Reply, Server};

/// The version of the protocol. Below 3.5.13, Kubernetes does not request the progress of watches.
const VERSION: &str = "3.7.0";

#[tonic::async_trait]
impl Cluster for Server {
    async fn member_list(&self, request: Request<MemberListRequest>) -> Reply<MemberListResponse> {
        let Some(group) = &self.group else {
            return Err(unsupported("`MemberList` with --connect", "ask a member"));
        };
        if request.get_ref().linearizable {
            self.store.revision().await.map_err(to_status)?;
        }
        let members = group.members().map_err(to_status)?.into_iter().map(|member| Member {
            id: member.node_id,
            name: format!("node-{}", member.node_id),
            peer_urls: vec![format!("libraft://{}", member.address)],
            client_urls: Some(member.text).into_iter().filter(|url| !url.is_empty()).collect(),
            is_learner: member.role == MemberRole::Learner,
        });
        let members = members.collect();
        Ok(Response::new(MemberListResponse { header: self.local_header().await?, members }))
    }
}

#[tonic::async_trait]
impl Maintenance for Server {
    async fn status(&self, _: Request<StatusRequest>) -> Reply<StatusResponse> {
        let store = self.applied().await?;
        let mut status = StatusResponse {
            header: self.header(store.revision),
            version: VERSION.into(),
            db_size: store.used_bytes as i64,
            db_size_in_use: store.used_bytes as i64,
            db_size_quota: store.limits.quota_bytes as i64,
            ..StatusResponse::default()
        };
        if let Some(group) = &self.group {
            let group = group.status().map_err(to_status)?;
            status.leader = group.leader.map_or(0, |leader| leader.node_id);
            status.raft_index = group.commit_index;
            status.raft_term = group.term;
            status.raft_applied_index = group.applied_index;
            status.is_learner = group.role == Role::Learner;
        }
        Ok(Response::new(status))
    }

    /// There are none: a full store accepts puts again as soon as it has room.
    async fn alarm(&self, request: Request<AlarmRequest>) -> Reply<AlarmResponse> {
        if request.get_ref().action() == AlarmAction::Activate {
            return Err(unsupported("raising an alarm", "the store has no alarms"));
        }
        Ok(Response::new(AlarmResponse { header: self.local_header().await? }))
    }

    /// The state is in memory, so there is no file to defragment.
    async fn defragment(&self, _: Request<DefragmentRequest>) -> Reply<DefragmentResponse> {
        Ok(Response::new(DefragmentResponse { header: self.local_header().await? }))
    }
}
