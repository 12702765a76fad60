//! The service `Lease`. Clients renew their leases, through any member.

use std::time::Duration;

use libraft::Code;
use libraft::store::{Renewal, TTL_MAX};
use tokio_stream::StreamExt;
use tonic::{Request, Response, Status, Streaming};

use crate::errors::{TTL_TOO_LARGE, to_status, unsupported};
use crate::proto::{lease_server::Lease, *};
use crate::server::{Replies, Reply, Server};

/// etcd raises shorter TTLs to this, with its default election timeout.
const TTL_SECONDS_MIN: i64 = 2;

#[tonic::async_trait]
impl Lease for Server {
    type LeaseKeepAliveStream = Replies<LeaseKeepAliveResponse>;

    async fn grant(&self, request: Request<LeaseGrantRequest>) -> Reply<LeaseGrantResponse> {
        let request = request.into_inner();
        if request.id != 0 {
            return Err(unsupported("lease ids that the client chooses", "send the id 0"));
        }
        let ttl = request.ttl.max(TTL_SECONDS_MIN);
        let duration = Duration::from_secs(ttl as u64);
        if duration > TTL_MAX {
            return Err(Status::out_of_range(TTL_TOO_LARGE));
        }
        // Dropping the handle does not revoke the lease.
        let id = self.store.lease(duration, Renewal::Manual).await.map_err(to_status)?.id() as i64;
        // A grant has no revision, but etcd's model expects a linearizable one in the header.
        let header = self.header(self.store.revision().await.map_err(to_status)?);
        Ok(Response::new(LeaseGrantResponse { header, id, ttl }))
    }

    async fn revoke(&self, request: Request<LeaseRevokeRequest>) -> Reply<LeaseRevokeResponse> {
        let revision = self.store.revoke_lease(request.get_ref().id as u64).await;
        Ok(Response::new(LeaseRevokeResponse { header: self.header(revision.map_err(to_status)?) }))
    }

    async fn keep_alive(
        &self,
        requests: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Reply<Self::LeaseKeepAliveStream> {
        let server = self.clone();
        let renew = move |request| renew(server.clone(), request);
        Ok(Response::new(Box::pin(requests.into_inner().then(renew))))
    }

    async fn time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Reply<LeaseTimeToLiveResponse> {
        let LeaseTimeToLiveRequest { id, keys } = request.into_inner();
        let info = self.store.lease_info(id as u64).await.map_err(to_status)?;
        let header = self.local_header().await?;
        let mut response = LeaseTimeToLiveResponse { header, id, ttl: -1, ..Default::default() };
        if let Some(info) = info {
            response.ttl = info.remaining.as_secs() as i64;
            response.granted_ttl = info.ttl.as_secs() as i64;
            response.keys = if keys { info.keys } else { Vec::new() };
        }
        Ok(Response::new(response))
    }

    async fn leases(&self, _: Request<LeaseLeasesRequest>) -> Reply<LeaseLeasesResponse> {
        let ids = self.store.leases().await.map_err(to_status)?;
        let leases = ids.into_iter().map(|id| LeaseStatus { id: id as i64 }).collect();
        Ok(Response::new(LeaseLeasesResponse { header: self.local_header().await?, leases }))
    }
}

async fn renew(
    server: Server,
    request: Result<LeaseKeepAliveRequest, Status>,
) -> Result<LeaseKeepAliveResponse, Status> {
    let id = request?.id;
    let ttl = match server.store.renew_lease(id as u64).await {
        Ok(ttl) => ttl.as_secs() as i64,
        // The stream goes on, since it may serve other leases.
        Err(error) if error.code == Code::LeaseLost => 0,
        Err(error) => return Err(to_status(error)),
    };
    Ok(LeaseKeepAliveResponse { header: server.local_header().await?, id, ttl })
}
