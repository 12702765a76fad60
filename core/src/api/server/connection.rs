//! The node's end of a control connection: it starts each request, and cancels those that their
//! sender has given up. Before it ends the connection, it says which requests it has started, so
//! that the client can repeat all others elsewhere.

use std::collections::BTreeMap;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::answers::begin;
use super::share::ClientShare;
use crate::control::caller::REQUEST_BYTES_MAX;
use crate::control::link::{ControlLink, LinkOutbox, Order, Priority};
use crate::control::messages::{ControlAnswer, GO_AWAY, decode, encode, gone_away};
use crate::os::lock::Mutex;
use crate::os::stream::Stream;
use crate::runtime::{Callback, Cancel, ConnectionPermit, NodeHandle, PollSource, RequestOrigin};
use crate::types::error::{Code, Error, Outcome, Result};

/// How many requests of one connection may run at a time.
const RUNNING_MAX: usize = 1 << 18;
/// After this many requests, the other connections get their turn.
const REQUESTS_PER_TURN: usize = 32;
/// About what the task of a request takes, if it is a watch.
const REQUEST_OVERHEAD_BYTES: usize = 2304;
/// An answer that is no longer than an error is sent even if the outbox is full.
const SMALL_ANSWER_BYTES: usize = 256;
/// An answer that is no longer than that to a batch of renewals overtakes the others.
const URGENT_ANSWER_BYTES: usize = 1280;
/// A client says something every few seconds. Behind a balancer, TCP cannot tell that it is gone.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Serves a connection on the node's polling thread, until one side closes it.
pub(crate) fn serve(node: Arc<NodeHandle>, stream: Box<dyn Stream>, permit: ConnectionPermit) {
    let poller = node.control().poller().clone();
    let watch = poller.new_watch();
    let is_remote = !matches!(permit.origin(), RequestOrigin::Socket(_));
    let role = permit.origin().role();
    let share = is_remote.then(|| ClientShare::new(node.control().client_bytes(), role));
    // Only with keepalive is the host of an idle node noticed to be gone.
    if is_remote && stream.prepare().is_err() {
        return;
    }
    // After a shortage the client finds its connection closed.
    let Ok(link) = ControlLink::new(stream, &watch, Order::Interleaved, REQUEST_BYTES_MAX) else {
        return;
    };
    let running = Mutex::new(RunningRequests { share, ..RunningRequests::default() });
    let requests = Arc::new(ConnectionRequests { outbox: link.outbox().clone(), running });
    let heard_at = link.now();
    poller.add(&watch, Server { node, permit, link, requests, heard_at, has_gone_away: false });
}

struct Server {
    node: Arc<NodeHandle>,
    permit: ConnectionPermit,
    link: ControlLink,
    requests: Arc<ConnectionRequests>,
    heard_at: Instant,
    has_gone_away: bool,
}

/// The requests of one connection. Their answers come from any thread.
struct ConnectionRequests {
    outbox: Arc<LinkOutbox>,
    running: Mutex<RunningRequests>,
}

#[derive(Default)]
struct RunningRequests {
    /// The size of each. It has no `Cancel` while it is being started.
    requests: BTreeMap<u64, (usize, Option<Cancel>)>,
    bytes: usize,
    /// Of the requests that have arrived in part.
    unfinished_bytes: usize,
    /// The processes of this host have none.
    share: Option<ClientShare>,
}

impl RunningRequests {
    fn remove(&mut self, id: u64) -> Option<Cancel> {
        let (bytes, cancel) = self.requests.remove(&id)?;
        self.bytes -= bytes;
        cancel
    }

    /// The limit for each of its requests and its unsent answers.
    fn bytes_max(&mut self, outbox: &LinkOutbox) -> usize {
        let Some(share) = &mut self.share else { return usize::MAX };
        share.update(self.bytes + self.unfinished_bytes, outbox.bytes())
    }

    /// Notes how much has arrived of the requests that are not complete.
    fn has_room_for(&mut self, unfinished_bytes: usize, outbox: &LinkOutbox) -> bool {
        self.unfinished_bytes = unfinished_bytes;
        let bytes_max = self.bytes_max(outbox);
        unfinished_bytes == 0 || self.bytes + unfinished_bytes <= bytes_max
    }

    fn has_room_for_answer(&mut self, bytes: usize, outbox: &LinkOutbox) -> bool {
        let bytes_max = self.bytes_max(outbox);
        !outbox.is_full() && outbox.bytes() + bytes <= bytes_max
    }
}

impl PollSource for Server {
    fn poll(&mut self) -> bool {
        // The processes of this host may look at a node for as long as it closes.
        if self.node.is_closing() && !matches!(self.permit.origin(), RequestOrigin::Socket(_)) {
            self.go_away();
        }
        match self.link.send().and_then(|has_sent| self.start_some(has_sent)) {
            Ok(true) => self.heard_at = self.link.now(),
            Ok(false) if !self.has_vanished() => {}
            _ => return false,
        }
        let ConnectionRequests { outbox, running } = &*self.requests;
        if !running.lock().has_room_for(self.link.unfinished_bytes(), outbox) {
            let Some(id) = self.link.discard_unfinished() else { return false };
            running.lock().has_room_for(0, outbox);
            let message = "the node has no room for so large a request now: try again later";
            self.requests.answer(id, Err(Error::rejected(Code::Busy, message)));
        }
        true
    }
}

impl Server {
    fn has_vanished(&self) -> bool {
        matches!(self.permit.origin(), RequestOrigin::Client(_))
            && self.link.now() > self.heard_at + SILENCE_MAX
    }

    fn go_away(&mut self) {
        if std::mem::replace(&mut self.has_gone_away, true) {
            return;
        }
        let ConnectionRequests { outbox, running } = &*self.requests;
        // Under this lock, no request moves from the one to the other.
        let running = running.lock();
        let started = Vec::from_iter(running.requests.keys().copied().chain(outbox.ids()));
        outbox.push(GO_AWAY, encode(&started), Priority::Urgent);
    }

    /// Starts the requests of one turn, unless the client leaves its answers unread. Returns
    /// whether the client has shown that it is alive.
    fn start_some(&mut self, has_sent: bool) -> io::Result<bool> {
        let mut running = self.requests.running.lock();
        if !running.has_room_for_answer(0, &self.requests.outbox) {
            return Ok(has_sent);
        }
        let bytes_max = running.bytes_max(&self.requests.outbox);
        drop(running);
        let mut has_arrived = None;
        for _ in 0..REQUESTS_PER_TURN {
            match self.link.next_message()? {
                Some((id, message)) if message.is_empty() => self.requests.cancel(id),
                Some((id, message)) => {
                    if let Err(error) = self.start(id, &message) {
                        self.requests.answer(id, Err(error));
                    }
                }
                None if has_arrived.is_some() => return Ok(has_arrived == Some(true)),
                // It reads ahead, so that a request never begins if its sender has already gone, as
                // after a pause of this process.
                None => has_arrived = Some(self.link.read(bytes_max)?),
            }
        }
        self.link.poll_again();
        Ok(true)
    }

    fn start(&self, id: u64, message: &Bytes) -> Result<()> {
        if self.has_gone_away {
            return Err(gone_away());
        }
        let request = decode(message, Outcome::Rejected)?;
        self.requests.add(id, message.len() + REQUEST_OVERHEAD_BYTES)?;
        let requests = self.requests.clone();
        let callback = Callback::quick(move |answer| requests.answer(id, answer));
        let start = || begin(&self.node, self.permit.origin(), request, callback);
        let panicked = |_| Err(Error::unknown(Code::Panicked, "the handler panicked"));
        let cancel = catch_unwind(AssertUnwindSafe(start)).unwrap_or_else(panicked)?;
        if let Some((_, running)) = self.requests.running.lock().requests.get_mut(&id) {
            *running = Some(cancel);
        }
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.go_away();
        // If this fails, the client does not learn what has become of its last requests.
        let _ = self.link.send();
        let RunningRequests { requests, .. } = std::mem::take(&mut *self.requests.running.lock());
        for cancel in requests.into_values().filter_map(|(_, cancel)| cancel) {
            cancel();
        }
    }
}

impl ConnectionRequests {
    fn add(&self, id: u64, bytes: usize) -> Result<()> {
        // A request that reuses an id would otherwise run on without being counted.
        self.cancel(id);
        let mut running = self.running.lock();
        let count = running.requests.len();
        if count >= RUNNING_MAX || running.bytes + bytes > running.bytes_max(&self.outbox) {
            let message = format!(
                "the node has no room for another request of this client, beside {count} that are \
                 running: try again later"
            );
            return Err(Error::rejected(Code::Busy, message));
        }
        running.requests.insert(id, (bytes, None));
        running.bytes += bytes;
        Ok(())
    }

    fn cancel(&self, id: u64) {
        let cancel = self.running.lock().remove(id);
        if let Some(cancel) = cancel {
            cancel();
        }
    }

    fn answer(&self, id: u64, answer: Result<ControlAnswer>) {
        let mut message = encode(&answer);
        let mut running = self.running.lock();
        let finished = running.remove(id);
        // Any number of requests may have been read before the first answer was ready.
        let fits = running.has_room_for_answer(message.len(), &self.outbox);
        if !fits && message.len() > SMALL_ANSWER_BYTES {
            let discarded = "the answer was discarded, because the node has no room for it beside \
                             those that clients have not read";
            message = encode(&Err::<ControlAnswer, _>(Error::unknown(Code::Busy, discarded)));
        }
        let is_urgent = message.len() <= URGENT_ANSWER_BYTES;
        self.outbox.push(
            id,
            message,
            if is_urgent { Priority::Urgent } else { Priority::Ordinary },
        );
        // The other clients must see it before the next poll of this one.
        running.bytes_max(&self.outbox);
        drop(running);
        drop(finished);
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;
    use crate::os::stream::{self, ReadinessWatch};
    use crate::os::{fork::CloseOnFork, socket};

    #[test]
    fn the_answers_for_a_process_that_reads_none_take_bounded_memory() {
        let poll = mio::Poll::new().unwrap();
        let (near, far) = socket::pair().unwrap();
        let registry = Some(Arc::new(poll.registry().try_clone().unwrap()));
        let watch = ReadinessWatch::new(1, Waker::noop().clone(), registry);
        let [mut node, mut client] = [near, far].map(|socket| {
            let stream = stream::of_socket(CloseOnFork::adopt(socket));
            ControlLink::new(stream, &watch, Order::Kept, usize::MAX).unwrap()
        });
        let requests =
            ConnectionRequests { outbox: node.outbox().clone(), running: Mutex::default() };
        let large = Bytes::from(vec![7; 32 << 20]);
        for id in 1..=3 {
            requests.answer(id, Ok(ControlAnswer::Bytes(large.clone())));
        }
        requests.answer(4, Ok(ControlAnswer::Done {}));

        let mut answers = Vec::new();
        while answers.len() < 4 {
            node.send().and(client.receive(&mut answers)).unwrap();
        }
        let errors = answers.iter().map(|(_, bytes)| {
            let answer: Result<ControlAnswer> = decode(bytes, Outcome::Unknown).unwrap();
            answer.err().map(|error| (error.code, error.outcome))
        });
        let discarded = Some((Code::Busy, Outcome::Unknown));
        assert_eq!(Vec::from_iter(errors), [discarded, None, None, None]);
    }
}
