//! Tests what happens when the application's log callback panics on the library's event loop.

mod support;

use std::io::Write as _;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use libraft::machine::{Machine, MachineKind, Opened, Reply, Request, RequestHandler};
use libraft::{Code, GroupOptions, Node};
use support::{
    Behaviour, Folder, TIMEOUT, callback, group_options, members_of, node_options, propose,
    recorder,
};
use tracing::span;

static ARMED: AtomicBool = AtomicBool::new(false);

/// Panics on the event loop once it is armed.
struct Grenade;

impl tracing::Subscriber for Grenade {
    fn enabled(&self, _: &tracing::Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn event(&self, event: &tracing::Event<'_>) {
        let thread = std::thread::current();
        // The standby thread runs the event loop while the worker waits for the disk.
        let on_loop = matches!(thread.name(), Some("libraft-worker" | "libraft-standby"));
        // A panic inside a replica is caught, and stops only that replica.
        let in_replica = ["libraft::raft", "libraft::replica"]
            .iter()
            .any(|target| event.metadata().target().starts_with(target));
        if on_loop && !in_replica && ARMED.swap(false, Ordering::SeqCst) {
            panic!("on purpose");
        }
    }

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

/// Never answers `open`.
#[derive(Default)]
struct Closed {
    asked: Arc<Mutex<Vec<Reply<Opened>>>>,
}

impl RequestHandler for Closed {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn handle(&mut self, request: Request) {
        if let Request::Open(reply) = request {
            self.asked.lock().unwrap().push(reply);
        }
    }
}

#[test]
fn a_panic_on_the_event_loop_closes_the_node_and_leaves_no_caller_waiting() {
    tracing::subscriber::set_global_default(Grenade).unwrap();
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let members = members_of(std::slice::from_ref(&node));
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(group_options(&members), machine).unwrap();
    propose(&group, "kept").unwrap();
    let options = |group_id| GroupOptions { group_id, ..group_options(&members) };
    let opening = node.start_group(options(2), Machine::deferred(Closed::default())).unwrap();
    let (waits, waiting) = callback();
    opening.propose(b"x").on_complete(waits).unwrap();

    ARMED.store(true, Ordering::SeqCst);
    // Garbage makes the event loop log a warning, which calls the armed subscriber.
    let mut stranger = TcpStream::connect(node.status().unwrap().address).unwrap();
    stranger.write_all(&[b'x'; 100]).unwrap();
    assert_eq!(waiting.recv_timeout(TIMEOUT).unwrap().unwrap_err().code, Code::Closed);
    let (closed, has_closed) = mpsc::channel();
    let again = node.clone();
    std::thread::spawn(move || closed.send(again.close().wait()).unwrap());
    let error = has_closed.recv_timeout(TIMEOUT).expect("close returns").unwrap_err();
    assert_eq!(error.code, Code::Panicked);
    assert!(probe.is_dropped());
    opening.stop().wait().unwrap();
    group.stop().wait().unwrap();
    assert_eq!(propose(&group, "x").unwrap_err().code, Code::Closed);
    assert_eq!(node.status().unwrap().failure.unwrap().code, Code::Panicked);

    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (machine, probe) = recorder(Behaviour::default());
    let group = node.start_group(GroupOptions { group_id: 1, ..Default::default() }, machine);
    group.unwrap().wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(probe.texts(), ["kept"]);
    node.close().wait().unwrap();
}
