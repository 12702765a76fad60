//! A node, and the nodes that an environment has open.

use std::collections::HashMap;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::Arc;
use std::time::Duration;

use libraft::lock::{Mutex, MutexGuard};
use libraft::{Code, Credentials, Error, Health, Node, NodeOptions, Result};
use napi::bindgen_prelude::{BigInt, Either, Object};
use napi_derive::napi;

use crate::connector::{accept, duplicate};
use crate::error::{caught, NativeError};
use crate::group::NativeGroup;
use crate::interface::options::group_options;
use crate::interface::status::NativeNodeStatus;
use crate::machine::{self, HostId, JsMachine};
use crate::mailbox::{CallId, Item, Mailbox};
use crate::options::{id, invalid, size};

#[napi(object, object_from_js = false)]
pub struct NativeHealth {
    pub healthy: bool,
    pub can_stop: bool,
    pub problems: Vec<String>,
}

#[napi]
pub struct NativeNode {
    node: Node,
    number: u64,
    nodes: Arc<OpenNodes>,
    mailbox: Arc<Mailbox>,
}

#[napi]
impl NativeNode {
    /// Starts a group, whose state machine has the number `host` in JavaScript. `MachineDropped`
    /// follows exactly once, even if the group cannot be started.
    #[napi(catch_unwind)]
    pub fn start_group(
        &self,
        options: Object<'_>,
        host: u32,
        kind: String,
    ) -> Either<NativeGroup, NativeError> {
        match self.start(&options, host, &kind) {
            Ok(group) => Either::A(group),
            Err(error) => Either::B(error.into()),
        }
    }

    fn start(&self, options: &Object<'_>, host: HostId, kind: &str) -> Result<NativeGroup> {
        let mailbox = self.mailbox.clone();
        let kind = machine::kind(kind);
        let mut machine = JsMachine { mailbox, host, kind: Default::default() };
        machine.kind = kind.map_err(|error| invalid(error.message))?;
        let group =
            self.node.start_group(group_options(options)?, libraft::Machine::deferred(machine))?;
        Ok(NativeGroup::new(group, host, self.mailbox.clone()))
    }

    #[napi(catch_unwind)]
    pub fn status(&self) -> Either<NativeNodeStatus, NativeError> {
        match self.node.status() {
            Ok(status) => Either::A(status.into()),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn forget_group(&self, call: u32, group_id: BigInt) {
        let mailbox = self.mailbox.clone();
        let done = move |result| mailbox.finish(call, result);
        let forget = |group_id| self.node.forget_group(group_id).on_complete(done);
        if let Err(error) = id("groupId", &group_id).and_then(forget) {
            self.mailbox.finish(call, Err(error));
        }
    }

    #[napi(catch_unwind)]
    pub fn limit_snapshots(
        &self,
        send_bytes_per_second: i64,
        receive_bytes_per_second: i64,
    ) -> Option<NativeError> {
        let limits = size("sendBytesPerSecond", send_bytes_per_second)
            .and_then(|send| Ok((send, size("receiveBytesPerSecond", receive_bytes_per_second)?)));
        match limits {
            Ok((send, receive)) => {
                self.node.limit_snapshots(send, receive);
                None
            }
            Err(error) => Some(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn metrics(&self) -> Either<String, NativeError> {
        match self.node.metrics() {
            Ok(text) => Either::A(text),
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn health(&self) -> Either<NativeHealth, NativeError> {
        match self.node.health() {
            Ok(Health { healthy, can_stop, problems }) => {
                Either::A(NativeHealth { healthy, can_stop, problems })
            }
            Err(error) => Either::B(error.into()),
        }
    }

    #[napi(catch_unwind)]
    pub fn set_credentials(
        &self,
        cluster_key: String,
        certificate: String,
        private_key: String,
        authorities: String,
    ) -> Option<NativeError> {
        let made = Credentials::new(cluster_key, certificate, private_key, authorities);
        made.and_then(|made| self.node.set_credentials(&made)).err().map(Into::into)
    }

    /// The socket with this descriptor stays JavaScript's.
    #[napi(catch_unwind)]
    pub fn accept(&self, descriptor: i32, already_read: &[u8]) -> Option<NativeError> {
        // SAFETY: `lib/connector.ts` has just read it from an open socket.
        accept(&self.node, unsafe { duplicate(descriptor) }, already_read).err().map(Into::into)
    }

    #[napi(catch_unwind)]
    pub fn close(&self, call: u32) {
        let (mailbox, nodes, number) = (self.mailbox.clone(), self.nodes.clone(), self.number);
        let closing = self.node.close().on_complete(move |result| {
            nodes.forget(number);
            mailbox.finish(call, result);
        });
        if let Err(error) = closing {
            self.mailbox.finish(call, Err(error));
        }
    }
}

/// The open nodes of one environment. They must be closed when it ends.
#[derive(Default)]
pub struct OpenNodes(Mutex<State>);

#[derive(Default)]
struct State {
    last: u64,
    nodes: HashMap<u64, Node>,
    /// The environment is ending.
    ended: bool,
}

impl OpenNodes {
    /// Opens a node on a separate thread, because that takes a while, and posts the result.
    pub fn open(self: &Arc<Self>, mailbox: &Arc<Mailbox>, call: CallId, options: NodeOptions) {
        let (nodes, opening) = (self.clone(), mailbox.clone());
        let body = move || {
            let opened = caught(|| Node::open(options).and_then(|node| nodes.remember(node)));
            opening.post(match opened {
                Ok((node, number)) => Item::Opened(call, node, number),
                Err(error) => Item::Failed(call, error),
            });
        };
        let spawned = std::thread::Builder::new().name("libraft-opening".to_owned()).spawn(body);
        if let Err(error) = spawned {
            let error = Error::of_system("cannot start a thread", &error);
            mailbox.post(Item::Failed(call, error));
        }
    }

    fn remember(&self, node: Node) -> Result<(Node, u64)> {
        let mut state = self.lock();
        if state.ended {
            drop(state);
            return node.close().wait().and(Err(ended()));
        }
        state.last += 1;
        let number = state.last;
        state.nodes.insert(number, node.clone());
        Ok((node, number))
    }

    fn forget(&self, number: u64) {
        let node = self.lock().nodes.remove(&number);
        drop(node);
    }

    pub fn native(self: &Arc<Self>, node: Node, number: u64, mailbox: &Arc<Mailbox>) -> NativeNode {
        NativeNode { node, number, nodes: self.clone(), mailbox: mailbox.clone() }
    }

    /// Begins to close all nodes. Use the returned value to wait for them.
    pub fn end(&self) -> Closing {
        let mut state = self.lock();
        state.ended = true;
        let nodes = std::mem::take(&mut state.nodes);
        drop(state);
        let (sender, receiver) = mpsc::channel();
        for node in nodes.into_values() {
            let sender = sender.clone();
            // Dropping the last sender ends the wait. A refused close drops it too.
            let _ = node.close().on_complete(move |_| drop(sender));
        }
        Closing(receiver)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

/// Nodes that are being closed. Each one holds a sender until it is closed.
pub struct Closing(mpsc::Receiver<()>);

impl Closing {
    /// Returns whether all nodes were closed in time.
    pub fn wait(self, timeout: Duration) -> bool {
        self.0.recv_timeout(timeout) == Err(RecvTimeoutError::Disconnected)
    }
}

pub fn ended() -> Error {
    Error::rejected(Code::Closed, "the JavaScript environment is ending: nothing can be opened")
}
