//! The nodes and stores that one environment has open. They must be closed when it ends.

use std::collections::HashMap;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::Arc;
use std::time::Duration;

use libraft::lock::Mutex;
use libraft::{Code, Error, Node, Result, Store};
use napi::bindgen_prelude::ToNapiValue;

use crate::error::caught;
use crate::mailbox::{CallId, Item, Mailbox};

pub enum Resource {
    Node(Node),
    Store(Store),
}

impl From<Node> for Resource {
    fn from(node: Node) -> Resource {
        Resource::Node(node)
    }
}

impl From<Store> for Resource {
    fn from(store: Store) -> Resource {
        Resource::Store(store)
    }
}

impl Resource {
    fn close(&self, callback: impl FnOnce(Result<()>) + Send + 'static) -> Result<()> {
        match self {
            Resource::Node(node) => node.close().on_complete(callback),
            // The store's completion thread ends with it.
            Resource::Store(store) => store.close().on_complete_quick(callback),
        }
    }
}

#[derive(Default)]
pub struct Resources(Mutex<State>);

#[derive(Default)]
struct State {
    last: u64,
    open: HashMap<u64, Resource>,
    /// The environment is ending.
    ended: bool,
}

impl Resources {
    /// Calls `open` on a separate thread, because it takes a while. The result of the call is the
    /// object that `wrap` makes.
    pub fn open<T: Clone + Into<Resource> + Send + 'static, N: ToNapiValue + 'static>(
        self: &Arc<Self>,
        mailbox: &Arc<Mailbox>,
        call: CallId,
        open: impl FnOnce() -> Result<T> + Send + 'static,
        wrap: fn(T, Registered, Arc<Mailbox>) -> N,
    ) {
        let (resources, opening) = (self.clone(), mailbox.clone());
        let body = move || {
            let opened = caught(|| {
                let opened = open()?;
                Ok((resources.register(opened.clone().into())?, opened))
            });
            let mailbox = opening.clone();
            let convert = move |(registered, opened)| wrap(opened, registered, mailbox);
            opening.post(Item::answering(call, opened, convert));
        };
        let spawned = std::thread::Builder::new().name("libraft-opening".to_owned()).spawn(body);
        if let Err(error) = spawned {
            let error = Error::of_system("cannot start a thread", &error);
            mailbox.post(Item::Failed(call, error));
        }
    }

    /// If the environment is ending, closes the resource instead.
    pub fn register(self: &Arc<Self>, resource: Resource) -> Result<Registered> {
        let mut state = self.0.lock();
        if state.ended {
            drop(state);
            let message = "the JavaScript environment is ending: nothing can be opened";
            return resource.close(drop).and(Err(Error::rejected(Code::Closed, message)));
        }
        state.last += 1;
        let number = state.last;
        state.open.insert(number, resource);
        Ok(Registered { resources: self.clone(), number })
    }

    /// Begins to close everything. Use the returned value to wait for that.
    pub fn end(&self) -> Closing {
        let mut state = self.0.lock();
        state.ended = true;
        let open = std::mem::take(&mut state.open);
        drop(state);
        let (sender, receiver) = mpsc::channel();
        for resource in open.into_values() {
            let sender = sender.clone();
            // Dropping the last sender ends the wait. A refused close drops it too.
            let _ = resource.close(move |_| drop(sender));
        }
        Closing(receiver)
    }
}

/// The place of a resource among those of its environment. Dropping it leaves the resource open.
#[derive(Clone)]
pub struct Registered {
    pub resources: Arc<Resources>,
    number: u64,
}

impl Registered {
    /// Closes the resource, forgets it, and completes the call.
    pub fn close(&self, mailbox: &Arc<Mailbox>, call: CallId, resource: Resource) {
        let (Registered { resources, number }, closing) = (self.clone(), mailbox.clone());
        let begun = resource.close(move |result| {
            let closed = resources.0.lock().open.remove(&number);
            drop(closed);
            closing.finish(call, result);
        });
        if let Err(error) = begun {
            mailbox.finish(call, Err(error));
        }
    }
}

/// Resources that are being closed. Each one holds a sender until it is closed.
pub struct Closing(mpsc::Receiver<()>);

impl Closing {
    /// Returns whether all were closed in time.
    pub fn wait(self, timeout: Duration) -> bool {
        self.0.recv_timeout(timeout) == Err(RecvTimeoutError::Disconnected)
    }
}
