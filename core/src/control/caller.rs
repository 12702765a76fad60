//! The asking end of a control connection.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_channel::oneshot;

use super::link::{ControlLink, LinkOutbox, Order, OutboxPosition, Priority};
use super::messages::{ControlAnswer, ControlRequest, GO_AWAY, decode, encode, gone_away};
use crate::os::fork::fork_generation;
use crate::os::lock::Mutex;
use crate::os::stream::{ReadinessWatch, Stream};
use crate::runtime::{LoopCommand, NodeHandle, PollSource, Poller};
use crate::task::scheduler::Scheduler;
use crate::task::{expire, first};
use crate::transport::DialRequest;
use crate::types::error::{Code, Error, Outcome, Result};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::ConnectionIntent;

pub(crate) const REQUEST_BYTES_MAX: usize = 64 << 20;
const ANSWER_BYTES_MAX: usize = 2_000 << 20;

const CONNECTION_ENDED: &str = "the connection to the process that runs the node has ended";

/// Dropping it ends the connection.
pub(crate) struct ControlCaller(Arc<CallerState>);

struct CallerState {
    outbox: Arc<LinkOutbox>,
    /// `None` once the connection has ended.
    calls: Mutex<Option<CallsInFlight>>,
    /// Counts the times that bytes have arrived.
    arrivals: AtomicU64,
    is_retired: AtomicBool,
    /// A child shares the connection with its parent, and must leave it alone.
    fork_generation: u64,
}

#[derive(Default)]
struct CallsInFlight {
    in_flight: BTreeMap<u64, oneshot::Sender<Bytes>>,
    last_id: u64,
    /// The node starts no further request.
    has_gone_away: bool,
    waiting_for_end: Vec<oneshot::Sender<()>>,
}

impl ControlCaller {
    pub fn new(poller: &Arc<Poller>, stream: Box<dyn Stream>) -> Result<ControlCaller> {
        let watch = poller.new_watch();
        let (caller, source) = ControlCaller::with_source(stream, &watch)?;
        poller.add(&watch, source);
        Ok(caller)
    }

    fn with_source(
        stream: Box<dyn Stream>,
        watch: &ReadinessWatch,
    ) -> Result<(ControlCaller, CallerSource)> {
        let link = ControlLink::new(stream, watch, Order::Kept, ANSWER_BYTES_MAX)?;
        let outbox = link.outbox().clone();
        let calls = Mutex::new(Some(CallsInFlight::default()));
        let fork_generation = fork_generation();
        let shared = Arc::new(CallerState {
            outbox,
            calls,
            arrivals: Default::default(),
            is_retired: Default::default(),
            fork_generation,
        });
        Ok((ControlCaller(shared.clone()), CallerSource { link, shared }))
    }

    /// **Errors**: `Unreachable` if the connection has ended, or is about to; `Busy`; `TooLarge`.
    pub fn send(&self, request: &ControlRequest, priority: Priority) -> Result<RemoteCall> {
        let request = encode(request);
        if request.len() > REQUEST_BYTES_MAX {
            let bytes = request.len();
            let message =
                format!("the request has {bytes} bytes, and may have {REQUEST_BYTES_MAX}");
            return Err(Error::rejected(Code::TooLarge, message));
        }
        let mut calls = self.0.calls.lock();
        let Some(calls) = &mut *calls else {
            return Err(Error::rejected(Code::Unreachable, CONNECTION_ENDED));
        };
        if calls.has_gone_away {
            return Err(gone_away());
        }
        if self.0.outbox.is_full() && priority == Priority::Ordinary {
            let message = "the process that runs the node does not keep up: try again later";
            return Err(Error::rejected(Code::Busy, message));
        }
        calls.last_id += 1;
        let id = calls.last_id;
        let (sender, answer) = oneshot::channel();
        calls.in_flight.insert(id, sender);
        let position = self.0.outbox.push(id, request, priority);
        Ok(RemoteCall { id, position, answer, shared: self.0.clone() })
    }

    /// Waits for the answer for as long as the node answers each ping within `silence_max`.
    pub async fn ask(
        &self,
        request: &ControlRequest,
        scheduler: &Scheduler,
        silence_max: Duration,
    ) -> Result<ControlAnswer> {
        let silence =
            async { self.ping(scheduler, silence_max).await.map_err(with_unknown_outcome) };
        first(self.send(request, Priority::Ordinary)?, silence).await
    }

    /// Only ever fails.
    pub async fn ping(
        &self,
        scheduler: &Scheduler,
        silence_max: Duration,
    ) -> Result<ControlAnswer> {
        loop {
            scheduler.sleep(silence_max / 10).await?;
            let pong = async { self.send(&ControlRequest::Ping, Priority::Urgent)?.await };
            // A node that has gone away still finishes what it has started.
            let _ = first(async { Ok(pong.await) }, self.silence(scheduler, silence_max)).await?;
            if self.has_ended() {
                return Err(Error::unknown(Code::Unreachable, CONNECTION_ENDED));
            }
        }
    }

    /// Fails with `Unreachable` once nothing has arrived for `silence_max`.
    pub async fn silence<T>(&self, scheduler: &Scheduler, silence_max: Duration) -> Result<T> {
        loop {
            let before = self.0.arrivals.load(Ordering::Relaxed);
            scheduler.sleep(silence_max).await?;
            if self.0.arrivals.load(Ordering::Relaxed) == before {
                let message = format!("the node has sent nothing for {} s", silence_max.as_secs());
                return Err(Error::unknown(Code::Unreachable, message));
            }
        }
    }

    pub fn has_ended(&self) -> bool {
        self.0.calls.lock().is_none()
    }

    /// It stays open for its calls, but [`ControlCaller::takes_calls`] becomes false.
    pub fn retire(&self) {
        self.0.is_retired.store(true, Ordering::Relaxed);
    }

    pub fn takes_calls(&self) -> bool {
        !self.has_ended() && !self.0.is_retired.load(Ordering::Relaxed)
    }

    /// Completes when the connection has ended.
    pub fn ended(&self) -> impl Future<Output = ()> + 'static {
        let (sender, ended) = oneshot::channel();
        if let Some(calls) = &mut *self.0.calls.lock() {
            calls.waiting_for_end.push(sender);
        }
        async { ended.await.unwrap_or(()) }
    }

    /// Ends the connection. The calls that were sent fail with an unknown outcome.
    pub fn close(&self) {
        if !self.0.is_forked() {
            self.retire();
            self.0.outbox.close();
        }
    }
}

impl Drop for ControlCaller {
    fn drop(&mut self) {
        self.close();
    }
}

impl CallerState {
    fn is_forked(&self) -> bool {
        self.fork_generation != fork_generation()
    }

    fn take_call(&self, id: u64) -> Option<oneshot::Sender<Bytes>> {
        self.calls.lock().as_mut()?.in_flight.remove(&id)
    }

    /// Rejects the calls that the node has not started.
    fn on_go_away(&self, started: &BTreeSet<u64>) {
        self.is_retired.store(true, Ordering::Relaxed);
        let mut rejected = BTreeMap::new();
        if let Some(calls) = &mut *self.calls.lock() {
            calls.has_gone_away = true;
            let all = std::mem::take(&mut calls.in_flight).into_iter();
            (calls.in_flight, rejected) = all.partition(|(id, _)| started.contains(id));
        }
        let rejection = encode(&Err::<ControlAnswer, _>(gone_away()));
        for call in rejected.into_values() {
            // The call may have been dropped just now.
            let _ = call.send(rejection.clone());
        }
    }
}

/// A request in flight. Dropping it cancels the request.
pub(crate) struct RemoteCall {
    id: u64,
    position: OutboxPosition,
    answer: oneshot::Receiver<Bytes>,
    shared: Arc<CallerState>,
}

impl Future for RemoteCall {
    type Output = Result<ControlAnswer>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<ControlAnswer>> {
        Poll::Ready(match ready!(Pin::new(&mut self.answer).poll(context)) {
            Ok(answer) => decode(&answer, Outcome::Unknown)?,
            Err(_) if self.shared.outbox.holds(self.position) => {
                Err(Error::rejected(Code::Unreachable, CONNECTION_ENDED))
            }
            Err(_) => Err(Error::unknown(Code::Unreachable, CONNECTION_ENDED)),
        })
    }
}

impl Drop for RemoteCall {
    fn drop(&mut self) {
        // Otherwise dropping the sender would wake the task that has given up.
        self.answer.close();
        if self.shared.is_forked() {
            return;
        }
        let is_withdrawn = self.shared.outbox.withdraw(self.position);
        if self.shared.take_call(self.id).is_some() && !is_withdrawn {
            self.shared.outbox.push(self.id, Bytes::new(), Priority::Ordinary);
        }
    }
}

/// The part of a caller that runs on the polling thread.
struct CallerSource {
    link: ControlLink,
    shared: Arc<CallerState>,
}

impl PollSource for CallerSource {
    fn poll(&mut self) -> bool {
        let mut answers = Vec::new();
        // A request that is written to a connection which has already ended would count as sent.
        let arrived = self.link.receive(&mut answers).and_then(|it| self.link.send().and(Ok(it)));
        self.shared.arrivals.fetch_add(matches!(arrived, Ok(true)).into(), Ordering::Relaxed);
        for (id, answer) in answers {
            if id == GO_AWAY {
                let Ok(started) = decode(&answer, Outcome::Unknown) else { return false };
                self.shared.on_go_away(&started);
            } else if let Some(call) = self.shared.take_call(id) {
                // The call may have been dropped just now.
                let _ = call.send(answer);
            }
        }
        arrived.is_ok()
    }
}

impl Drop for CallerSource {
    fn drop(&mut self) {
        // The tasks that this wakes may call again, so the lock is released first.
        let calls = self.shared.calls.lock().take();
        if let Some(CallsInFlight { in_flight, waiting_for_end, .. }) = calls {
            drop((waiting_for_end, in_flight));
        }
    }
}

pub async fn dial_node(
    node: &NodeHandle,
    scheduler: &Scheduler,
    (node_id, address): (NodeId, &str),
    timeout: Duration,
) -> Result<ControlCaller> {
    let expected = PeerIdentity { node_id, incarnation: Uuid::NIL };
    let dial = DialRequest::new(expected, ConnectionIntent::Control, vec![address.to_string()]);
    node.command(LoopCommand::Dial(dial.clone()))?;
    let late = expire(scheduler, timeout, dial.timed_out());
    let (stream, _) = first(poll_fn(|context| dial.poll_result(context)), late).await?;
    ControlCaller::new(node.control().poller(), stream)
}

pub(crate) fn with_unknown_outcome(error: Error) -> Error {
    Error { outcome: Outcome::Unknown, ..error }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::Shutdown;
    use std::task::Waker;

    use super::*;
    use crate::os::stream;
    use crate::os::{fork::CloseOnFork, socket};

    #[test]
    fn a_request_is_not_written_to_a_connection_that_the_other_end_has_closed() {
        let poll = mio::Poll::new().unwrap();
        let registry = Some(Arc::new(poll.registry().try_clone().unwrap()));
        let watch = ReadinessWatch::new(1, Waker::noop().clone(), registry);
        let (near, far) = socket::pair().unwrap();
        // Like a proxy's end of TCP, it still takes bytes.
        far.shutdown(Shutdown::Write).unwrap();
        let stream = stream::of_socket(CloseOnFork::adopt(near));
        let (caller, mut source) = ControlCaller::with_source(stream, &watch).unwrap();
        let mut call = caller.send(&ControlRequest::Ping, Priority::Ordinary).unwrap();
        assert!(!source.poll());
        drop(source);
        let answer = Pin::new(&mut call).poll(&mut Context::from_waker(Waker::noop()));
        assert!(matches!(answer, Poll::Ready(Err(error)) if error.outcome == Outcome::Rejected));
        assert_eq!((&far).read(&mut [0]).unwrap(), 0);
    }
}
