//! The program's objects that have callbacks, and the requests to call them.

use std::sync::Arc;
use std::sync::mpsc::Sender;

use libraft::internals::lock::Mutex;
use libraft::machine::{AnyReply, MachineError, Opened, Reply, StateGuard};
use libraft::{Code, Error, GroupOptions, Machine, Result};
use libraft_shared::Value;

use crate::machine::{View, machine_error};
use crate::mailbox::{Arguments, Item, Mailbox};
use crate::stream::Stream;
use crate::value::Js;

// A number of JavaScript represents these exactly.
pub type HostId = i64;
pub type RequestId = i64;

/// A state machine, a factory or a storage in JavaScript. Each request holds its host, so that is
/// dropped only after its last callback has ended.
pub struct Host {
    pub mailbox: Arc<Mailbox>,
    pub id: HostId,
    /// Protects the files of a stopped state machine until its `destroy` has ended.
    pub guard: Mutex<Option<StateGuard>>,
}

impl Host {
    pub fn ask(self: &Arc<Host>, method: &'static str, arguments: Vec<Value>, waiter: Waiter) {
        self.post(method, Arguments::Values(arguments), waiter);
    }

    pub fn post(self: &Arc<Host>, method: &'static str, arguments: Arguments, waiter: Waiter) {
        self.mailbox.post(Item::Request(Request { waiter, host: self.clone(), method }, arguments));
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.mailbox.post(Item::Dropped(self.id, self.guard.lock().take()));
    }
}

/// A callback that JavaScript has yet to answer. Dropping it is an asynchronous failure.
pub struct Request {
    pub waiter: Waiter,
    pub host: Arc<Host>,
    pub method: &'static str,
}

/// What waits for the answer to a request.
pub enum Waiter {
    Reply(AnyReply),
    Stream(Stream),
    Start(Reply<(GroupOptions, Machine)>),
    Storage(Sender<Result<Js>>),
    None,
}

impl Request {
    /// `apply`, `evaluate` and a factory's `start` have answers of their own.
    pub fn answer(self, value: Js) {
        match self.waiter {
            Waiter::Reply(AnyReply::Opened(reply)) => {
                reply.send(value.read("applied_index").map(Opened::new).map_err(machine_error));
            }
            Waiter::Reply(AnyReply::Prepared(reply)) => {
                reply.send(Ok(Box::new(View { host: self.host, key: value.0 })));
            }
            Waiter::Reply(AnyReply::Queried(reply)) => reply.send(match value.0 {
                Value::Nothing => Err(MachineError::no_query()),
                _ => value.read("result").map_err(machine_error),
            }),
            Waiter::Reply(AnyReply::Done(reply)) => reply.send(Ok(())),
            Waiter::Stream(stream) => stream.finish(Ok(())),
            Waiter::Storage(sender) => {
                let _ = sender.send(Ok(value));
            }
            Waiter::Reply(AnyReply::Applied(_) | AnyReply::Evaluated(_)) => (),
            Waiter::Start(_) | Waiter::None => (),
        }
    }

    /// Only the failure of a storage has a `code`.
    pub fn fail(self, error: MachineError, code: Code) {
        match self.waiter {
            Waiter::Reply(reply) => reply.fail(error),
            Waiter::Stream(stream) => stream.finish(Err(error)),
            Waiter::Start(reply) => reply.send(Err(error)),
            Waiter::Storage(sender) => {
                let _ = sender.send(Err(Error::rejected(code, error.message)));
            }
            Waiter::None => (),
        }
    }

    /// Fails a request that has never begun.
    pub fn refuse(self) {
        let message = "the group has stopped, or its JavaScript environment has ended";
        self.fail(MachineError::new(message).synchronous(), Code::Closed);
    }

    pub fn is_cancelled(&self) -> bool {
        match &self.waiter {
            Waiter::Reply(reply) => reply.cancellation().is_cancelled(),
            Waiter::Stream(stream) => stream.cancellation.is_cancelled(),
            _ => false,
        }
    }
}
