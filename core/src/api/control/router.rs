//! Sends a client's calls to the members of their groups. It stays with a member for as long as
//! that is ready, and searches again when it is not.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::caller::{expire, first, with_unknown_outcome};
use super::connections::{Batches, Connections, Dialer};
use super::endpoints::{Connect, Endpoints};
use super::messages::{other_version, Answer, GroupCall, Request};
use super::search::{search, Found, Member};
use crate::api::scheduler::{self, Scheduler, FOREVER};
use crate::os::lock::Mutex;
use crate::runtime::{Fitness, NodeHandle, Poller};
use crate::types::charter::Generation;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

/// While a call waits, its member is asked this often whether it is still ready.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How often a client learns the nodes of its cluster and reads its key, even if it makes no call.
const LEARN_INTERVAL: Duration = Duration::from_secs(5);
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// A member gives up earlier than its client, so that its reason arrives in time: by a quarter of
/// the timeout, up to this.
const ANSWER_MARGIN_MAX: Duration = Duration::from_secs(1);

/// The part of a [`Client`](crate::Client) that makes single attempts. The client of a
/// [private](crate::Machine::private) state machine, such as the store, is built on it.
///
/// **Threads**: it may be used from any thread. It has one of its own, until it is closed or
/// dropped.
pub struct Router(Arc<Shared>);

struct Shared {
    connections: Arc<Connections>,
    routes: Mutex<BTreeMap<GroupId, Route>>,
    searches: Arc<Batches<GroupId, Found>>,
}

/// What the last search for a group has found.
#[derive(Clone)]
struct Route {
    generation: Generation,
    /// Only one that was ready.
    member: Option<Arc<Member>>,
    found_at: Instant,
}

/// What the attempts of one call share.
pub(in crate::api) struct Course {
    pub group_id: GroupId,
    pub end: Instant,
    /// Whether a second attempt is safe although the first may have had an effect.
    pub is_repeatable: bool,
    /// That of the first replica that the call reaches, or that its first search finds.
    pub generation: Option<Generation>,
}

impl Router {
    /// Returns at once. See [`Client::connect`](crate::Client::connect) for the arguments.
    ///
    /// **Errors**: `InvalidArgument`, `AddressInvalid`, `ResourceExhausted`.
    pub fn new(scheduler: &Scheduler, mut addresses: Vec<String>, key: &str) -> Result<Router> {
        // Clients that were given the same list spread over the nodes.
        let turn = RandomState::new().hash_one(()) as usize % addresses.len().max(1);
        addresses.rotate_left(turn);
        let (endpoints, poller) = (Endpoints::new(addresses, key)?, Arc::<Poller>::default());
        poller.start(&scheduler.0.system)?;
        Ok(Router::of_client(scheduler, endpoints, poller))
    }

    /// For a simulator: a client in the process of a node, whose threads and streams it supplies.
    /// It shares the node's poller, so it must not be closed before the node.
    #[cfg(feature = "internals")]
    #[doc(hidden)]
    pub fn beside(node: &crate::Node, addresses: Vec<String>, connect: Connect) -> Result<Router> {
        let mut endpoints = Endpoints::new(addresses, "")?;
        endpoints.connect = connect;
        let poller = node.inner.handle.control().poller().clone();
        Ok(Router::of_client(&node.scheduler()?, endpoints, poller))
    }

    fn of_client(scheduler: &Scheduler, endpoints: Endpoints, poller: Arc<Poller>) -> Router {
        let router = Router::over(scheduler.clone(), endpoints, Dialer::Client(poller));
        let shared = router.0.clone();
        scheduler::start(Box::pin(async move {
            let connections = &shared.connections;
            let mut key = connections.endpoints.key_in_file();
            while shared.sleep(LEARN_INTERVAL).await.is_ok() {
                // The node would end a connection at the expiry of its key, in the middle of calls.
                let new = connections.endpoints.key_in_file();
                if new.is_some() && new != key {
                    key = new;
                    connections.renew();
                    shared.routes.lock().values_mut().for_each(|route| route.member = None);
                }
                // Calls report that no node answers.
                let _ = shared.learn().await;
            }
        }));
        router
    }

    /// It connects as this node, and learns the others from it.
    pub(in crate::api) fn of_node(scheduler: Scheduler, node: Arc<NodeHandle>) -> Router {
        let endpoints = Endpoints::without_key(vec![node.advertised_address().to_string()]);
        Router::over(scheduler, endpoints, Dialer::Node(node))
    }

    fn over(scheduler: Scheduler, endpoints: Endpoints, dialer: Dialer) -> Router {
        let (routes, searches) = Default::default();
        let connections = Connections::new(scheduler, endpoints, dialer);
        Router(Arc::new(Shared { connections, routes, searches }))
    }

    /// Completes when a node has answered. If all are down, they are tried for `timeout`.
    ///
    /// **Errors**: `Unreachable`, `Busy`, `PermissionDenied`, `HandshakeRefused`.
    pub async fn connect(&self, timeout: Duration) -> Result<()> {
        let end = self.end_after(timeout);
        loop {
            match self.0.learn().await {
                Err(error) if error.code == Code::Unreachable && !self.left(end).is_zero() => {}
                learned => return learned,
            }
            self.0.sleep(CONNECT_PAUSE).await?;
        }
    }

    /// Makes one attempt at a request to the handler `name`, on a member of a group. `request` gets
    /// the time that the handler has. A repeatable request is given up when its member is no longer
    /// ready, and another is. Any other is sent only to a member that has a leader.
    ///
    /// **Errors**: those of the handler; `GroupNotFound`; `Timeout`; `Unreachable`; `Closed`; the
    /// problem of a member, if none can take the request. Check the outcome.
    pub async fn call(
        &self,
        (group_id, name): (GroupId, &str),
        is_repeatable: bool,
        timeout: Duration,
        request: impl Fn(Duration) -> Bytes,
    ) -> Result<Bytes> {
        let end = self.end_after(timeout);
        let mut course = Course { group_id, end, is_repeatable, generation: None };
        self.attempt(&mut course, |left| GroupCall::Handler(name.to_string(), request(left))).await
    }

    /// Ends all connections. Calls in flight fail with an unknown outcome.
    pub fn close(&self) {
        // A thread that does not exist in a forked child may have held a lock.
        if !self.scheduler().is_forked() {
            self.0.connections.close();
        }
    }
}

impl Router {
    pub(in crate::api) fn scheduler(&self) -> &Scheduler {
        &self.0.connections.scheduler
    }

    pub(in crate::api) fn end_after(&self, timeout: Duration) -> Instant {
        self.scheduler().now() + timeout.min(FOREVER)
    }

    pub(in crate::api) fn left(&self, end: Instant) -> Duration {
        end.saturating_duration_since(self.scheduler().now())
    }

    /// **Errors**: `Closed`.
    pub(in crate::api) async fn sleep(&self, length: Duration) -> Result<()> {
        self.0.sleep(length).await
    }

    pub(in crate::api) async fn attempt(
        &self,
        course: &mut Course,
        call: impl Fn(Duration) -> GroupCall,
    ) -> Result<Bytes> {
        self.0.connections.check_open()?;
        let route = self.0.route(course.group_id);
        let known = route.as_ref().map(|route| route.generation);
        let is_own = |route: &Route| course.generation.is_none_or(|own| own == route.generation);
        if let Some(member) = route.filter(is_own).and_then(|route| route.member) {
            if let Some(answer) = self.ask(&member, course, &call).await {
                return answer;
            }
        }
        let member = Box::pin(self.find(course, known)).await?;
        self.ask(&member, course, &call).await.unwrap_or_else(|| {
            let message = format!("{} has just stopped serving the group", member.address);
            Err(Error::rejected(Code::Unreachable, message))
        })
    }

    /// Searches for a member that may take the call.
    async fn find(&self, course: &mut Course, known: Option<Generation>) -> Result<Arc<Member>> {
        let group_id = course.group_id;
        let late = format!("no member of group {group_id} has answered in time");
        let late =
            expire(self.scheduler(), self.left(course.end), Error::rejected(Code::Timeout, late));
        let Found { generation, member, .. } = first(self.0.search(group_id), late).await?;
        course.generation = course.generation.or(generation).or(known);
        if generation > course.generation {
            let message = format!("group {group_id} was deleted, and its id is now another's");
            return Err(Error::rejected(Code::GroupNotFound, message));
        }
        let member = member?;
        let is_fit = course.is_repeatable || member.fitness > Fitness::Unfit;
        if is_fit && generation == course.generation {
            return Ok(member);
        }
        let unfit = || Error::rejected(Code::NoLeader, format!("it cannot serve group {group_id}"));
        Err(member.problem.clone().unwrap_or_else(unfit).prefixed(&member.address))
    }

    /// Returns `None` if the member is no longer what the search has found, and has done nothing.
    async fn ask(
        &self,
        member: &Arc<Member>,
        course: &mut Course,
        call: impl Fn(Duration) -> GroupCall,
    ) -> Option<Result<Bytes>> {
        let (group_id, left) = (course.group_id, self.left(course.end));
        let (generation, fitness) = (member.generation, member.fitness);
        let call = call(left - (left / 4).min(ANSWER_MARGIN_MAX));
        let answer =
            member.connection.ask(Request::ToGroup { group_id, generation, fitness, call });
        let answer = match first(answer, self.watch(member, course)).await {
            Ok(Answer::Elsewhere) => {
                self.0.leave(group_id, member);
                return None;
            }
            Ok(Answer::Bytes(answer)) => Ok(answer),
            Ok(_) => Err(other_version()),
            Err(error) => Err(error),
        };
        course.generation = Some(generation);
        Some(answer)
    }

    /// Fails when the answer of a member is no longer worth waiting for. The searches end the
    /// connection to a node that hangs.
    async fn watch(&self, member: &Member, course: &Course) -> Result<Answer> {
        let (group_id, address) = (course.group_id, &member.address);
        let probe = async {
            loop {
                let route = self.0.route(group_id).filter(|route| route.member.is_some());
                if route.is_none_or(|it| self.left(it.found_at + PROBE_INTERVAL / 2).is_zero()) {
                    self.0.search(group_id).await?;
                }
                let ready = self.0.route(group_id).and_then(|route| route.member);
                if course.is_repeatable && ready.is_some_and(|it| it.address != *address) {
                    return Err(Error::unknown(
                        Code::Unreachable,
                        format!("{address} is not ready"),
                    ));
                }
                self.sleep(PROBE_INTERVAL).await?;
            }
        };
        // Most calls end within this one timer.
        let watch = async {
            self.sleep(self.left(course.end).min(PROBE_INTERVAL)).await?;
            let late = format!("{address} has not answered in time: it may be overloaded");
            let late = expire(
                self.scheduler(),
                self.left(course.end),
                Error::unknown(Code::Timeout, late),
            );
            first(late, probe).await
        };
        watch.await.map_err(with_unknown_outcome)
    }
}

impl Shared {
    fn route(&self, group_id: GroupId) -> Option<Route> {
        let mut route = self.routes.lock().get(&group_id)?.clone();
        route.member.take_if(|member| !member.connection.takes_calls());
        Some(route)
    }

    fn leave(&self, group_id: GroupId, member: &Arc<Member>) {
        if let Some(route) = self.routes.lock().get_mut(&group_id) {
            route.member.take_if(|it| Arc::ptr_eq(it, member));
        }
    }

    async fn search(self: &Arc<Self>, group_id: GroupId) -> Result<Found> {
        let shared = self.clone();
        self.searches.join(group_id, move || shared.clone().update_route(group_id)).await
    }

    async fn update_route(self: Arc<Self>, group_id: GroupId) -> Result<Found> {
        let (known, own) = self.route(group_id).map(|it| (it.generation, it.member)).unzip();
        let preferred = own.flatten().map(|member| member.address.clone());
        let found = search(&self.connections, group_id, preferred, known).await;
        self.connections.check_open()?;
        let member = found.member.clone().ok().filter(|it| it.fitness == Fitness::Ready);
        let (found_at, mut routes) = (self.connections.scheduler.now(), self.routes.lock());
        let remembered = if found.is_conclusive { None } else { known };
        match found.generation.or(remembered) {
            Some(generation) => routes.insert(group_id, Route { generation, member, found_at }),
            None => routes.remove(&group_id),
        };
        Ok(found)
    }

    /// Learns the nodes from the first that answers. A refusal outranks `Busy`, and that outranks
    /// silence.
    async fn learn(&self) -> Result<()> {
        let (mut code, mut causes) = (Code::Unreachable, Vec::new());
        for address in self.connections.endpoints.addresses() {
            let Err(error) = self.connections.locate(&address, 0).await else { return Ok(()) };
            if error.code != Code::Unreachable && matches!(code, Code::Unreachable | Code::Busy) {
                code = error.code;
            }
            causes.push(error.message);
        }
        Err(Error::rejected(code, causes.join("; ")))
    }

    async fn sleep(&self, length: Duration) -> Result<()> {
        let slept = self.connections.scheduler.sleep(length).await;
        self.connections.check_open().and(slept)
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for Router {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Router").field(&self.0.connections.endpoints).finish()
    }
}
