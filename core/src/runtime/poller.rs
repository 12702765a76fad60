//! One thread for any number of connections: it polls each whenever its socket or its waker says
//! that there may be work.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::calls::inbox::Inbox;
use super::system::{System, Wake};
use crate::os::lock::Mutex;
use crate::os::stream::ReadinessWatch;
use crate::transport::POLL_AGAIN;
use crate::types::error::{Error, Result};

/// The ids of sources begin at 1.
const WAKER: mio::Token = mio::Token(0);

/// Even idle sources are polled this often: nothing else tells a silent connection that its
/// client has vanished, or that its credentials have expired or were revoked.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// A connection or a listener.
pub(crate) trait PollSource: Send + 'static {
    /// Does what is possible without blocking. Returns false if the source has ended.
    fn poll(&mut self) -> bool;
}

#[derive(Default)]
pub(crate) struct Poller {
    state: Mutex<PollerState>,
}

#[derive(Default)]
struct PollerState {
    /// All but the one that is being polled.
    sources: BTreeMap<usize, Box<dyn PollSource>>,
    /// The driver has been woken unless this is empty.
    ready: BTreeSet<usize>,
    /// The next turn polls all sources.
    are_all_due: bool,
    last_id: usize,
    is_closed: bool,
    /// Dropped with the sources, since the handle of a closed node may live on.
    driver: Option<Arc<PollDriver>>,
}

/// The thread, or a simulator.
struct PollDriver {
    wake: Box<dyn Fn() + Send + Sync>,
    registry: Option<Arc<mio::Registry>>,
}

struct SourceWaker(Weak<Poller>, usize);

impl std::task::Wake for SourceWaker {
    fn wake(self: Arc<Self>) {
        if let Some(poller) = self.0.upgrade() {
            poller.wake(self.1);
        }
    }
}

impl Poller {
    /// Starts the thread, which runs until [`Poller::close`]. **Errors**: `ResourceExhausted`.
    pub(crate) fn start(self: &Arc<Poller>, system: &Arc<dyn System>) -> Result<()> {
        let no_poll = |error| Error::of_system("the system has no event queue for sockets", &error);
        let poll = mio::Poll::new().map_err(no_poll)?;
        let waker = mio::Waker::new(poll.registry(), WAKER).map_err(no_poll)?;
        let registry = Some(Arc::new(poll.registry().try_clone().map_err(no_poll)?));
        let wake = Box::new(move || Wake::wake(&waker));
        self.state.lock().driver = Some(Arc::new(PollDriver { wake, registry }));
        let poller = self.clone();
        let clock = system.clone();
        system.spawn("libraft-control", Box::new(move || poller.run(poll, &*clock)))
    }

    /// A simulator calls [`Poller::turn`] before each turn of the event loop with this inbox.
    pub(super) fn leave_to_simulator(&self, inbox: Arc<Inbox>) {
        let wake = Box::new(move || inbox.wake_always());
        self.state.lock().driver = Some(Arc::new(PollDriver { wake, registry: None }));
    }

    /// What wakes a source that is about to be added.
    pub(crate) fn new_watch(self: &Arc<Poller>) -> ReadinessWatch {
        let mut state = self.state.lock();
        state.last_id += 1;
        let waker = Arc::new(SourceWaker(Arc::downgrade(self), state.last_id));
        let registry = state.driver.as_ref().and_then(|driver| driver.registry.clone());
        ReadinessWatch::new(state.last_id, waker.into(), registry)
    }

    /// Polls the source soon, and from then on. A closed poller drops it.
    pub(crate) fn add(&self, watch: &ReadinessWatch, source: impl PollSource) {
        self.keep(watch.id(), Box::new(source));
        self.wake(watch.id());
    }

    /// Polls all sources soon.
    pub(crate) fn wake_all(&self) {
        self.state.lock().are_all_due = true;
        self.wake(WAKER.0);
    }

    /// The thread polls the sources that are ready once more, drops all, and exits.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.wake(WAKER.0);
    }

    /// Polls the sources that were woken, and those in `also`.
    pub(super) fn turn(&self, also: impl IntoIterator<Item = usize>) {
        let mut state = self.state.lock();
        let mut ready = std::mem::take(&mut state.ready);
        if std::mem::take(&mut state.are_all_due) {
            ready.extend(state.sources.keys());
        }
        drop(state);
        ready.extend(also);
        for id in ready {
            let Some(mut source) = self.state.lock().sources.remove(&id) else { continue };
            // A panic costs only its connection.
            if catch_unwind(AssertUnwindSafe(|| source.poll())).unwrap_or(false) {
                self.keep(id, source);
            }
        }
    }

    /// Closes the poller, and drops all sources.
    pub(super) fn clear(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.driver = None;
        let sources = std::mem::take(&mut state.sources);
        // Their destructors complete calls, whose callbacks may come back here.
        drop(state);
        drop(sources);
    }

    fn keep(&self, id: usize, source: Box<dyn PollSource>) {
        let mut state = self.state.lock();
        if !state.is_closed {
            state.sources.insert(id, source);
        }
    }

    fn wake(&self, id: usize) {
        let mut state = self.state.lock();
        let driver = if state.ready.is_empty() { state.driver.clone() } else { None };
        state.ready.insert(id);
        drop(state);
        if let Some(driver) = driver {
            (driver.wake)();
        }
    }

    fn run(&self, mut poll: mio::Poll, system: &dyn System) {
        let mut events = mio::Events::with_capacity(256);
        let mut idle_poll_at = system.now() + IDLE_POLL_INTERVAL;
        loop {
            let now = system.now();
            if now >= idle_poll_at {
                idle_poll_at = now + IDLE_POLL_INTERVAL;
                self.state.lock().are_all_due = true;
            }
            let is_last_turn = self.state.lock().is_closed;
            self.turn(events.iter().map(|event| event.token().0));
            if is_last_turn {
                return self.clear();
            }
            // A close during the turn has woken a poll that has returned already.
            let is_closed = self.state.lock().is_closed;
            let timeout = if is_closed { Duration::ZERO } else { idle_poll_at - now };
            let polled = poll.poll(&mut events, Some(timeout));
            if polled.is_err_and(|error| error.kind() != ErrorKind::Interrupted) {
                system.sleep(POLL_AGAIN);
            }
        }
    }
}
