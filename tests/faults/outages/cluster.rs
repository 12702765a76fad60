//! The nodes: processes of the key-value store with default options, each at its own
//! place in the network.

use std::net::SocketAddr;
use std::path::Path;

use libraft_demo::Failure;
use libraft_demo::client::{Client, RequestError, Status};
use libraft_demo::kv::KvCluster;
use libraft_processes::disks::{DiskFault, Disks};

use crate::network::{self, Place};

/// Nodes are counted from 1.
pub struct Cluster {
    program: String,
    kv: KvCluster,
    places: Vec<Place>,
    disks: Disks,
}

impl Cluster {
    /// Starts the nodes, all with the same initial members, and waits until they have
    /// formed the group.
    pub fn form(program: &str, folder: &Path, nodes: usize) -> Result<Cluster, Failure> {
        std::fs::create_dir_all(folder)
            .map_err(|error| Failure(format!("{}: {error}", folder.display())))?;
        network::make_switch()?;
        let mut cluster = Cluster {
            program: program.to_string(),
            kv: KvCluster::new(folder)?,
            places: (1..=nodes).map(Place::new).collect::<Result<_, Failure>>()?,
            disks: Disks::new(folder),
        };
        for place in &cluster.places {
            cluster.kv.add(place.addresses())?;
        }
        for node in 1..=nodes {
            cluster.start(node)?;
        }
        let is_formed = |status: &Status| status.text("role") != "forming";
        for id in cluster.kv.ids() {
            cluster.kv.wait_for("the group to form", &[id], is_formed)?;
        }
        Ok(cluster)
    }

    pub fn clients(&self, node: usize) -> SocketAddr {
        self.kv.addresses(node as u64).clients
    }

    pub fn place(&self, node: usize) -> &Place {
        &self.places[node - 1]
    }

    pub fn term(&self, node: usize) -> Result<u64, Failure> {
        Ok(self.status(node)?.number("term")?)
    }

    pub fn start(&mut self, node: usize) -> Result<(), Failure> {
        let mut command = self.place(node).command(&self.program);
        command.args(["--clients", &self.clients(node).to_string()]);
        command.arg("--directory").arg(self.kv.rig.directory(node as u64));
        self.disks.apply(&mut command, node - 1);
        self.kv.start(node as u64, command, &self.kv.ids())
    }

    /// Sends SIGTERM to a node, waits until it has exited, and restarts it.
    pub fn restart(&mut self, node: usize) -> Result<(), Failure> {
        self.kv.rig.terminate(&[node as u64]).map_err(Failure)?;
        self.start(node)
    }

    pub fn kill(&mut self, node: usize) {
        self.kv.rig.kill(node as u64);
    }

    pub fn signal(&self, node: usize, signal: i32) {
        self.kv.rig.signal(node as u64, signal);
    }

    pub fn set_disk(&self, node: usize, fault: DiskFault) {
        self.disks.set(node - 1, fault);
    }

    /// Waits until all nodes agree on the leader and none lags behind. Returns the leader.
    pub fn settle(&mut self) -> Result<usize, Failure> {
        let mut leader = 0;
        for id in self.kv.ids() {
            let has_leader = |status: &Status| status.text("leader") != "0";
            let (_, status) = self.kv.wait_for("a leader", &[id], has_leader)?;
            leader = leader.max(status.number("leader")? as usize);
        }
        let index = self.status(leader)?.number("commit")?;
        let is_there = |status: &Status| {
            status.number("commit").is_ok_and(|commit| commit >= index)
                && status.text("leader") == leader.to_string()
        };
        for id in self.kv.ids() {
            self.kv.wait_for("all to follow one leader", &[id], is_there)?;
        }
        Ok(leader)
    }

    fn status(&self, node: usize) -> Result<Status, RequestError> {
        Client::connect(self.clients(node))?.status()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in 1..=self.places.len() {
            self.kill(node);
        }
        // Nothing else uses the switch. Anything left of it disappears with the namespace.
        let _ = network::remove_switch();
    }
}
