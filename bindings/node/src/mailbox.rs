//! The queue from the library's threads to JavaScript. `lib/native.ts` describes its deliveries.

use std::sync::Arc;

use libraft::internals::lock::Mutex;
use libraft::machine::{AppliedEntry, Batch, StateGuard};
use libraft::{Completion, Result};
use libraft_shared::{Output, Queue, Requests, Value, Wake};
use napi::Env;
use napi::bindgen_prelude::{ToNapiValue, Unknown};

use crate::columns::{Row, pack};
use crate::encoding::Encoder;
use crate::request::{HostId, Request, RequestId};
use crate::value::{Js, settled};
use crate::wake::ThreadsafeFunction;

/// Identifies the promise of a call.
pub type CallId = u32;

pub enum Item {
    /// Proposals and reads that have succeeded. Consecutive ones share an item.
    Completed(Vec<(CallId, Completion)>),
    Batch(CallId, Vec<Result<Completion>>),
    Settled(CallId, Result<Output>),
    Request(Request, Arguments),
    Dropped(HostId, Option<StateGuard>),
    /// The log queue has records.
    Logged,
}

/// What a callback gets.
pub enum Arguments {
    Entries(Vec<AppliedEntry>),
    Batch(Batch),
    Values(Vec<Value>),
}

/// The items of one environment, oldest first. It needs no limit: a call has one result, and a
/// state machine gets one request at a time.
pub struct Mailbox {
    items: Queue<Item, EventLoop>,
    /// The requests that JavaScript has taken.
    pub requests: Requests<Request>,
    /// Those of the state machines whose `destroy` is running.
    pub guards: Requests<StateGuard>,
}

/// `None` once the environment is ending.
struct EventLoop(Mutex<Option<ThreadsafeFunction>>);

impl Wake for EventLoop {
    fn wake(&self) {
        if let Some(function) = self.0.lock().as_ref() {
            function.call();
        }
    }
}

/// Tells JavaScript that log records wait.
pub struct LogNotice(pub Arc<Mailbox>);

impl Wake for LogNotice {
    fn wake(&self) {
        self.0.post(Item::Logged);
    }
}

impl Mailbox {
    pub fn new(wake: ThreadsafeFunction) -> Mailbox {
        let items = Queue::new(EventLoop(Mutex::new(Some(wake))));
        Mailbox { items, requests: Requests::new(), guards: Requests::new() }
    }

    /// Never blocks.
    pub fn post(&self, item: Item) {
        self.items.push(item).unwrap_or_else(discard);
    }

    pub fn complete(&self, call: CallId, completion: Completion) {
        self.items.merge(|newest| match newest {
            Some(Item::Completed(completions)) => {
                completions.push((call, completion));
                None
            }
            _ => Some(Item::Completed(vec![(call, completion)])),
        });
    }

    /// Once this has returned `None`, the next item wakes the event loop again.
    pub fn take<'env>(
        &self,
        env: &'env Env,
        scratch: &mut [u8],
    ) -> napi::Result<Option<Unknown<'env>>> {
        loop {
            match self.items.pop() {
                Some(Item::Request(request, _)) if request.is_cancelled() => request.refuse(),
                item => return item.map(|item| self.deliver(env, item, scratch)).transpose(),
            }
        }
    }

    pub fn keep_alive(&self, env: &Env, on: bool) -> napi::Result<()> {
        self.items.waker().0.lock().as_ref().map_or(Ok(()), |wake| wake.keep_alive(env, on))
    }

    /// Fails all requests, also later ones. Those that have begun fail asynchronously, because
    /// their work may continue. Call this only on the environment's own thread.
    pub fn close(&self) {
        self.items.close();
        *self.items.waker().0.lock() = None;
        for item in self.items.take_all() {
            discard(item);
        }
        self.requests.clear();
        self.guards.clear();
    }

    pub fn is_closed(&self) -> bool {
        self.items.is_closed()
    }

    fn deliver<'env>(
        &self,
        env: &'env Env,
        item: Item,
        scratch: &mut [u8],
    ) -> napi::Result<Unknown<'env>> {
        match item {
            Item::Completed(all) => {
                let rows = all.iter().map(|(call, done)| Row::of_completion(*call, done));
                ("completed", pack(env, rows)?).into_unknown(env)
            }
            Item::Batch(call, results) => {
                let rows = results.iter().map(|result| match result {
                    Ok(done) => Row::of_completion(call, done),
                    Err(_) => Row::default(),
                });
                let rows = pack(env, rows)?;
                let errors = (0u32..).zip(results).filter_map(|(position, result)| {
                    Some((position, Js(Value::Error(result.err()?.into()))))
                });
                ("batch", call, rows, errors.collect::<Vec<_>>()).into_unknown(env)
            }
            Item::Settled(call, result) => {
                let (succeeded, Js(value)) = settled(result.map(|output| output()));
                let head = [Value::Nothing, Value::Number(call.into()), Value::Flag(succeeded)];
                Encoder::of(head.into_iter().chain([value])).finish(env, scratch)
            }
            Item::Request(request, arguments) => {
                let host = request.host.id;
                let method = request.method;
                // A full table fails the request, and the number 0 finds nothing.
                let request = self.requests.insert(request).unwrap_or(0) as RequestId;
                let rows = match arguments {
                    Arguments::Entries(all) => pack(env, all.iter().map(Row::of_entry)),
                    Arguments::Batch(batch) => {
                        pack(env, batch.requests.iter().map(|it| Row::of_request(&batch, it)))
                    }
                    Arguments::Values(all) => {
                        let numbers = [host, request, all.len() as i64];
                        let numbers = numbers.map(|it| Value::Number(it.into()));
                        let head = [Value::Text(method.into())].into_iter().chain(numbers);
                        return Encoder::of(head.chain(all)).finish(env, scratch);
                    }
                };
                let rows = rows.inspect_err(|_| drop(self.requests.take(request as u64)))?;
                ("request", host, method, request, rows).into_unknown(env)
            }
            Item::Dropped(host, guard) => {
                let guard = guard.and_then(|guard| self.guards.insert(guard)).unwrap_or(0);
                ("dropped", host, guard as RequestId).into_unknown(env)
            }
            Item::Logged => vec!["logged"].into_unknown(env),
        }
    }
}

fn discard(item: Item) {
    if let Item::Request(request, _) = item {
        request.refuse();
    }
}
