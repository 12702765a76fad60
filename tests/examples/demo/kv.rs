//! A cluster of the key-value programs in `examples`, on the rig.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use libraft_rig::{self as rig, Process, TIMEOUT};

use crate::client::{Client, Status};
use crate::{Failure, new_cluster_key};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The addresses at which a node listens.
#[derive(Clone, Copy)]
pub struct Addresses {
    pub raft: SocketAddr,
    pub clients: SocketAddr,
}

/// Node ids are counted from 1.
pub struct KvCluster {
    pub rig: rig::Cluster,
    nodes: Vec<Addresses>,
    cluster_key: String,
}

impl KvCluster {
    /// A cluster without nodes. Their logs will be in `folder`.
    pub fn new(folder: &Path) -> Result<KvCluster, Failure> {
        let cluster_key = new_cluster_key()
            .map_err(|error| Failure(format!("cannot make a cluster key: {error}")))?;
        Ok(KvCluster { rig: rig::Cluster::new(folder), nodes: Vec::new(), cluster_key })
    }

    /// Adds a node, without starting it. With `None`, it gets free loopback addresses.
    pub fn add(&mut self, addresses: Option<Addresses>) -> Result<(), Failure> {
        let failure = |error| Failure(format!("cannot reserve a port: {error}"));
        let mut reserve = || self.rig.reserve_address().map_err(failure);
        self.nodes.push(match addresses {
            Some(addresses) => addresses,
            None => Addresses { raft: reserve()?, clients: reserve()? },
        });
        Ok(())
    }

    pub fn ids(&self) -> Vec<u64> {
        (1..=self.nodes.len() as u64).collect()
    }

    pub fn addresses(&self, id: u64) -> Addresses {
        self.nodes[id as usize - 1]
    }

    /// Starts a node. `command` names the program, its directory and the address for clients.
    /// `members` are the nodes that form the cluster; the list is empty for a node that joins.
    pub fn start(&mut self, id: u64, mut command: Command, members: &[u64]) -> Result<(), Failure> {
        let failure = |error| Failure(format!("cannot start node {id}: {error}"));
        command.env("LIBRAFT_CLUSTER_KEY", &self.cluster_key);
        command.args(["--node", &id.to_string(), "--listen", &self.addresses(id).raft.to_string()]);
        for member in members {
            command.args(["--member", &format!("{member}={}", self.addresses(*member).raft)]);
        }
        let log = self.rig.open_log(id).map_err(failure)?;
        command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failure)?).stderr(log);
        self.rig.insert(id, Process::spawn(command).map_err(failure)?);
        Ok(())
    }

    /// Waits until `condition` holds for one of `ids`, and returns which. Fails at once if one of
    /// them has exited.
    pub fn wait_for(
        &mut self,
        what: &str,
        ids: &[u64],
        condition: impl Fn(&Status) -> bool,
    ) -> Result<(u64, Status), Failure> {
        let mut clients: Vec<Option<Client>> = ids.iter().map(|_| None).collect();
        let outcome = rig::poll(TIMEOUT, POLL_INTERVAL, || {
            let mut latest = String::new();
            for (&id, client) in ids.iter().zip(&mut clients) {
                if let Err(exited) = self.rig.check_alive(id) {
                    return Ok(Err(Failure(exited)));
                }
                if client.is_none() {
                    *client = Client::connect(self.addresses(id).clients).ok();
                }
                latest = match client.as_mut().map(Client::status) {
                    Some(Ok(status)) if condition(&status) => return Ok(Ok((id, status))),
                    Some(Ok(status)) => format!("node {id} is {}", status.text("role")),
                    Some(Err(error)) => {
                        *client = None;
                        format!("node {id}: {error}")
                    }
                    None => format!("node {id} does not answer"),
                };
            }
            Err(latest)
        });
        outcome.map_err(|latest| {
            let seconds = TIMEOUT.as_secs();
            let logs = self.rig.folder().display();
            Failure(format!("waited {seconds} s for {what}; {latest}; see the logs in {logs}"))
        })?
    }

    pub fn wait_for_leader(&mut self, ids: &[u64]) -> Result<(u64, Status), Failure> {
        self.wait_for("a leader", ids, |status| status.text("role") == "leader")
    }
}
