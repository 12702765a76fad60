//! Asks nodes where a group is, without waiting for any of them, as in RFC 8305.
//!
//! The connected nodes come first, then the given addresses, and then the learned ones. Each has
//! its turn once the one before has answered, failed, or had a short head start. While some are
//! outstanding, the others are asked again, and the given addresses are dialed again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_channel::mpsc::{self, UnboundedReceiver, UnboundedSender};
use futures_core::Stream;

use super::connections::{Connections, NodeConnection};
use super::shared_work::BACKOFF_MIN;
use crate::control::messages::HistoryLocation;
use crate::os::lock::Mutex;
use crate::task::first;
use crate::task::scheduler;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::GroupId;

const HEAD_START: Duration = BACKOFF_MIN;

pub(super) type Located = (Arc<NodeConnection>, HistoryLocation);

/// What each address or node has answered last, for the message of an error. All clones share it.
#[derive(Clone, Default)]
pub(super) struct LastErrors(Arc<Mutex<BTreeMap<String, String>>>);

pub(super) struct Race {
    connections: Arc<Connections>,
    group_id: GroupId,
    last_errors: LastErrors,
    queue: VecDeque<RaceTarget>,
    /// By the name of their target.
    visits: BTreeMap<String, TargetAttempts>,
    /// Those of which any IP address has led to an answer.
    answered: BTreeSet<String>,
    head_start_end: Instant,
    sender: UnboundedSender<(RaceTarget, Result<RaceReply>)>,
    replies: UnboundedReceiver<(RaceTarget, Result<RaceReply>)>,
}

#[derive(Clone)]
enum RaceTarget {
    Node(Arc<NodeConnection>),
    Address(String),
    /// One of a name's.
    Ip {
        name: String,
        ip: String,
    },
}

enum RaceReply {
    Ips(Vec<String>),
    Located(Box<Located>),
}

struct TargetAttempts {
    target: RaceTarget,
    running: usize,
    /// Of the last one that has ended.
    result: Option<Result<(), Code>>,
}

impl Race {
    pub fn new(
        connections: &Arc<Connections>,
        group_id: GroupId,
        last_errors: &LastErrors,
    ) -> Race {
        let (sender, replies) = mpsc::unbounded();
        let nodes = connections.open().into_iter().map(RaceTarget::Node);
        let addresses = connections.given.iter().cloned().chain(connections.learned());
        let addresses = addresses.filter(|address| connections.may_dial(address));
        Race {
            connections: connections.clone(),
            group_id,
            last_errors: last_errors.clone(),
            queue: nodes.chain(addresses.map(RaceTarget::Address)).collect(),
            visits: BTreeMap::new(),
            answered: BTreeSet::new(),
            head_start_end: connections.scheduler.now(),
            sender,
            replies,
        }
    }

    /// The connection to the first node that answers.
    ///
    /// **Errors**: `Closed`, or that of an address. A refusal outranks `Busy`, and that outranks
    /// `Unreachable`.
    pub async fn any(
        connections: &Arc<Connections>,
        last_errors: &LastErrors,
    ) -> Result<Arc<NodeConnection>> {
        let mut race = Race::new(connections, 0, last_errors);
        if let Some((connection, _)) = race.next(true).await? {
            return Ok(connection);
        }
        let rank = |code: &Code| (*code != Code::Unreachable, *code != Code::Busy);
        let code = race.failures().into_iter().max_by_key(rank).unwrap_or(Code::Unreachable);
        Err(Error::rejected(code, last_errors.to_string()))
    }

    /// Asks this node alone, and waits for it. Call it before [`Race::next`].
    pub async fn begin_with(&mut self, connection: Arc<NodeConnection>) -> Option<Located> {
        let target = RaceTarget::Node(connection);
        self.count_visit(&target);
        let reply = target.visit(&self.connections, self.group_id).await;
        self.note(target, reply)
    }

    /// The next answer. `None` once all have answered or failed; unless `waits_for_all`, also once
    /// all have had their head start.
    ///
    /// **Errors**: `Closed`.
    pub async fn next(&mut self, waits_for_all: bool) -> Result<Option<Located>> {
        let scheduler = self.connections.scheduler.clone();
        loop {
            self.connections.check_open()?;
            if !self.begin_next() && self.visits.values().all(|it| it.result.is_some()) {
                return Ok(None);
            }
            let left = self.head_start_end.saturating_duration_since(scheduler.now());
            let reply = async { Ok(poll_fn(|cx| Pin::new(&mut self.replies).poll_next(cx)).await) };
            match first(reply, async { scheduler.sleep(left).await.map(|()| None) }).await? {
                Some((target, reply)) => match self.note(target, reply) {
                    Some(located) => return Ok(Some(located)),
                    None => continue,
                },
                None if !waits_for_all && self.queue.is_empty() => return Ok(None),
                None => self.visit_again(),
            }
        }
    }

    pub fn add(&mut self, addresses: impl IntoIterator<Item = String>) {
        for address in addresses {
            let is_new = self.queue.iter().all(|queued| queued.address() != address);
            if is_new && self.connections.may_dial(&address) {
                self.queue.push_back(RaceTarget::Address(address));
            }
        }
    }

    /// Those that have not had their turn come after all others.
    pub fn postpone(&mut self, addresses: &BTreeSet<&str>) {
        self.queue.make_contiguous().sort_by_key(|target| addresses.contains(target.address()));
    }

    /// Those that have not had their turn get none.
    pub fn skip(&mut self, addresses: &BTreeSet<&str>) {
        self.queue.retain(|target| !addresses.contains(target.address()));
    }

    /// Of the addresses that have led to no answer.
    pub fn failures(&self) -> Vec<Code> {
        let silent = self.visits.values().filter(|it| !self.answered.contains(it.target.address()));
        silent.filter_map(|it| it.result?.err()).collect()
    }

    /// Returns false if all have had their turn.
    fn begin_next(&mut self) -> bool {
        while let Some(target) = self.queue.pop_front() {
            let target = self.connections.find(target.address()).map_or(target, RaceTarget::Node);
            if !self.visits.contains_key(&target.to_string()) {
                self.begin(target);
                self.head_start_end = self.connections.scheduler.now() + HEAD_START;
                return true;
            }
        }
        false
    }

    fn visit_again(&mut self) {
        let is_due =
            |it: &&TargetAttempts| it.running == 0 || it.target.may_be_balancer(&self.connections);
        let due = self.visits.values().filter(is_due);
        for target in Vec::from_iter(due.map(|it| it.target.clone())) {
            self.begin(target);
        }
        self.head_start_end = self.connections.scheduler.now() + HEAD_START;
    }

    /// The visit outlasts the race, so that a node which hangs loses its connection.
    fn begin(&mut self, target: RaceTarget) {
        self.count_visit(&target);
        let connections = self.connections.clone();
        let group_id = self.group_id;
        let sender = self.sender.clone();
        scheduler::start(Box::pin(async move {
            let reply = target.visit(&connections, group_id).await;
            // The race may be over.
            let _ = sender.unbounded_send((target, reply));
        }));
    }

    fn count_visit(&mut self, target: &RaceTarget) {
        self.last_errors
            .0
            .lock()
            .entry(target.to_string())
            .or_insert_with(|| "no answer yet".into());
        self.visits_of(target).running += 1;
    }

    fn visits_of(&mut self, target: &RaceTarget) -> &mut TargetAttempts {
        let new = || TargetAttempts { target: target.clone(), running: 0, result: None };
        self.visits.entry(target.to_string()).or_insert_with(new)
    }

    fn note(&mut self, target: RaceTarget, reply: Result<RaceReply>) -> Option<Located> {
        let visits = self.visits_of(&target);
        visits.running -= 1;
        visits.result = Some(reply.as_ref().map(drop).map_err(|error| error.code));
        self.last_errors.0.lock().remove(&target.to_string());
        let address = target.address().to_string();
        match reply {
            Ok(RaceReply::Located(located)) => {
                self.visits_of(&RaceTarget::Node(located.0.clone())).result = Some(Ok(()));
                self.answered.extend([address, located.0.advertised_address.clone()]);
                return Some(*located);
            }
            Ok(RaceReply::Ips(ips)) => {
                for ip in ips.into_iter().rev() {
                    self.queue.push_front(RaceTarget::Ip { name: address.clone(), ip });
                }
            }
            Err(error) => {
                self.last_errors.note(&target, &error.message);
                // A new connection may work where an old one was dropped on the way.
                if matches!(target, RaceTarget::Node(_)) {
                    self.add([address]);
                }
            }
        }
        None
    }
}

impl RaceTarget {
    /// As it was given or learned.
    fn address(&self) -> &str {
        match self {
            RaceTarget::Node(connection) => &connection.advertised_address,
            RaceTarget::Address(address) | RaceTarget::Ip { name: address, .. } => address,
        }
    }

    fn may_be_balancer(&self, connections: &Connections) -> bool {
        !matches!(self, RaceTarget::Node(_)) && connections.may_be_balancer(self.address())
    }

    async fn visit(&self, connections: &Arc<Connections>, group_id: GroupId) -> Result<RaceReply> {
        let connection = match (self, connections.find(self.address())) {
            (RaceTarget::Node(connection), _) => connection.clone(),
            (_, Some(connection)) => connection,
            (RaceTarget::Address(name), _) if connections.is_name(name) => {
                return connections.resolve(name).await.map(RaceReply::Ips);
            }
            (RaceTarget::Address(ip) | RaceTarget::Ip { ip, .. }, _) => {
                let may_overlap = self.may_be_balancer(connections);
                connections.reach(ip, may_overlap).await?
            }
        };
        let location = connections.locate(&connection, group_id).await?;
        Ok(RaceReply::Located(Box::new((connection, location))))
    }
}

impl fmt::Display for RaceTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RaceTarget::Node(connection) => connection.fmt(f),
            RaceTarget::Address(address) => f.write_str(address),
            RaceTarget::Ip { name, ip } => write!(f, "{name} at {ip}"),
        }
    }
}

impl LastErrors {
    pub fn note(&self, of: &dyn fmt::Display, cause: &str) {
        self.0.lock().insert(of.to_string(), cause.to_string());
    }
}

impl fmt::Display for LastErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let last_errors = self.0.lock();
        let last_errors =
            Vec::from_iter(last_errors.iter().map(|(of, cause)| format!("{of}: {cause}")));
        f.write_str(&last_errors.join("; "))
    }
}
