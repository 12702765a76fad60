//! The nodes of one run of a scenario: their folders, ports and processes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::Duration;

use libraft_rig::Port;

use crate::Outcome;
use crate::driver::Driver;
use crate::expectation::describe;
use crate::pool::Pool;
use crate::process::{Answer, Process};
use crate::relay::Relay;
use crate::scenario::Settings;

/// How long an answer, or the start of a driver, may take. Thirty drivers may start at once, and on
/// a busy machine a JVM among them has needed more than a minute.
pub const TIMEOUT: Duration = Duration::from_secs(180);

/// Codes of callbacks that failed.
const CALLBACK_FAILURES: &[&str] =
    &["APPLY_FAILED", "OPEN_FAILED", "SAVE_FAILED", "RESTORE_FAILED", "SYNC_FAILED"];

pub struct Cluster<'a> {
    pub settings: Settings,
    /// The languages of the nodes, from node 1 on. If there are more nodes than languages,
    /// the list repeats.
    pub drivers: Vec<Driver>,
    folder: PathBuf,
    pool: &'a mut Pool,
    places: BTreeMap<u64, Place>,
    /// By node. If all nodes share one process, its key is 0.
    processes: BTreeMap<u64, Process>,
    /// Nodes that were opened and are still held by their process.
    opened: BTreeSet<u64>,
    /// The stores that may be open: the node whose process has each, and its own node id.
    stores: BTreeSet<(u64, u64)>,
    occupied: Vec<TcpListener>,
}

struct Place {
    port: Port,
    relay: Option<Relay>,
}

impl<'a> Cluster<'a> {
    pub fn new(
        settings: Settings,
        drivers: Vec<Driver>,
        folder: PathBuf,
        pool: &'a mut Pool,
    ) -> Outcome<Cluster<'a>> {
        std::fs::create_dir_all(&folder)?;
        Ok(Cluster {
            settings,
            drivers,
            folder,
            pool,
            places: BTreeMap::new(),
            processes: BTreeMap::new(),
            opened: BTreeSet::new(),
            stores: BTreeSet::new(),
            occupied: Vec::new(),
        })
    }

    pub fn driver(&self, node: u64) -> &Driver {
        &self.drivers[(node as usize).saturating_sub(1) % self.drivers.len()]
    }

    /// The node's data directory.
    pub fn directory(&self, node: u64) -> PathBuf {
        self.folder.join(format!("node-{node}"))
    }

    /// The folder for the on-disk state machine of a group on the node. Creates it.
    pub fn state(&self, node: u64, group: &str) -> Outcome<PathBuf> {
        let folder = self.folder.join(format!("state-{node}-{group}"));
        std::fs::create_dir_all(&folder)?;
        Ok(folder)
    }

    pub fn listen_address(&mut self, node: u64) -> Outcome<SocketAddr> {
        Ok(self.place(node)?.port.address)
    }

    /// The address at which other nodes reach the node.
    pub fn address(&mut self, node: u64) -> Outcome<SocketAddr> {
        let place = self.place(node)?;
        Ok(place.relay.as_ref().map_or(place.port.address, |relay| relay.address))
    }

    pub fn relay(&mut self, node: u64) -> Outcome<&Relay> {
        self.place(node)?.relay.as_ref().ok_or_else(|| "the scenario has no relays".into())
    }

    /// The process of a node; a new one if there is none.
    pub fn process(&mut self, node: u64) -> Outcome<&mut Process> {
        let key = self.key(node);
        if !self.processes.contains_key(&key) {
            let driver = self.driver(node).clone();
            let process = self.pool.take(&driver)?;
            self.processes.insert(key, process);
        }
        self.processes.get_mut(&key).ok_or_else(|| "the process is gone".into())
    }

    pub fn ask(&mut self, node: u64, request: &str) -> Outcome<u64> {
        self.process(node)?.ask(request)
    }

    pub fn wait(&mut self, node: u64, request: u64) -> Outcome<Answer> {
        self.process(node)?.wait(request, TIMEOUT)
    }

    pub fn call(&mut self, node: u64, request: &str) -> Outcome<Answer> {
        self.process(node)?.call(request, TIMEOUT)
    }

    /// Records what must be closed and destroyed at the end.
    pub fn note(&mut self, node: u64, command: &str, answer: &Answer) -> Outcome<()> {
        match command {
            "open" if answer.ok => {
                self.opened.insert(node);
            }
            "close" if answer.ok => {
                self.opened.remove(&node);
            }
            "start_group" => {
                let process = self.process(node)?;
                process.attempted += 1;
                process.started += u64::from(answer.ok);
            }
            _ => {}
        }
        Ok(())
    }

    pub fn note_store(&mut self, node: u64, node_id: u64) {
        self.stores.insert((node, node_id));
    }

    /// Kills the process with SIGKILL, like a crash.
    pub fn kill(&mut self, node: u64) {
        self.processes.remove(&self.key(node));
        let together = self.settings.together;
        self.opened.retain(|opened| !together && *opened != node);
        self.stores.retain(|(opened, _)| !together && *opened != node);
    }

    pub fn wipe(&self, node: u64) -> Outcome<()> {
        Ok(std::fs::remove_dir_all(self.directory(node))?)
    }

    /// Listens at the address that the node wants.
    pub fn occupy(&mut self, node: u64) -> Outcome<()> {
        let address = self.listen_address(node)?;
        self.occupied.push(TcpListener::bind(address)?);
        Ok(())
    }

    /// Closes what is open, checks that every state machine was destroyed once, and returns the
    /// processes to the pool.
    pub fn clear(mut self) -> Outcome<()> {
        let mut closing = Vec::new();
        for (node, node_id) in std::mem::take(&mut self.stores) {
            closing.push((node, self.ask(node, &format!("store_close node={node_id}"))?));
        }
        for node in std::mem::take(&mut self.opened) {
            closing.push((node, self.ask(node, &format!("close node={node} how=wait"))?));
        }
        for (node, request) in closing {
            let answer = self.wait(node, request)?;
            // A binding may report a callback's exception from close. The node is still closed.
            let code = answer.words.get("code").unwrap_or_default();
            if !answer.ok && !CALLBACK_FAILURES.contains(&code) {
                return Err(format!("node {node} does not close: {}", describe(&answer)).into());
            }
        }
        for (_, mut process) in std::mem::take(&mut self.processes) {
            check_destroyed(&mut process)?;
            process.forget_events();
            self.pool.give_back(process);
        }
        // The files of a successful run are not needed any more.
        Ok(std::fs::remove_dir_all(&self.folder)?)
    }

    fn key(&self, node: u64) -> u64 {
        if self.settings.together { 0 } else { node }
    }

    fn place(&mut self, node: u64) -> Outcome<&mut Place> {
        if !self.places.contains_key(&node) {
            let port = Port::reserve()?;
            let relay = self.settings.relays.then(|| Relay::start(port.address)).transpose()?;
            self.places.insert(node, Place { port, relay });
        }
        self.places.get_mut(&node).ok_or_else(|| "the node has no place".into())
    }
}

/// Checks that each state machine that was started is destroyed once. If a group could not be
/// started, the library may or may not have taken ownership of its state machine, so the
/// count has a range.
fn check_destroyed(process: &mut Process) -> Outcome<()> {
    let deadline = std::time::Instant::now() + TIMEOUT;
    loop {
        let answer = process.call("destroyed", TIMEOUT)?;
        let count = answer.words.get("count").and_then(|count| count.parse::<u64>().ok());
        let started = process.started;
        let attempted = process.attempted;
        match count {
            Some(count) if (started..=attempted).contains(&count) => return Ok(()),
            // An unreferenced node may close a little later.
            Some(count) if count < started && std::time::Instant::now() < deadline => {
                std::thread::sleep(Duration::from_millis(20));
            }
            _ => {
                return Err(process
                    .explain(&format!(
                        "{started} machines were started, and {count:?} destroyed: {answer:?}"
                    ))
                    .into());
            }
        }
    }
}
