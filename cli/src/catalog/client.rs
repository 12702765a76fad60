//! A connection to the catalog of a running node.

use std::collections::BTreeMap;

use libraft::catalog::{
    Availability, BackupSelection, CatalogGroup, CatalogRequest, HANDLER_NAME, RestoreAction, Zones,
};
use libraft::internals::ControlClient;
use libraft::{Bytes, Code};

use crate::failure::NodeError;
use crate::result::CliResult;
use crate::via::Via;

/// Any number of threads may make calls at once.
pub struct CatalogClient {
    client: ControlClient,
}

impl CatalogClient {
    pub fn connect(via: &Via) -> CliResult<CatalogClient> {
        CatalogClient::find(via)?.ok_or_else(|| {
            "no catalog runs on this node: its program starts the groups itself. `raftctl status` \
             lists them, and `add`, `remove` and `replace` change their members"
                .into()
        })
    }

    /// `None` if the node runs no catalog.
    pub fn find(via: &Via) -> CliResult<Option<CatalogClient>> {
        match via.handler(HANDLER_NAME)? {
            Ok(client) => Ok(Some(CatalogClient { client })),
            Err(error) if error.code == Code::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Waits for as long as the node does: a move may take hours.
    pub fn call(&self, request: &CatalogRequest) -> CliResult<Vec<CatalogGroup>> {
        Ok(CatalogRequest::decode_answer(&self.ask(request)?)?)
    }

    pub fn plan_restore(&self, selection: BackupSelection) -> CliResult<Vec<(u64, RestoreAction)>> {
        Ok(CatalogRequest::decode_plan(&self.ask(&CatalogRequest::PlanRestore(selection))?)?)
    }

    pub fn availabilities(&self) -> CliResult<BTreeMap<u64, Availability>> {
        Ok(CatalogRequest::decode_availabilities(&self.ask(&CatalogRequest::Availabilities)?)?)
    }

    pub fn zones(&self) -> CliResult<Zones> {
        Ok(CatalogRequest::decode_zones(&self.ask(&CatalogRequest::Zones)?)?)
    }

    pub fn list(&self) -> CliResult<Vec<CatalogGroup>> {
        self.call(&CatalogRequest::List).map_err(|error| format!("the catalog: {error}").into())
    }

    /// The id of the catalog's own group, and how many replicas its nodes have yet to delete.
    pub fn id_and_evictions(&self) -> CliResult<(u64, usize)> {
        Ok(CatalogRequest::decode_own(&self.client.call(&CatalogRequest::Own.encode()).wait()?)?)
    }

    fn ask(&self, request: &CatalogRequest) -> Result<Bytes, NodeError> {
        self.client.call(&request.encode()).wait().map_err(NodeError)
    }
}

/// Whether a node has a replica of the group, or is to get one.
pub fn is_on(group: &CatalogGroup, node: u64) -> bool {
    group.members.contains(&node) || group.leaving.contains(&node)
}
