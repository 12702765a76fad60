//! Sends a client's calls to the members of their groups. It stays with a member for as long as
//! that is ready, and searches again when it is not.

use std::collections::BTreeMap;
use std::fmt;
use std::future::{Future, pending};
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::attempts::{CallKind, shortly_before};
use super::connections::{Connections, OwnNode};
use super::endpoints::{ANSWER_TIMEOUT, Endpoints, Network, Tcp};
use super::history::SeenHistories;
use super::race::{LastErrors, Race};
use super::search::{FoundMember, search};
use super::session::{ControlClient, not_accepted};
use super::shared_work::SharedRuns;
use crate::control::caller::with_unknown_outcome;
use crate::control::link::Priority;
use crate::control::messages::{
    ControlAnswer, ControlRequest, GroupCall, GroupCommand, GroupDetails, GroupHistory,
    other_version,
};
use crate::os::lock::Mutex;
use crate::runtime::{ClientFitness, Poller};
use crate::task::scheduler::{self, FOREVER, Scheduler};
use crate::task::{expire, first};
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{GroupId, Index, Uuid};
use crate::types::message::PeerIdentity;
use crate::types::problem::ProblemKind;
use crate::types::secret::redacted;

/// While a call waits, its member is asked this often whether it is still ready.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// The same while a client only waits for changes, or makes no call. Then it also reads its key.
const IDLE_PROBE_INTERVAL: Duration = Duration::from_secs(5);
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// A client that cannot connect says so this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// For the calls of one client, each with about what its task takes.
const PENDING_BYTES_MAX: usize = 128 << 20;
const CALL_OVERHEAD_BYTES: usize = 2 << 10;

/// The part of a [`Client`](crate::Client) that makes single attempts. The client of a
/// [private](crate::Machine::private) state machine, such as the store, is built on it.
///
/// **Threads**: it may be used from any thread. It has one of its own, until it is closed or
/// dropped.
pub struct Router(Arc<RouterState>);

struct RouterState {
    connections: Arc<Connections>,
    routes: Mutex<BTreeMap<GroupId, GroupRoute>>,
    searches: Arc<SharedRuns<GroupId, SearchResult>>,
    problems: Arc<SharedRuns<(GroupId, PeerIdentity), Option<Error>>>,
    /// Of the groups that have no member that is ready.
    last_errors: Mutex<BTreeMap<GroupId, LastErrors>>,
    pending_bytes: AtomicUsize,
}

/// Counts as a pending call, until it is dropped.
struct CallPermit<'a>(&'a AtomicUsize, usize);

impl Drop for CallPermit<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

/// What the last search for a group has found.
struct GroupRoute {
    seen: SeenHistories,
    /// Only one that was ready.
    member: Option<Arc<FoundMember>>,
    found_at: Instant,
    /// When a search or an answer has last brought `seen` up to date.
    seen_at: Instant,
}

/// A route that takes calls.
struct ReadyRoute {
    history: u64,
    member: Arc<FoundMember>,
    found_at: Instant,
}

#[derive(Clone)]
struct SearchResult {
    /// See [`SeenHistories::number`].
    history: u64,
    member: Result<Arc<FoundMember>>,
    last_errors: LastErrors,
}

/// What the attempts of one call share.
pub(crate) struct RoutedCall<'a> {
    pub group_id: GroupId,
    pub end: Instant,
    pub kind: CallKind,
    /// The number of the history of the first replica that the call reaches, or else of the one
    /// that the client follows after the call's first search.
    pub history: &'a OnceLock<u64>,
}

/// Makes the request of an attempt, from the time that the member has.
pub(crate) type MakeCall<'a> = dyn Fn(Duration) -> GroupCall + Sync + 'a;

impl Router {
    /// Returns at once.
    ///
    /// **Errors**: `ResourceExhausted`.
    pub fn new(scheduler: &Scheduler, endpoints: Endpoints) -> Result<Router> {
        let poller = Arc::<Poller>::default();
        poller.start(&scheduler.0.system)?;
        let rotation = RandomState::new().hash_one(()) as usize;
        let network = (Box::new(Tcp) as Box<dyn Network>, poller);
        Ok(Router::of_client(Connections::of_client(
            scheduler.clone(),
            network,
            endpoints,
            rotation,
        )))
    }

    /// A client of the node in `directory`, and of no other. Returns at once.
    pub fn of_directory(scheduler: &Scheduler, directory: PathBuf) -> Result<Router> {
        let poller = Arc::<Poller>::default();
        poller.start(&scheduler.0.system)?;
        Ok(Router::over(Connections::of_directory(scheduler.clone(), poller, directory)))
    }

    /// A client in the process of a node, with that node's threads.
    pub(crate) fn beside(
        scheduler: Scheduler,
        network: (Box<dyn Network>, Arc<Poller>),
        endpoints: Endpoints,
    ) -> Router {
        Router::of_client(Connections::of_client(scheduler, network, endpoints, 0))
    }

    fn of_client(connections: Arc<Connections>) -> Router {
        let router = Router::over(connections);
        scheduler::start(Box::pin(router.0.clone().stay_connected()));
        router
    }

    /// It connects as this node, and learns the others from it.
    pub(crate) fn of_node(scheduler: Scheduler, node: OwnNode) -> Router {
        Router::over(Connections::of_node(scheduler, node))
    }

    fn over(connections: Arc<Connections>) -> Router {
        Router(Arc::new(RouterState {
            connections,
            routes: Mutex::default(),
            searches: Arc::default(),
            problems: Arc::default(),
            last_errors: Mutex::default(),
            pending_bytes: AtomicUsize::new(0),
        }))
    }

    /// Completes when a node has answered. While all are down, they are tried for `timeout`.
    ///
    /// **Errors**: `Unreachable`, `Busy`, `PermissionDenied`, `HandshakeRefused`.
    pub async fn connect(&self, timeout: Duration) -> Result<()> {
        let last_errors = LastErrors::default();
        // A node may be about to notice that a connection has ended.
        let busy_until = self.end_after(ANSWER_TIMEOUT.min(timeout / 2));
        let connect = async {
            loop {
                match Race::any(&self.0.connections, &last_errors).await {
                    Err(error) if error.code == Code::Unreachable => {}
                    Err(error) if error.code == Code::Busy && !self.left(busy_until).is_zero() => {}
                    connected => return connected.map(drop),
                }
                self.0.sleep(CONNECT_PAUSE).await?;
            }
        };
        let end = self.end_after(timeout);
        let late = async {
            while self.left(end) > WARNING_INTERVAL {
                self.0.sleep(WARNING_INTERVAL).await?;
                tracing::warn!("a client still waits for a node to answer: {last_errors}");
            }
            self.0.sleep(self.left(end)).await?;
            Err(Error::rejected(Code::Unreachable, format!("no node has answered: {last_errors}")))
        };
        first(connect, late).await
    }

    /// Makes one attempt at a request to the handler `name`, on a member of a group. `request` gets
    /// the time that the handler has. A repeatable request is given up when its member is no longer
    /// ready, and another is. Any other is sent only to a member that has a leader.
    ///
    /// The first attempt sets `history` to a [number](Router::history). Later ones with the same
    /// `history` fail with `GroupNotFound` once the client has left that.
    ///
    /// **Errors**: those of the handler; `GroupNotFound`; `Timeout`; `Unreachable`; `Closed`; the
    /// problem of a member, if none can take the request. Check the outcome.
    pub async fn call(
        &self,
        (group_id, name): (GroupId, &str),
        history: &OnceLock<u64>,
        kind: CallKind,
        timeout: Duration,
        request: impl Fn(Duration) -> Bytes + Sync,
    ) -> Result<Bytes> {
        let end = self.end_after(timeout);
        let routed_call = RoutedCall { group_id, end, kind, history };
        self.attempt(&routed_call, &|left| GroupCall::Handler(name.to_string(), request(left)))
            .await
    }

    /// Connects to the node of its directory at once, however recently that has failed. Returns a
    /// client of the handler `name` on the same connection.
    ///
    /// **Errors**: those of [`ControlClient::connect`].
    pub async fn attach(&self, name: &str, timeout: Duration) -> Result<ControlClient> {
        let attach = async {
            let connection = self.0.connections.reach_given().await?;
            let caller = connection.caller().cloned().ok_or_else(other_version)?;
            ControlClient::find(self.scheduler().clone(), caller, name.to_string()).await
        };
        first(attach, expire(self.scheduler(), timeout, not_accepted())).await
    }

    /// This process has taken over the node of its directory, which may have no socket.
    pub(crate) fn adopt(&self, node: OwnNode) {
        self.0.connections.adopt(node);
    }

    /// Asks the node of its directory for the [number](Router::history) of the group's history.
    ///
    /// **Errors**: those of [`Router::call`].
    pub async fn find_history(&self, group_id: GroupId, timeout: Duration) -> Result<u64> {
        let history = &OnceLock::new();
        let end = self.end_after(timeout);
        Ok(self.find(&RoutedCall { group_id, end, kind: CallKind::Read, history }).await?.0)
    }

    /// Counts a call with a request of this size, for as long as the result is kept.
    ///
    /// **Errors**: `Busy` if too many are pending.
    pub fn admit(&self, bytes: usize) -> Result<impl Drop + '_> {
        // If the call is refused, dropping this gives its bytes back.
        let permit = CallPermit(&self.0.pending_bytes, bytes + CALL_OVERHEAD_BYTES);
        if permit.0.fetch_add(permit.1, Ordering::Relaxed) >= PENDING_BYTES_MAX {
            let message = "the client has too many pending calls: wait for some to complete";
            return Err(Error::rejected(Code::Busy, message));
        }
        Ok(permit)
    }

    /// The number of the history that the client follows: how many of this group id it has left.
    pub fn history(&self, group_id: GroupId) -> u64 {
        self.0.routes.lock().get(&group_id).map_or(0, |route| route.seen.number())
    }

    /// Ends all connections. The calls that were sent fail with an unknown outcome.
    pub fn close(&self) {
        // A thread that does not exist in a forked child may have held a lock.
        if !self.scheduler().is_forked() {
            self.0.connections.close();
        }
    }
}

impl Router {
    pub(crate) fn scheduler(&self) -> &Scheduler {
        &self.0.connections.scheduler
    }

    pub(crate) fn end_after(&self, timeout: Duration) -> Instant {
        self.scheduler().now() + timeout.min(FOREVER)
    }

    pub(crate) fn left(&self, end: Instant) -> Duration {
        end.saturating_duration_since(self.scheduler().now())
    }

    pub(crate) async fn attempt(
        &self,
        routed_call: &RoutedCall<'_>,
        call: &MakeCall<'_>,
    ) -> Result<Bytes> {
        self.0.connections.check_open()?;
        let is_own =
            |ready: &ReadyRoute| routed_call.history.get().is_none_or(|own| *own == ready.history);
        if let Some(ReadyRoute { history, member, .. }) =
            self.0.ready(routed_call.group_id).filter(is_own)
            && let Some(answer) = self.ask(&member, history, routed_call, call).await
        {
            return answer;
        }
        let (history, member) = Box::pin(self.find(routed_call)).await?;
        let answer = self.ask(&member, history, routed_call, call).await.unwrap_or_else(|| {
            let message = format!("{} has just stopped serving the group", member.connection);
            Err(Error::rejected(Code::Unreachable, message))
        })?;
        if member.history.is_none() {
            // The group may have formed during the call, and the answer is of that history.
            let _ = Box::pin(self.find(routed_call)).await;
        }
        Ok(answer)
    }

    /// The group as its leader sees it, or else as the fittest member does.
    pub(crate) async fn view(&self, group_id: GroupId, end: Instant) -> Result<GroupDetails> {
        let history = &OnceLock::new();
        let routed_call = RoutedCall { group_id, end, kind: CallKind::Repeatable, history };
        let (_, member) = Box::pin(self.find(&routed_call)).await?;
        let request = ControlRequest::ToLeader(group_id, GroupCommand::View);
        let late =
            Error::rejected(Code::Timeout, format!("{} has not answered", member.connection));
        let answer = member.connection.ask(request, Priority::Ordinary);
        match first(answer, expire(self.scheduler(), self.left(end), late)).await? {
            ControlAnswer::Group(details) => Ok(*details),
            _ => Err(other_version()),
        }
    }

    /// An index that the call's history has committed, and that was recent a moment ago if a
    /// member serves.
    pub(crate) async fn committed_index(&self, routed_call: &RoutedCall<'_>) -> Result<Index> {
        let group_id = routed_call.group_id;
        let now = self.scheduler().now();
        let is_recent = |route: &GroupRoute| now < route.seen_at + PROBE_INTERVAL;
        if !self.0.routes.lock().get(&group_id).is_some_and(is_recent) {
            Box::pin(self.find(routed_call)).await?;
        }
        let routes = self.0.routes.lock();
        let Some(GroupRoute { seen, .. }) = routes.get(&group_id) else { return Ok(0) };
        let is_own = *routed_call.history.get_or_init(|| seen.number()) == seen.number();
        Ok(if is_own { seen.last().map_or(0, |it| it.applied_index) } else { 0 })
    }

    /// The number of the history that the client follows. **Errors**: `Busy` unless that is
    /// `formation`.
    pub(crate) fn history_of(&self, group_id: GroupId, formation: Uuid) -> Result<u64> {
        let routes = self.0.routes.lock();
        match routes.get(&group_id).map(|route| &route.seen) {
            Some(seen) if seen.last().is_some_and(|it| it.formation == formation) => {
                Ok(seen.number())
            }
            _ => {
                let message = format!("group {group_id} has another formation by now: try again");
                Err(Error::rejected(Code::Busy, message))
            }
        }
    }

    /// Searches for a member that may take the call. Returns it with the number of its history.
    async fn find(&self, routed_call: &RoutedCall<'_>) -> Result<(u64, Arc<FoundMember>)> {
        let group_id = routed_call.group_id;
        let late = async {
            self.0.sleep(self.left(routed_call.end)).await?;
            let last_errors = self.0.last_errors.lock().get(&group_id).cloned().unwrap_or_default();
            let message = format!("no member of group {group_id} was found in time: {last_errors}");
            Err(Error::rejected(Code::Timeout, message))
        };
        let SearchResult { history, member, last_errors } =
            first(self.0.search(group_id), late).await?;
        if *routed_call.history.get_or_init(|| history) != history {
            return Err(Error::rejected(
                Code::GroupNotFound,
                format!(
                    "group {group_id} was deleted, restored, recovered or formed again during the \
                 call, which is not repeated in another history"
                ),
            ));
        }
        let member = member?;
        if routed_call.kind != CallKind::Once || member.fitness > ClientFitness::Unfit {
            return Ok((history, member));
        }
        let unfit = || Error::rejected(Code::NoLeader, format!("it cannot serve group {group_id}"));
        let problem = member.problem.clone().unwrap_or_else(unfit);
        let message = redacted(format!("no member of group {group_id} serves: {last_errors}"));
        Err(of_member(Error { message, ..problem }))
    }

    /// Returns `None` if the member is no longer what the search has found, and has done nothing.
    async fn ask(
        &self,
        member: &Arc<FoundMember>,
        history: u64,
        routed_call: &RoutedCall<'_>,
        make_call: &MakeCall<'_>,
    ) -> Option<Result<Bytes>> {
        let group_id = routed_call.group_id;
        let left = self.left(routed_call.end);
        let FoundMember { generation, fitness, .. } = **member;
        let call = make_call(shortly_before(left));
        let request = |call| match member.history.as_ref() {
            Some(&GroupHistory { formation, .. }) => {
                ControlRequest::ToFormation { group_id, formation, fitness, call }
            }
            None => ControlRequest::ToGroup { group_id, generation, fitness, call },
        };
        let is_urgent = matches!(
            routed_call.kind,
            CallKind::Urgent | CallKind::UrgentRead | CallKind::LongPoll
        );
        let priority = if is_urgent { Priority::Urgent } else { Priority::Ordinary };
        let mut answer = pin!(async {
            let first_form = call.first_form();
            let mut answer = member.connection.ask(request(call), priority).await;
            let is_not_understood = |error: &Error| {
                error.code == Code::NewerFormat && error.outcome == Outcome::Rejected
            };
            if let Some(call) = first_form
                && answer.as_ref().is_err_and(is_not_understood)
            {
                answer = Box::pin(member.connection.ask(request(call), priority)).await;
            }
            self.accept(answer, member, (group_id, history))
        });
        let superseded = async { Err(self.watch(member, routed_call).await) };
        let superseded = match first(async { Ok(answer.as_mut().await) }, superseded).await {
            Ok(answer) => {
                let answer = answer?;
                routed_call.history.get_or_init(|| history);
                return Some(answer);
            }
            Err(superseded) => superseded,
        };
        routed_call.history.get_or_init(|| history);
        let again = async {
            superseded?;
            if routed_call.kind == CallKind::Query {
                return self.attempt_again(routed_call, make_call).await;
            }
            let message = format!("{} no longer serves the group", member.connection);
            Err(Error::unknown(Code::Unreachable, message))
        };
        let earlier = async {
            let Some(Ok(answer)) = answer.await else { return pending().await };
            Ok(answer)
        };
        Some(first(earlier, again).await.map_err(with_unknown_outcome))
    }

    fn attempt_again<'a>(
        &'a self,
        routed_call: &'a RoutedCall<'_>,
        call: &'a MakeCall<'_>,
    ) -> Pin<Box<dyn Future<Output = Result<Bytes>> + Send + 'a>> {
        Box::pin(self.attempt(routed_call, call))
    }

    fn accept(
        &self,
        answer: Result<ControlAnswer>,
        member: &Arc<FoundMember>,
        (group_id, history): (GroupId, u64),
    ) -> Option<Result<Bytes>> {
        Some(match answer {
            Ok(ControlAnswer::Elsewhere) => {
                self.0.leave(group_id, member);
                return None;
            }
            Ok(ControlAnswer::Applied(index, answer)) => {
                if member.fitness > ClientFitness::Unfit {
                    self.0.advance(group_id, history, index);
                }
                Ok(answer)
            }
            Ok(ControlAnswer::Bytes(answer)) => Ok(answer),
            Ok(_) => Err(other_version()),
            Err(error) => Err(of_member(error)),
        })
    }

    /// Completes when a member's answer is no longer worth waiting for, because another is ready.
    /// A call that cannot be repeated waits unless its member stays cut off. Fails when the time is
    /// over. The probes end the connection to a node that hangs.
    async fn watch(&self, member: &FoundMember, routed_call: &RoutedCall<'_>) -> Result<()> {
        let RoutedCall { group_id, end, kind, .. } = *routed_call;
        let interval =
            if kind == CallKind::LongPoll { IDLE_PROBE_INTERVAL } else { PROBE_INTERVAL };
        // Most calls end within this one timer.
        self.0.sleep(self.left(end).min(interval)).await?;
        let probe = async {
            let mut was_cut_off = false;
            loop {
                let route = self.0.ready(group_id);
                if route.is_none_or(|it| self.left(it.found_at + interval / 2).is_zero()) {
                    self.0.search(group_id).await?;
                }
                let is_other = |it: ReadyRoute| it.member.connection.node != member.connection.node;
                let has_other = self.0.ready(group_id).is_some_and(is_other);
                if has_other && kind != CallKind::Once {
                    return Ok(());
                }
                // After an election, one member learns of the leader before the other.
                let is_cut_off = has_other && self.0.is_cut_off(member, group_id).await;
                if is_cut_off && was_cut_off {
                    return Ok(());
                }
                was_cut_off = is_cut_off;
                self.0.sleep(interval).await?;
            }
        };
        let late = format!(
            "{} has not answered in time: it may have no leader, or be overloaded",
            member.connection
        );
        let late = expire(self.scheduler(), self.left(end), Error::unknown(Code::Timeout, late));
        first(late, probe).await
    }
}

impl RouterState {
    fn ready(&self, group_id: GroupId) -> Option<ReadyRoute> {
        let routes = self.routes.lock();
        let GroupRoute { seen, member, found_at, .. } = routes.get(&group_id)?;
        let ready =
            ReadyRoute { history: seen.number(), member: member.clone()?, found_at: *found_at };
        drop(routes);
        ready.member.connection.takes_calls().then_some(ready)
    }

    fn advance(&self, group_id: GroupId, history: u64, applied_index: Index) {
        let mut routes = self.routes.lock();
        if let Some(route) = routes.get_mut(&group_id).filter(|it| it.seen.number() == history) {
            route.seen.advance(applied_index);
            route.seen_at = self.connections.scheduler.now();
        }
    }

    fn leave(&self, group_id: GroupId, member: &Arc<FoundMember>) {
        if let Some(route) = self.routes.lock().get_mut(&group_id) {
            route.member.take_if(|it| Arc::ptr_eq(it, member));
        }
    }

    async fn is_cut_off(&self, member: &FoundMember, group_id: GroupId) -> bool {
        let connections = self.connections.clone();
        let connection = member.connection.clone();
        let key = (group_id, connection.node);
        let ask = move || {
            let connections = connections.clone();
            let connection = connection.clone();
            async move { Ok(connections.locate(&connection, group_id).await?.location.problem) }
        };
        let problem = self.problems.join(key, ask).await.ok().flatten().and_then(|it| it.problem);
        problem.is_some_and(|it| matches!(it.kind, ProblemKind::NoLeader | ProblemKind::Unheard))
    }

    async fn search(self: &Arc<Self>, group_id: GroupId) -> Result<SearchResult> {
        let shared = self.clone();
        self.searches.join(group_id, move || shared.clone().update_route(group_id)).await
    }

    /// Only one runs at a time for a group.
    async fn update_route(self: Arc<Self>, group_id: GroupId) -> Result<SearchResult> {
        let current = self.ready(group_id).map(|ready| ready.member.connection.clone());
        let seen = self.routes.lock().get(&group_id).map(|route| route.seen.clone());
        let last_errors = self.last_errors.lock().entry(group_id).or_default().clone();
        let seen = seen.unwrap_or_else(|| SeenHistories::new(self.connections.is_attached()));
        let (member, mut seen) =
            search(&self.connections, group_id, current, seen, &last_errors).await?;
        self.connections.check_open()?;
        let is_missing = |error: &Error| error.code == Code::GroupNotFound;
        if member.as_ref().map_or_else(is_missing, |it| it.fitness == ClientFitness::Ready) {
            self.last_errors.lock().remove(&group_id);
        }
        let found = SearchResult { history: seen.number(), member: member.clone(), last_errors };
        let member = member.ok().filter(|it| it.fitness == ClientFitness::Ready);
        let found_at = self.connections.scheduler.now();
        let mut routes = self.routes.lock();
        // Calls have completed during the search.
        let during = routes.get(&group_id).filter(|it| it.seen.number() == found.history);
        seen.advance(during.and_then(|it| it.seen.last()).map_or(0, |it| it.applied_index));
        if seen.last().is_some() {
            routes.insert(group_id, GroupRoute { seen, member, found_at, seen_at: found_at });
        }
        Ok(found)
    }

    /// Runs until the client closes.
    async fn stay_connected(self: Arc<Self>) {
        let connections = &self.connections;
        let mut key = connections.current_key();
        while self.sleep(IDLE_PROBE_INTERVAL).await.is_ok() {
            // The node would end a connection at the expiry of its key, in the middle of calls.
            let new = connections.current_key();
            if new != key {
                key = new;
                connections.renew();
                for route in self.routes.lock().values_mut() {
                    route.member = None;
                }
            }
            if connections.open().is_empty() {
                // Calls report that no node answers.
                let _ = Race::any(connections, &LastErrors::default()).await;
            }
            connections.keep_alive(IDLE_PROBE_INTERVAL);
        }
    }

    async fn sleep(&self, length: Duration) -> Result<()> {
        let slept = self.connections.scheduler.sleep(length).await;
        self.connections.check_open().and(slept)
    }
}

/// A member that stops ends no call: another may serve, or another process of its node.
fn of_member(error: Error) -> Error {
    let has_stopped = matches!(error.code, Code::Closed | Code::Stopped);
    Error { code: if has_stopped { Code::Unreachable } else { error.code }, ..error }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for Router {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Router").field(&self.0.connections.given).finish()
    }
}
