//! The nodes: processes of the key-value store with default options, each at its own
//! place in the network.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use libraft_demo::client::{Client, RequestError, Status};
use libraft_demo::{new_cluster_key, Failure};
use libraft_tests::disks::{DiskFault, Disks};
use libraft_tests::process::Process;

use crate::network::{self, Place};

const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Nodes are counted from 1.
pub struct Cluster {
    program: String,
    folder: PathBuf,
    places: Vec<Place>,
    processes: Vec<Option<Process>>,
    disks: Disks,
    cluster_key: String,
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
            folder: folder.to_path_buf(),
            places: (1..=nodes).map(Place::new).collect::<Result<_, Failure>>()?,
            processes: (0..nodes).map(|_| None).collect(),
            disks: Disks::new(folder),
            cluster_key: new_cluster_key()
                .map_err(|error| Failure(format!("cannot make a cluster key: {error}")))?,
        };
        (1..=nodes).try_for_each(|node| cluster.start(node))?;
        for node in 1..=nodes {
            cluster
                .wait_for("the group to form", node, |status| status.text("role") != "forming")?;
        }
        Ok(cluster)
    }

    pub fn nodes(&self) -> usize {
        self.places.len()
    }

    pub fn clients(&self, node: usize) -> std::net::SocketAddr {
        self.places[node - 1].clients
    }

    pub fn place(&self, node: usize) -> &Place {
        &self.places[node - 1]
    }

    pub fn term(&self, node: usize) -> Result<u64, Failure> {
        Ok(self.status(node)?.number("term")?)
    }

    pub fn start(&mut self, node: usize) -> Result<(), Failure> {
        let place = &self.places[node - 1];
        let fail = |error: std::io::Error| Failure(format!("node {node}: {error}"));
        let log = self.folder.join(format!("node-{node}.log"));
        let log = File::options().create(true).append(true).open(log).map_err(fail)?;
        let mut command = place.command(&self.program);
        let directory = self.folder.join(format!("node-{node}"));
        command.args(["--node", &node.to_string(), "--listen", &place.raft.to_string()]);
        command.args(["--clients", &place.clients.to_string()]);
        command.env("LIBRAFT_CLUSTER_KEY", &self.cluster_key);
        command.arg("--directory").arg(directory);
        for (member, place) in (1..).zip(&self.places) {
            command.args(["--member", &format!("{member}={}", place.raft)]);
        }
        self.disks.apply(&mut command, node - 1);
        command.stderr(log);
        self.processes[node - 1] = Some(Process::run(command));
        Ok(())
    }

    /// Sends SIGTERM to a node, waits until it has exited, and restarts it.
    pub fn restart(&mut self, node: usize) -> Result<(), Failure> {
        if let Some(process) = self.processes[node - 1].take() {
            process.signal(libc::SIGTERM);
            process.reap();
        }
        self.start(node)
    }

    pub fn kill(&mut self, node: usize) {
        if let Some(process) = self.processes[node - 1].take() {
            process.signal(libc::SIGKILL);
            process.reap();
        }
    }

    pub fn signal(&self, node: usize, signal: i32) {
        if let Some(process) = &self.processes[node - 1] {
            process.signal(signal);
        }
    }

    pub fn set_disk(&self, node: usize, fault: DiskFault) {
        self.disks.set(node - 1, fault);
    }

    /// Waits until all nodes agree on the leader and none lags behind. Returns the leader.
    pub fn settle(&mut self) -> Result<usize, Failure> {
        let leader = (1..=self.nodes()).try_fold(0, |leader, node| {
            let status = self.wait_for("a leader", node, |status| status.text("leader") != "0")?;
            Ok::<u64, Failure>(leader.max(status.number("leader")?))
        })? as usize;
        let index = self.status(leader)?.number("commit")?;
        for node in 1..=self.nodes() {
            let is_there = |status: &Status| {
                status.number("commit").is_ok_and(|commit| commit >= index)
                    && status.text("leader") == leader.to_string()
            };
            self.wait_for("all to follow one leader", node, is_there)?;
        }
        Ok(leader)
    }

    fn wait_for(
        &self,
        what: &str,
        node: usize,
        condition: impl Fn(&Status) -> bool,
    ) -> Result<Status, Failure> {
        let until = Instant::now() + TIMEOUT;
        loop {
            let status = self.status(node);
            match status {
                Ok(status) if condition(&status) => return Ok(status),
                status if Instant::now() > until => {
                    let last = match status {
                        Ok(status) => format!("it is {}", status.text("role")),
                        Err(error) => error.to_string(),
                    };
                    let seconds = TIMEOUT.as_secs();
                    let log = self.folder.join(format!("node-{node}.log"));
                    let message = format!("node {node}: waited {seconds} s for {what}; {last}");
                    return Err(Failure(format!("{message}; see {}", log.display())));
                }
                _ => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    fn status(&self, node: usize) -> Result<Status, RequestError> {
        Client::connect(self.clients(node))?.status()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (1..=self.nodes()).for_each(|node| self.kill(node));
        // Nothing else uses the switch. Anything left of it disappears with the namespace.
        let _ = network::remove_switch();
    }
}
