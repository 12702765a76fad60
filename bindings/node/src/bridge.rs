//! The state that one JavaScript environment (the main thread, or a worker) shares with the
//! library.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use libraft::logging::LogLevel;
use libraft::machine::{AnyReply, MachineError, Opened};
use libraft::os::socket::duplicate;
use libraft::{Code, Error, Node, Store};
use libraft_shared::{LogQueue, Requests};
use napi::bindgen_prelude::{BigInt, Function, Object};
use napi::{Env, Result};
use napi_derive::napi;

use crate::catalog::FactoryReply;
use crate::connector::{JsConnector, NativeConnector};
use crate::delivery::deliver;
use crate::directory::LazyDirectory;
use crate::error::NativeError;
use crate::interface::options::{group_options, node_options};
use crate::machine::{JsMachine, Prepared};
use crate::mailbox::{Item, LogNotice, Mailbox};
use crate::node::NativeNode;
use crate::options::{id, invalid};
use crate::request::{answer, RequestId, Unanswered};
use crate::resources::Resources;
use crate::storage::{object, Answer, JsStorage, NativeStorage};
use crate::store::NativeStore;
use crate::stream::Command;
use crate::wake::ThreadsafeFunction;

/// How long the end of an environment waits for its nodes to close. They need only milliseconds,
/// unless the disk is slow.
const END_TIMEOUT: Duration = Duration::from_secs(4);

pub struct Shared {
    pub mailbox: Arc<Mailbox>,
    resources: Arc<Resources>,
    pub log: Arc<LogQueue<LogNotice>>,
    requests: Requests<Unanswered>,
}

#[napi]
pub struct Bridge(Arc<Shared>);

#[napi]
impl Bridge {
    /// The library calls `wake` whenever there is something to [`take`](Bridge::take).
    #[napi(constructor, catch_unwind)]
    pub fn new(env: Env, wake: Function<'_, (), ()>) -> Result<Bridge> {
        let mailbox = Arc::new(Mailbox::new(ThreadsafeFunction::new(&env, &wake)?));
        let log = LogQueue::new(LogNotice(mailbox.clone()));
        let shared =
            Arc::new(Shared { mailbox, resources: Arc::default(), log, requests: Requests::new() });
        env.add_env_cleanup_hook(shared.clone(), |shared| shared.end())?;
        Ok(Bridge(shared))
    }

    /// Takes the oldest item that waits for JavaScript.
    #[napi(catch_unwind)]
    pub fn take<'env>(&self, env: &'env Env) -> Result<Option<Object<'env>>> {
        self.0.mailbox.take().map(|item| deliver(env, &self.0, item)).transpose()
    }

    /// Sets whether this environment keeps the process alive.
    #[napi(catch_unwind)]
    pub fn keep_alive(&self, env: Env, on: bool) -> Result<()> {
        self.0.mailbox.keep_alive(&env, on)
    }

    /// Closes all nodes and stores, and waits for a limited time. Nothing is delivered after that.
    #[napi(catch_unwind)]
    pub fn end(&self) {
        self.0.end();
    }

    #[napi(catch_unwind)]
    pub fn open_node(&self, call: u32, options: Object<'_>) {
        let options = node_options(&options);
        let open = move || Node::open(options?);
        self.0.resources.open(&self.0.mailbox, call, open, NativeNode::new);
    }

    /// `options` has those of the node and those of the group.
    #[napi(catch_unwind)]
    pub fn open_store(&self, call: u32, options: Object<'_>) {
        let (node, group) = (node_options(&options), group_options(&options));
        let open = move || Store::open(node?, group?);
        self.0.resources.open(&self.0.mailbox, call, open, NativeStore::new);
    }

    #[napi(catch_unwind)]
    pub fn attach_store(&self, call: u32, directory: String, group_id: BigInt) {
        let group_id = id("groupId", &group_id);
        let open = move || Store::attach(directory, group_id?);
        self.0.resources.open(&self.0.mailbox, call, open, NativeStore::new);
    }

    /// Delivers log records of `level` and of more severe levels. Level 0 ends this.
    #[napi(catch_unwind)]
    pub fn set_log_level(&self, level: i32) -> Option<NativeError> {
        let level = LogLevel::from_number(level).ok_or_else(|| invalid("there is no such level"));
        level.and_then(|level| self.0.log.set_level(level)).err().map(NativeError::from)
    }

    /// Answers `apply`: the result of entry i lies between `offsets[i]` and `offsets[i + 1]` of
    /// `data`.
    #[napi(catch_unwind)]
    pub fn applied(&self, request: RequestId, data: &[u8], offsets: &[u32]) {
        match self.0.take_request(request) {
            Some(Unanswered::Reply(AnyReply::Applied(reply))) => {
                let data = Bytes::copy_from_slice(data);
                let bounds = offsets.windows(2).map(|pair| (pair[0] as usize, pair[1] as usize));
                reply.send(Ok(bounds.map(|(start, end)| data.slice(start..end)).collect()));
            }
            Some(other) => other.fail("there were no entries to apply"),
            None => (),
        }
    }

    #[napi(catch_unwind)]
    pub fn opened(&self, request: RequestId, applied_index: BigInt) {
        match (self.0.take_request(request), id("appliedIndex", &applied_index)) {
            (Some(Unanswered::Reply(AnyReply::Opened(reply))), Ok(applied_index)) => {
                reply.send(Ok(Opened { applied_index }));
            }
            (Some(other), _) => other.fail("open must return an index"),
            (None, _) => (),
        }
    }

    #[napi(catch_unwind)]
    pub fn prepared(&self, request: RequestId, host: u32, number: u32) {
        let prepared = Prepared { mailbox: self.0.mailbox.clone(), host, number };
        match self.0.take_request(request) {
            Some(Unanswered::Reply(AnyReply::Prepared(reply))) => {
                reply.send(Ok(Box::new(prepared)))
            }
            Some(other) => other.fail("no view of the state was asked for"),
            None => (),
        }
    }

    #[napi(catch_unwind)]
    pub fn done(&self, request: RequestId) {
        if let Some(unanswered) = self.0.take_request(request) {
            unanswered.done();
        }
    }

    #[napi(catch_unwind)]
    pub fn fail(&self, request: RequestId, message: String) {
        if let Some(unanswered) = self.0.take_request(request) {
            unanswered.fail(&message);
        }
    }

    /// A storage in JavaScript, which has the number `id` there. `StorageDropped` follows once the
    /// library does not use it any more.
    #[napi(catch_unwind)]
    pub fn storage(&self, id: u32) -> NativeStorage {
        let mailbox = self.0.mailbox.clone();
        NativeStorage::new(Arc::new(JsStorage::new(mailbox.clone(), id)), mailbox)
    }

    #[napi(catch_unwind)]
    pub fn directory_storage(&self, path: String) -> NativeStorage {
        NativeStorage::new(Arc::new(LazyDirectory::new(path.into())), self.0.mailbox.clone())
    }

    /// Answers `get` of a storage with an object. `done` says that there is none.
    #[napi(catch_unwind)]
    pub fn found(&self, request: RequestId, bytes: &[u8]) {
        self.0.answer(request, object(bytes));
    }

    /// Answers `list` of a storage.
    #[napi(catch_unwind)]
    pub fn listed(&self, request: RequestId, names: Vec<String>) {
        self.0.answer(request, Ok(Answer::Names(names)));
    }

    /// 0 if the options are invalid, which opening the node reports.
    #[napi(catch_unwind)]
    pub fn election_timeout_ms(&self, options: Object<'_>) -> f64 {
        node_options(&options).map_or(0.0, |it| it.tick_ms as f64 * it.election_ticks as f64)
    }

    /// A connector in JavaScript, which has the number `id` there. `ConnectorDropped` follows once
    /// the library does not use it any more.
    #[napi(catch_unwind)]
    pub fn connector(&self, id: u32) -> NativeConnector {
        NativeConnector { connector: Arc::new(JsConnector { mailbox: self.0.mailbox.clone(), id }) }
    }

    /// Answers a call of a connector with the descriptor of a socket, which stays JavaScript's.
    #[napi(catch_unwind)]
    pub fn connected(&self, request: RequestId, descriptor: i32) {
        match self.0.take_request(request) {
            Some(Unanswered::Connector(reply)) => {
                // SAFETY: `lib/connector.ts` has just read it from an open socket.
                drop(reply.send(unsafe { duplicate(descriptor) }));
            }
            Some(other) => other.fail("this is the answer of a connector"),
            None => (),
        }
    }

    /// `destroy` of the state machine with the number `host` has ended.
    #[napi(catch_unwind)]
    pub fn destroyed(&self, host: u32) {
        drop(self.0.mailbox.take_guard(host));
    }

    /// Answers `start` of a factory with the state machine that has the number `host` in
    /// JavaScript. `MachineDropped` follows exactly once, even if the group does not start.
    #[napi(catch_unwind)]
    pub fn started(&self, request: RequestId, options: Object<'_>, host: u32, kind: String) {
        let machine = JsMachine::start(self.0.mailbox.clone(), host, &kind);
        let started = machine.and_then(|machine| Ok((group_options(&options)?, machine)));
        match self.0.take_request(request) {
            Some(Unanswered::Factory(FactoryReply::Start(reply))) => {
                drop(reply.send(started.map_err(|error| MachineError::new(error.message))));
            }
            Some(other) => other.fail("no state machine was asked for"),
            None => (),
        }
    }

    /// Fails a call of a storage, a connector or a factory whose node is closing.
    #[napi(catch_unwind)]
    pub fn abandon(&self, request: RequestId) {
        drop(self.0.take_request(request));
    }

    /// Says that the disk or the bucket of a storage is full.
    #[napi(catch_unwind)]
    pub fn full(&self, request: RequestId, message: String) {
        self.0.answer(request, Err(Error::rejected(Code::NoSpace, message)));
    }

    /// Writes to the snapshot that is being saved.
    #[napi(catch_unwind)]
    pub fn write(&self, request: RequestId, call: u32, bytes: &[u8]) {
        self.0.command(request, call, Command::Write { call, bytes: bytes.to_vec() });
    }

    #[napi(catch_unwind)]
    pub fn write_folder(&self, request: RequestId, call: u32, path: String) {
        self.0.command(request, call, Command::WriteFolder { call, path: path.into() });
    }

    /// Reads from the snapshot that is being restored.
    #[napi(catch_unwind)]
    pub fn read(&self, request: RequestId, call: u32, bytes_max: u32) {
        self.0.command(request, call, Command::Read { call, bytes_max: bytes_max as usize });
    }

    /// Creates a folder from the snapshot that is being restored. `unread` was read before, but is
    /// given back.
    #[napi(catch_unwind)]
    pub fn read_folder(&self, request: RequestId, call: u32, path: String, unread: &[u8]) {
        let command = Command::ReadFolder { call, path: path.into(), unread: unread.to_vec() };
        self.0.command(request, call, command);
    }
}

impl Shared {
    /// Keeps a request until JavaScript answers it. If too many are waiting, the request fails, and
    /// its number is one that finds nothing.
    pub fn keep_request(&self, unanswered: Unanswered) -> RequestId {
        self.requests.insert(unanswered).unwrap_or(0) as RequestId
    }

    fn take_request(&self, request: RequestId) -> Option<Unanswered> {
        self.requests.take(request as u64)
    }

    fn command(&self, request: RequestId, call: u32, command: Command) {
        let sent = self.requests.with(request as u64, |unanswered| match unanswered {
            Unanswered::Stream(commands) => commands.send(command).is_ok(),
            _ => false,
        });
        if sent != Some(true) {
            let message = "the snapshot is not being saved or restored any more";
            self.mailbox.post(Item::Failed(call, Error::rejected(Code::Stopped, message)));
        }
    }

    fn answer(&self, request: RequestId, result: libraft::Result<Answer>) {
        match self.take_request(request) {
            Some(Unanswered::Storage(reply)) => answer(&reply, result),
            Some(other) => other.fail("this is the answer of a storage"),
            None => (),
        }
    }

    /// Must be called on the environment's own thread, and may be called more than once. Closing a
    /// node does not wait for callbacks in JavaScript, but it waits for transfers of snapshots. So
    /// all requests are dropped, which ends the transfers, and the calls of storages and factories.
    fn end(&self) {
        let closing = self.resources.end();
        self.log.close();
        self.mailbox.close();
        self.requests.clear();
        closing.wait(END_TIMEOUT);
    }
}
