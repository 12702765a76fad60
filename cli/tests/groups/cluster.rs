//! Nodes in this process, which keep their addresses when they restart.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::machine::{
    AppliedEntry, MachineError, MachineResult, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{
    Bytes, Catalog, Group, GroupOptions, InitialMember, Machine, Node, NodeOptions, Storage,
};
use libraft_rig::{Port, TIMEOUT, poll};
use serde_json::Value;

use crate::restore::Bucket;

/// The id of the catalog's own group.
pub const CATALOG: u64 = 1;

/// Of every group.
pub const PENDING_COUNT_MAX: usize = 256;

/// Remembers the last entry other than `?`, and answers each entry with it.
#[derive(Default)]
pub struct Register(Vec<u8>);

impl StateMachine for Register {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        let apply = |entry: &AppliedEntry| {
            if entry.data != "?" {
                self.0 = entry.data.to_vec();
            }
            Bytes::from(self.0.clone())
        };
        Ok(entries.iter().map(apply).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(&self.0)?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.0.clear();
        Ok(std::io::Read::read_to_end(reader, &mut self.0).map(drop)?)
    }
}

/// What the programs of all nodes share.
#[derive(Default)]
struct Programs {
    /// The node and the group of each call of `delete`.
    deletions: Mutex<Vec<(u64, u64)>>,
    /// The node on which `start` fails, or 0.
    broken_node: AtomicU64,
    refuses_deletions: AtomicBool,
    refuse_emptied_nodes: AtomicBool,
}

struct Registers(u64, Arc<Programs>);

impl GroupFactory for Registers {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        if self.1.broken_node.load(Ordering::SeqCst) == self.0 {
            return Err(MachineError::new("the volume is not mounted"));
        }
        let refuse_emptied_nodes = self.1.refuse_emptied_nodes.load(Ordering::SeqCst);
        let options = GroupOptions { refuse_emptied_nodes, ..group_options(group.group_id) };
        Ok((options, Register::default().into()))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        if self.1.refuses_deletions.load(Ordering::SeqCst) {
            return Err(MachineError::new("the volume is read-only"));
        }
        self.1.deletions.lock().expect("no thread has panicked").push((self.0, group.group_id));
        Ok(())
    }
}

/// No call times out because the host is busy.
fn group_options(group_id: u64) -> GroupOptions {
    GroupOptions {
        proposal_timeout_ms: TIMEOUT.as_millis() as u64,
        pending_count_max: PENDING_COUNT_MAX as u64,
        ..GroupOptions::new(group_id)
    }
}

pub struct Cluster {
    folder: PathBuf,
    key: String,
    ports: Vec<Port>,
    nodes: BTreeMap<u64, Node>,
    catalogs: BTreeMap<u64, Catalog>,
    programs: Arc<Programs>,
    name: &'static str,
    /// Of the catalog.
    voters: [u64; 3],
    archive: Option<Arc<Bucket>>,
    /// For the nodes that are opened from now on.
    pub snapshot_storage: Option<Arc<dyn Storage>>,
    pub zones: BTreeMap<u64, String>,
    /// For the catalogs and groups that are started from now on.
    pub backup_to: Option<Arc<dyn Storage>>,
}

impl Cluster {
    /// Has room for the nodes 1 to 6, and opens none.
    pub fn new(name: &str) -> Cluster {
        let name = format!("groups-{name}-{}", std::process::id());
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::create_dir_all(&folder).expect("the folder is made");
        Cluster {
            folder,
            key: libraft::generate_cluster_key().expect("a key is made"),
            ports: (0..6).map(|_| Port::reserve().expect("a port is free")).collect(),
            nodes: BTreeMap::new(),
            catalogs: BTreeMap::new(),
            programs: Arc::default(),
            name: "orders",
            voters: [1, 2, 3],
            archive: None,
            snapshot_storage: None,
            zones: BTreeMap::new(),
            backup_to: None,
        }
    }

    /// The nodes 1 to 3 vote in the catalog. Any further ones are its learners.
    pub fn with_catalog(name: &str, nodes: u64) -> Cluster {
        Cluster::start_catalog(Cluster::new(name), nodes)
    }

    /// Without a cluster key, an emptied node does not return by itself.
    pub fn with_plain_catalog(name: &str, nodes: u64) -> Cluster {
        let mut cluster = Cluster::new(name);
        cluster.key.clear();
        Cluster::start_catalog(cluster, nodes)
    }

    /// The catalog and its groups have `refuse_emptied_nodes`.
    pub fn with_refusing_catalog(name: &str, nodes: u64) -> Cluster {
        let cluster = Cluster::new(name);
        cluster.programs.refuse_emptied_nodes.store(true, Ordering::SeqCst);
        Cluster::start_catalog(cluster, nodes)
    }

    /// The catalog has `backup_to`, and its groups are backed up all the time.
    pub fn with_archive(
        test: &str,
        name: &'static str,
        voters: [u64; 3],
        archive: &Arc<Bucket>,
    ) -> Cluster {
        let mut cluster = Cluster::new(test);
        cluster.name = name;
        cluster.voters = voters;
        cluster.archive = Some(archive.clone());
        for node_id in voters {
            cluster.open_with_catalog(node_id);
        }
        // It is not healthy while it lacks the groups of the archive.
        for node_id in voters {
            cluster.catalog(node_id).wait_ready(Duration::from_secs(60)).wait().expect("it serves");
        }
        cluster
    }

    pub fn start_catalog(mut cluster: Cluster, nodes: u64) -> Cluster {
        for node_id in 1..=nodes {
            cluster.open_with_catalog(node_id);
        }
        for node_id in 1..=3 {
            cluster.until_healthy(node_id);
        }
        for node_id in 4..=nodes {
            let address = cluster.address(node_id);
            cluster.raftctl(1, &format!("add {node_id} {address} --learner --group {CATALOG}"));
            cluster.until_healthy(node_id);
        }
        cluster
    }

    pub fn open(&mut self, node_id: u64) {
        let node = Node::open(NodeOptions {
            listen_address: self.address(node_id),
            cluster_key: self.key.clone(),
            election_ticks: 20,
            zone: self.zones.get(&node_id).cloned().unwrap_or_default(),
            snapshot_storage: self.snapshot_storage.clone(),
            ..NodeOptions::new(self.name, node_id, self.directory(node_id))
        });
        self.nodes.insert(node_id, node.expect("the node opens"));
    }

    pub fn open_with_catalog(&mut self, node_id: u64) {
        self.open_with_catalog_timeout(node_id, TIMEOUT);
    }

    /// For a call that is expected to time out.
    pub fn open_with_catalog_timeout(&mut self, node_id: u64, timeout: Duration) {
        self.open(node_id);
        let factory = Registers(node_id, self.programs.clone());
        let proposal_timeout_ms = timeout.as_millis() as u64;
        let refuse_emptied_nodes = self.programs.refuse_emptied_nodes.load(Ordering::SeqCst);
        let options = GroupOptions {
            proposal_timeout_ms,
            refuse_emptied_nodes,
            backup_to: self
                .archive
                .as_ref()
                .map(|archive| archive.seen_by(node_id))
                .or(self.backup_to.clone()),
            backup_interval_ms: 100,
            ..self.options(CATALOG, &self.voters)
        };
        let catalog = Catalog::start(self.node(node_id), options, factory);
        self.catalogs.insert(node_id, catalog.expect("the catalog starts"));
    }

    pub fn catalog(&self, node_id: u64) -> &Catalog {
        &self.catalogs[&node_id]
    }

    /// Makes the callback `start` fail on one node, or on none.
    pub fn break_start(&self, node_id: Option<u64>) {
        self.programs.broken_node.store(node_id.unwrap_or(0), Ordering::SeqCst);
    }

    /// Makes the callback `delete` fail on all nodes, or on none.
    pub fn refuse_deletions(&self, refuses: bool) {
        self.programs.refuses_deletions.store(refuses, Ordering::SeqCst);
    }

    /// Starts a group as a program without a catalog does.
    pub fn start_group(&self, node_id: u64, group_id: u64, initial_members: &[u64]) -> Group {
        self.try_start_group(node_id, group_id, initial_members).expect("the group starts")
    }

    pub fn try_start_group(
        &self,
        node_id: u64,
        group_id: u64,
        members: &[u64],
    ) -> libraft::Result<Group> {
        self.node(node_id).start_group(self.options(group_id, members), Register::default())
    }

    fn options(&self, group_id: u64, members: &[u64]) -> GroupOptions {
        let member = |node_id: &u64| InitialMember::new(*node_id, self.address(*node_id));
        let initial_members = members.iter().map(member).collect();
        GroupOptions {
            initial_members,
            backup_to: self.backup_to.clone(),
            ..group_options(group_id)
        }
    }

    pub fn close(&mut self, node_id: u64) {
        self.nodes.remove(&node_id).expect("it is open").close().wait().expect("it closes");
    }

    pub fn close_failed(&mut self, node_id: u64) {
        self.nodes.remove(&node_id).expect("it is open").close().wait().expect_err("it has failed");
    }

    /// Closes a node, and deletes its directory.
    pub fn lose(&mut self, node_id: u64) {
        self.close(node_id);
        std::fs::remove_dir_all(self.directory(node_id)).expect("it is deleted");
    }

    pub fn node(&self, node_id: u64) -> &Node {
        &self.nodes[&node_id]
    }

    pub fn address(&self, node_id: u64) -> String {
        self.ports[node_id as usize - 1].address.to_string()
    }

    pub fn directory(&self, node_id: u64) -> PathBuf {
        self.folder.join(format!("node-{node_id}"))
    }

    /// What this node has in a group's register.
    pub fn read(&self, node_id: u64, group_id: u64) -> String {
        self.write(node_id, group_id, "?")
    }

    pub fn write(&self, node_id: u64, group_id: u64, text: &str) -> String {
        let done = eventually(|| {
            let group = self.node(node_id).group(group_id).ok_or("the group does not run")?;
            group.propose(text.as_bytes()).wait().map_err(|error| error.message)
        });
        String::from_utf8_lossy(&done.result).into()
    }

    /// The groups whose states a node was asked to delete.
    pub fn deleted_on(&self, node_id: u64) -> Vec<u64> {
        let all = self.programs.deletions.lock().expect("no thread has panicked");
        let mut ids: Vec<u64> = all.iter().filter(|it| it.0 == node_id).map(|it| it.1).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    pub fn until_deleted(&self, node_id: u64, group_ids: &[u64]) {
        eventually(|| match self.deleted_on(node_id) {
            deleted if deleted == group_ids => Ok(()),
            deleted => Err(format!("node {node_id} has deleted {deleted:?}")),
        })
    }

    /// Runs a command on a node, in the folder that contains the directories of all nodes.
    pub fn output(&self, node_id: u64, words: &str) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(words.split(' ')).env("LIBRAFT_DIRECTORY", self.directory(node_id));
        command.current_dir(&self.folder).output().expect("raftctl runs")
    }

    /// Runs a command on a node. Returns whether it has succeeded, and its output.
    pub fn run(&self, node_id: u64, words: &str) -> (bool, String) {
        let output = self.output(node_id, words);
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.success(), text.expect("it is UTF-8"))
    }

    pub fn raftctl(&self, node_id: u64, words: &str) -> String {
        let (succeeded, output) = self.run(node_id, words);
        assert!(succeeded, "{words}: {output}");
        output
    }

    pub fn refused(&self, node_id: u64, words: &str) -> String {
        let (succeeded, output) = self.run(node_id, words);
        assert!(!succeeded, "{words}: {output}");
        output
    }

    pub fn json(&self, node_id: u64, words: &str) -> Value {
        let output = self.output(node_id, &format!("{words} --json"));
        assert!(output.status.success(), "{words}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{words}: {output:?}"))
    }

    /// Repeats a command until it prints this text. Returns its output.
    pub fn until(&self, node_id: u64, words: &str, text: &str) -> String {
        eventually(|| match self.run(node_id, words).1 {
            output if output.contains(text) => Ok(output),
            output => Err(format!("{words} on node {node_id} lacks {text:?}: {output}")),
        })
    }

    pub fn until_healthy(&self, node_id: u64) {
        self.until(node_id, "health", "the node and its groups work");
    }

    /// The nodes of a group's voters, and those of its learners.
    pub fn members(&self, node_id: u64, group_id: u64) -> (Vec<u64>, Vec<u64>) {
        let group = self.json(node_id, &format!("members --group {group_id}"));
        let with = |role: &str| {
            let members = group["members"].as_array().into_iter().flatten();
            let ids =
                members.filter(|it| it["role"] == role).filter_map(|it| it["node_id"].as_u64());
            let mut ids: Vec<u64> = ids.collect();
            ids.sort_unstable();
            ids
        };
        (with("voter"), with("learner"))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in std::mem::take(&mut self.nodes).into_values() {
            let _ = node.close().wait();
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

pub fn eventually<T>(attempt: impl FnMut() -> Result<T, String>) -> T {
    poll(TIMEOUT, Duration::from_millis(50), attempt).unwrap_or_else(|why| panic!("{why}"))
}
