//! A replicated counter on tokio: three nodes in one process, and many tasks that propose at once.
//!
//! ```sh
//! cd examples/tokio && cargo run -- target/data
//! ```
//!
//! libraft has threads of its own, and needs nothing from the runtime. The state machine here is a
//! task, so it could await a database while it applies entries. One that does not need to await is
//! simpler: see `examples/hello/hello.rs`.

use std::error::Error;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::time::Duration;

use libraft::machine::{Apply, MachineKind, MachineResult, Opened, Request, RequestHandler};
use libraft::{Group, GroupEvent, GroupOptions, Machine, Node, NodeOptions};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinSet, spawn_blocking};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Passes the library's requests to a task. The library sends the next request only after the
/// previous one was answered, so the channel holds at most one.
struct ToTask(mpsc::UnboundedSender<Request>);

impl RequestHandler for ToTask {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn quick(&self) -> bool {
        true
    }

    fn handle(&mut self, request: Request) {
        // If the task has ended, the request is dropped, which fails it.
        let _ = self.0.send(request);
    }
}

/// The state machine: every entry adds one. It ends when the group stops.
async fn count(mut requests: mpsc::UnboundedReceiver<Request>, counter: watch::Sender<u64>) {
    while let Some(request) = requests.recv().await {
        let counter = counter.clone();
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            Request::Apply(Apply { entries, reply, .. }) => {
                let add_one = |_| {
                    counter.send_modify(|value| *value += 1);
                    Ok(counter.borrow().to_string().into())
                };
                reply.send(Ok(entries.iter().map(add_one).collect()));
            }
            // The streams of snapshots block, so they are used on tokio's blocking threads.
            Request::SaveSnapshot(mut writer, reply) => {
                let bytes = counter.borrow().to_le_bytes();
                spawn_blocking(move || {
                    let written = writer.write_all(&bytes).map_err(Into::into);
                    reply.send(written.map(|()| writer.finish()));
                });
            }
            Request::RestoreSnapshot(reader, reply) => {
                spawn_blocking(move || reply.send(restore(reader, &counter)));
            }
            // Only the other kinds of state machine get other requests.
            _ => {}
        }
    }
}

fn restore(mut reader: impl Read, counter: &watch::Sender<u64>) -> MachineResult<()> {
    let mut bytes = [0; 8];
    reader.read_exact(&mut bytes)?;
    counter.send_replace(u64::from_le_bytes(bytes));
    Ok(())
}

/// Proposes until the entry is applied, as long as that cannot apply it twice.
async fn add_one(group: Group) -> libraft::Result<()> {
    loop {
        match group.propose("+1").await {
            Err(error) if error.retriable() => group.wait_for_room(Duration::from_secs(30)).await?,
            result => return result.map(drop),
        };
    }
}

async fn run(directory: PathBuf) -> Result<()> {
    let mut nodes = Vec::new();
    let mut members = Vec::new();
    for node_id in 1..=3 {
        let options = NodeOptions::new("tokio", node_id, directory.join(node_id.to_string()));
        // `open` reads the data directory, so it blocks.
        let node = spawn_blocking(|| Node::open(options)).await??;
        members.push((node_id, node.status()?.address));
        nodes.push(node);
    }

    let mut replicas = Vec::new();
    for node in &nodes {
        let (requests, receiver) = mpsc::unbounded_channel();
        let (counter, value) = watch::channel(0);
        tokio::spawn(count(receiver, counter));
        let options = GroupOptions::new(1).with_initial_members(members.clone());
        replicas.push((node.start_group(options, Machine::deferred(ToTask(requests)))?, value));
    }

    // Any member may propose.
    let mut clients = JoinSet::new();
    for (group, _) in &replicas {
        group.wait_ready(Duration::from_secs(60)).await?;
        for _ in 0..100 {
            clients.spawn(add_one(group.clone()));
        }
    }
    while let Some(added) = clients.join_next().await {
        added??;
    }

    // After `read_index`, the local state has every entry that was acknowledged before.
    for (node_id, (group, value)) in (1..).zip(&replicas) {
        group.read_index().await?;
        println!("node {node_id}: the counter is {}", *value.borrow());
    }

    let (group, _) = &replicas[0];
    let mut events = group.events()?.into_stream();
    group.take_snapshot().await?;
    while let Some(event) = events.recv().await {
        if let GroupEvent::SnapshotTaken { .. } = event {
            println!("node 1 took a snapshot");
            break;
        }
    }

    for node in &nodes {
        node.close().await?;
    }
    Ok(())
}

fn main() -> Result<()> {
    let directory = std::env::args_os().nth(1).ok_or("usage: counter DIRECTORY")?;
    tokio::runtime::Runtime::new()?.block_on(run(directory.into()))
}
