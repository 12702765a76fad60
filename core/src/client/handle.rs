//! A client: proposals and queries for any group, from any process.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;

use super::attempts::{Attempts, CallKind, RetryScope};
use super::endpoints::Endpoints;
use super::keyed::KeyedCall;
use super::query_watch::{QueryWatch, WatchStep, Watched};
use super::router::{MakeCall, RoutedCall, Router};
use crate::control::messages::{GroupCall, ProposalAnswer, ProposalRequest, decode};
use crate::options::GroupOptions;
use crate::runtime::GeneratedKeys;
use crate::runtime::WatchCalls;
use crate::task::canceller::CallLimits;
use crate::task::pending::Pending;
use crate::task::scheduler::Scheduler;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{GroupId, Uuid};
use crate::types::message::Completion;
use crate::types::proposal::ProposeOptions;
use crate::types::query::{QueryAnswer, QueryPosition};

/// How long `attach` waits for a node.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(2);

/// Calls the groups of a cluster, wherever they run. It needs no directory, and has no vote. All
/// clones refer to the same client, which closes when the last one is dropped.
///
/// A call goes to a member that is ready. If that one dies, hangs, loses its leader or gives up its
/// replica, the client finds another. It repeats a query, and any call that was rejected, until the
/// [timeout](Pending::timeout): by default 10 seconds.
///
/// A restore, a recovery or a deletion may give an id another group. The client moves to that only
/// while no majority of its own group answers, and never to one that it knows to be older. Its
/// pending calls then fail with `GroupNotFound`, and are not repeated there.
///
/// **Threads**: every method may be called from any thread, and only `connect` and `attach` block.
/// Calls that are in flight together take effect in any order.
///
/// **Errors**: `GroupNotFound`; `PermissionDenied`; `Busy` if the pending calls have 128 MiB;
/// `Closed`; `Forked` in a child process, unless the client is attached. At the timeout, the
/// error of the last attempt, such as `Unreachable` or `NoLeader`.
#[derive(Clone)]
pub struct Client(Arc<ClientOwner>);

/// Closes the client when the last clone is dropped.
struct ClientOwner {
    state: Arc<ClientState>,
    /// Where an attached client finds its node.
    directory: Option<PathBuf>,
    is_closed: AtomicBool,
    /// Replaces an attached client in a forked child, which has none of its threads.
    forked: OnceLock<Client>,
}

struct ClientState {
    router: Router,
    generated_keys: Arc<GeneratedKeys>,
    watch_calls: WatchCalls,
}

impl Client {
    /// Connects to a cluster whose nodes have `clients_max`, and learns its other nodes. Blocks
    /// until one of `addresses` has answered, however long that takes. An address may also be that
    /// of a TCP load balancer, and a name stands for all of its IP addresses.
    ///
    /// `client_key` is empty if the connections of the nodes are plain. Otherwise it is one of
    /// these, or the path of a file that has it, which may be replaced at any time:
    ///
    /// - a text from [`generate_client_key`](crate::generate_client_key);
    /// - with your own authority, PEM: the client's certificate, then those of the authorities, and
    ///   its private key.
    ///
    /// **Errors**: `PermissionDenied`, `HandshakeRefused`; `Busy` if the nodes have `clients_max`
    /// clients; `AddressInvalid`; `InvalidArgument` for the key, also if it has expired.
    pub fn connect(
        addresses: impl IntoIterator<Item = impl Into<String>>,
        client_key: &str,
    ) -> Result<Client> {
        Client::connect_timeout(addresses, client_key, Duration::MAX)
    }

    /// Like [`connect`](Client::connect), but fails with `Unreachable` after `timeout`. The message
    /// says what each address has answered.
    pub fn connect_timeout(
        addresses: impl IntoIterator<Item = impl Into<String>>,
        client_key: &str,
        timeout: Duration,
    ) -> Result<Client> {
        Client::connect_within(Endpoints::new(addresses, client_key)?, timeout.into())
    }

    internal! {
        /// For bindings, which may cancel it.
        fn connect_within(endpoints: Endpoints, limits: CallLimits) -> Result<Client> {
            let timeout = limits.timeout().unwrap_or(Duration::MAX);
            let client = Client::standalone(|scheduler| Router::new(scheduler, endpoints), None)?;
            client.wait_for_node(timeout, limits)
        }
    }

    /// Calls the groups of the node that runs in `directory` on this host, without a key or a port.
    /// Only root and the user of that node may do so. It reaches no other node.
    ///
    /// Blocks for up to two seconds until the node has started. While that restarts, calls wait
    /// for it. In a forked child, the client attaches anew at its first call.
    ///
    /// **Errors**: `Unreachable`, `PermissionDenied`.
    pub fn attach(directory: impl AsRef<Path>) -> Result<Client> {
        Client::attach_timeout(directory, ATTACH_TIMEOUT)
    }

    /// Like [`attach`](Client::attach), but waits for up to `timeout`.
    pub fn attach_timeout(directory: impl AsRef<Path>, timeout: Duration) -> Result<Client> {
        Client::attach_within(directory.as_ref(), timeout.into())
    }

    internal! {
        /// For bindings, which may cancel it.
        fn attach_within(directory: &Path, limits: CallLimits) -> Result<Client> {
            // The process may change its working directory before the node restarts.
            let absolute = std::path::absolute(directory)
                .map_err(|error| Error::from_io("resolve", directory.display(), &error))?;
            let timeout = limits.timeout().unwrap_or(ATTACH_TIMEOUT);
            Client::of_directory(&absolute)?.wait_for_node(timeout, limits)
        }
    }

    pub(crate) fn new(router: Router, directory: Option<PathBuf>) -> Client {
        Client(Arc::new(ClientOwner {
            state: Arc::new(ClientState {
                router,
                generated_keys: Arc::default(),
                watch_calls: WatchCalls::default(),
            }),
            directory,
            is_closed: AtomicBool::new(false),
            forked: OnceLock::new(),
        }))
    }

    fn of_directory(directory: &Path) -> Result<Client> {
        let router = |scheduler: &_| Router::of_directory(scheduler, directory.to_path_buf());
        Client::standalone(router, Some(directory.to_path_buf()))
    }

    /// A client with threads of its own.
    fn standalone(
        router: impl FnOnce(&Scheduler) -> Result<Router>,
        directory: Option<PathBuf>,
    ) -> Result<Client> {
        let scheduler = Scheduler::new()?;
        let router = router(&scheduler).inspect_err(|_| {
            let _ = scheduler.close_after(async { Ok(()) }).wait();
        })?;
        Ok(Client::new(router, directory))
    }

    /// Closes the client if no node answers.
    fn wait_for_node(self, timeout: Duration, limits: CallLimits) -> Result<Client> {
        let state = self.state().clone();
        let scheduler = state.router.scheduler().clone();
        let connect = async move { state.router.connect(timeout).await };
        if let Err(error) = scheduler.spawn(limits.unless_ended(connect)).wait() {
            let _ = self.close().wait();
            return Err(error);
        }
        Ok(self)
    }

    pub(crate) fn router(&self) -> &Router {
        &self.state().router
    }

    /// That of this process. If a forked child cannot attach, its calls fail with `Forked`.
    fn state(&self) -> &Arc<ClientState> {
        let ClientOwner { state, directory, is_closed, forked } = &*self.0;
        let Some(directory) = directory else { return state };
        if !state.router.scheduler().is_forked() || is_closed.load(Ordering::Relaxed) {
            return forked.get().map_or(state, Client::state);
        }
        if forked.get().is_none()
            && let Ok(client) = Client::of_directory(directory)
        {
            // If another thread was faster, this one closes.
            let _ = forked.set(client);
        }
        forked.get().map_or(state, Client::state)
    }

    /// Proposes an entry. Completes when one member has applied it. It needs the role `write`.
    ///
    /// If the member fails after it has got the entry, the outcome is unknown, and the entry is not
    /// sent again. With a key it is: see [`Client::propose_with`].
    ///
    /// **Errors**: those of [`Group::propose`](crate::Group::propose); `Unsupported` for a store or
    /// the catalog.
    pub fn propose(
        &self,
        group_id: GroupId,
        data: impl AsRef<[u8]>,
    ) -> Pending<'static, Completion> {
        self.propose_with(group_id, data, ProposeOptions::default())
    }

    /// Like [`Client::propose`], with options. With an idempotency key, the call is repeated on
    /// any member until its timeout: see [`Group::propose_with`](crate::Group::propose_with).
    pub fn propose_with(
        &self,
        group_id: GroupId,
        data: impl AsRef<[u8]>,
        options: ProposeOptions,
    ) -> Pending<'static, Completion> {
        let data = Bytes::copy_from_slice(data.as_ref());
        let bytes = data.len();
        let request = ProposalRequest { data, expected_term: options.expected_term, key: None };
        if options.has_key() {
            let state = self.state().clone();
            return Pending::with_limits(move |limits| {
                let scheduler = state.router.scheduler().clone();
                let attempts = state.attempts(CallKind::Repeatable, limits.timeout());
                let proposal = repeat_keyed(state, group_id, request, options, attempts);
                scheduler.spawn(limits.unless_ended(proposal))
            });
        }
        let call = move |left| GroupCall::ProposeWith(request.clone(), left);
        self.call(group_id, None, bytes, call).map(|answer| ProposalAnswer::decode(&answer?))
    }

    internal! {
        /// Proposes an entry that is valid only in `formation`, which a query has returned. It is
        /// rejected with `Busy` if the client has moved to another one since.
        fn propose_in(
            &self,
            group_id: GroupId,
            formation: Uuid,
            data: Bytes,
        ) -> Pending<'static, Completion> {
            let bytes = data.len();
            let request = ProposalRequest { data, expected_term: None, key: None };
            let call = move |left| GroupCall::ProposeWith(request.clone(), left);
            let answer = self.call(group_id, Some(formation), bytes, call);
            answer.map(|answer| ProposalAnswer::decode(&answer?))
        }
    }

    /// A linearizable read: returns the answer of the state machine's
    /// [`query`](crate::StateMachine::query) on one member. It needs the role `read`.
    ///
    /// **Errors**: `QueryFailed`; `TooLarge` beyond `proposal_bytes_max`; `Unsupported` for a store
    /// or the catalog.
    pub fn query(
        &self,
        group_id: GroupId,
        data: impl AsRef<[u8]>,
    ) -> Pending<'static, QueryAnswer> {
        self.submit_query(group_id, Bytes::copy_from_slice(data.as_ref()), None)
    }

    /// Like [`Client::query`], but first waits for a change, as
    /// [`Group::query_after`](crate::Group::query_after) does. The wait continues on another member
    /// if its own fails.
    pub fn query_after(
        &self,
        group_id: GroupId,
        data: impl AsRef<[u8]>,
        after: impl Into<QueryPosition>,
    ) -> Pending<'static, QueryAnswer> {
        self.submit_query(group_id, Bytes::copy_from_slice(data.as_ref()), Some(after.into()))
    }

    /// The answers to a query: the current one, and then each that differs from the last.
    pub fn watch(&self, group_id: GroupId, data: impl AsRef<[u8]>) -> QueryWatch {
        let scheduler = self.router().scheduler().clone();
        let watched = Arc::new(self.clone());
        QueryWatch::new(scheduler, RetryScope::Failovers, watched, group_id, data.as_ref())
    }

    /// Like [`Group::change_membership`](crate::Group::change_membership), for any group, also a
    /// store or the catalog. It needs the role `admin`. So a new node can add itself.
    pub fn change_membership(
        &self,
        group_id: GroupId,
        changes: impl IntoIterator<Item = Change>,
    ) -> Pending<'static, ()> {
        let steps = Vec::from_iter(changes);
        let change =
            self.call(group_id, None, 0, move |left| GroupCall::Change(steps.clone(), left));
        change.map(|done| done.map(drop))
    }

    /// Closes the client. Pending calls fail, a proposal with an unknown outcome. It completes
    /// after their callbacks. Closing a closed client does nothing.
    ///
    /// **Errors**: only `Forked`.
    pub fn close(&self) -> Pending<'_, ()> {
        let state = self.state();
        self.0.is_closed.store(true, Ordering::Relaxed);
        state.close()
    }

    fn submit_query(
        &self,
        group_id: GroupId,
        data: Bytes,
        after: Option<QueryPosition>,
    ) -> Pending<'static, QueryAnswer> {
        let state = self.state().clone();
        let call = Pending::with_limits(move |limits| {
            let scheduler = state.router.scheduler().clone();
            let timeout = limits.timeout().unwrap_or_else(default_timeout);
            let query = async move { state.query(group_id, data, after, timeout).await };
            scheduler.spawn(limits.unless_ended(query))
        });
        call.without_effect()
    }

    /// A call that is repeated only after it was rejected.
    pub(crate) fn call(
        &self,
        group_id: GroupId,
        formation: Option<Uuid>,
        bytes: usize,
        call: impl Fn(Duration) -> GroupCall + Send + Sync + 'static,
    ) -> Pending<'static, Bytes> {
        let shared = self.state().clone();
        Pending::with_limits(move |limits| {
            let scheduler = shared.router.scheduler().clone();
            let attempts = shared.attempts(CallKind::Once, limits.timeout());
            scheduler.spawn(limits.unless_ended(async move {
                let router = &shared.router;
                let _permit = router.admit(bytes)?;
                let history = &match formation {
                    Some(formation) => router.history_of(group_id, formation)?.into(),
                    None => OnceLock::new(),
                };
                repeat(router, (group_id, history), attempts, &call).await
            }))
        })
    }
}

impl Watched for Client {
    fn wait(&self, group_id: GroupId, after: QueryPosition, bytes: usize) -> WatchStep<()> {
        let client = self.clone();
        Box::pin(async move {
            let state = client.state();
            let _permit = state.router.admit(bytes)?;
            let attempts = state.attempts(CallKind::LongPoll, Some(Duration::MAX));
            state.wait_for_change(group_id, after, attempts).await
        })
    }

    fn query(&self, group_id: GroupId, data: Bytes) -> WatchStep<QueryAnswer> {
        let client = self.clone();
        Box::pin(async move { client.state().query(group_id, data, None, Duration::MAX).await })
    }

    fn shared(&self) -> WatchCalls {
        self.state().watch_calls.clone()
    }
}

impl ClientState {
    fn attempts(&self, kind: CallKind, timeout: Option<Duration>) -> Attempts {
        let now = self.router.scheduler().now();
        Attempts::new(kind, RetryScope::Failovers, now, timeout.unwrap_or_else(default_timeout))
    }

    async fn query(
        &self,
        group_id: GroupId,
        data: Bytes,
        after: Option<QueryPosition>,
        timeout: Duration,
    ) -> Result<QueryAnswer> {
        let router = &self.router;
        let _permit = router.admit(data.len())?;
        let wait = self.attempts(CallKind::LongPoll, Some(timeout));
        let end = wait.end();
        if let Some(after) = after {
            self.wait_for_change(group_id, after, wait).await?;
        }
        let attempts = self.attempts(CallKind::Query, Some(router.left(end)));
        let request = |left| GroupCall::IndexedQuery(data.clone(), left);
        let answer = repeat(router, (group_id, &OnceLock::new()), attempts, &request).await?;
        decode(&answer, Outcome::Rejected)
    }

    async fn wait_for_change(
        &self,
        group_id: GroupId,
        after: QueryPosition,
        attempts: Attempts,
    ) -> Result<()> {
        let request = |left| GroupCall::AwaitChange(after, left);
        match repeat(&self.router, (group_id, &OnceLock::new()), attempts, &request).await {
            // Another history ends the wait. If there is none, the query says so.
            Err(error) if error.code != Code::GroupNotFound => Err(error),
            _ => Ok(()),
        }
    }

    fn close(self: &Arc<Self>) -> Pending<'_, ()> {
        let state = self.clone();
        self.router.scheduler().close_after(async move {
            state.router.close();
            Ok(())
        })
    }
}

async fn repeat(
    router: &Router,
    (group_id, history): (GroupId, &OnceLock<u64>),
    mut attempts: Attempts,
    call: &MakeCall<'_>,
) -> Result<Bytes> {
    let routed_call = RoutedCall { group_id, end: attempts.end(), kind: attempts.kind(), history };
    loop {
        match router.attempt(&routed_call, call).await {
            Ok(answer) => return Ok(answer),
            Err(error) => attempts.retry(router.scheduler(), error).await?,
        }
    }
}

async fn repeat_keyed(
    state: Arc<ClientState>,
    group_id: GroupId,
    request: ProposalRequest,
    options: ProposeOptions,
    mut attempts: Attempts,
) -> Result<Completion> {
    let ClientState { router, generated_keys, .. } = &*state;
    let _permit = router.admit(request.data.len())?;
    let mut call = KeyedCall::new(&options, generated_keys, &*router.scheduler().0.system)?;
    let history = &OnceLock::new();
    let routed_call = RoutedCall { group_id, end: attempts.end(), kind: attempts.kind(), history };
    loop {
        let attempt = async {
            if !attempts.may_have_effect() {
                call.begin_after(router.committed_index(&routed_call).await?);
            }
            let key = call.key();
            let request = || ProposalRequest { key: Some(key), ..request.clone() };
            let make = |left| match key.lost_members {
                0 => GroupCall::ProposeWith(request(), left),
                count => GroupCall::ProposeAgain(request(), count, left),
            };
            router.attempt(&routed_call, &make).await
        };
        let error = match attempt.await {
            Ok(answer) => return ProposalAnswer::decode(&answer),
            Err(error) => call.on_failed(&attempts, error),
        };
        attempts.retry(router.scheduler(), error).await?;
    }
}

fn default_timeout() -> Duration {
    Duration::from_millis(GroupOptions::default().proposal_timeout_ms)
}

impl Drop for ClientOwner {
    fn drop(&mut self) {
        // It is refused only in a forked child, where a thread that is gone may have held a lock.
        if self.state.close().on_complete_quick(drop).is_err() {
            std::mem::forget(self.state.clone());
        }
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}
