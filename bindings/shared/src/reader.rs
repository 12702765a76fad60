//! A stream that any thread or event loop can read.
//!
//! Waiting and taking are separate calls, so a wait that is cancelled or times out loses no item:
//! a program calls `take` until that returns nothing, and then waits for `ready`.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use futures_core::Stream;
use libraft::internals::Latch;
use libraft::internals::fork::fork_generation;
use libraft::internals::lock::Mutex;

/// Why a wait has timed out.
pub const NO_EVENT: &str = "no event has arrived";

pub struct Reader<S>(Mutex<State<S>>);

struct State<S> {
    /// `None` once it has ended.
    stream: Option<S>,
    /// Set when `take` may have something new.
    signal: Arc<Signal>,
}

struct Signal {
    latch: Latch,
    /// A forked child must not wake the waiters of its parent.
    fork_generation: u64,
}

impl<S: Stream + Unpin> Reader<S> {
    pub fn new(stream: S) -> Reader<S> {
        let signal = Signal::new();
        signal.latch.set();
        Reader(Mutex::new(State { stream: Some(stream), signal }))
    }

    /// `observe` sees the stream afterwards.
    pub fn take(&self, observe: impl FnOnce(&S)) -> Option<S::Item> {
        let mut state = self.0.lock();
        let State { stream: Some(stream), signal } = &mut *state else { return None };
        if signal.latch.is_set() || signal.fork_generation != fork_generation() {
            *signal = Signal::new();
        }
        let waker = Waker::from(signal.clone());
        let polled = Pin::new(&mut *stream).poll_next(&mut Context::from_waker(&waker));
        observe(stream);
        drop(state);
        let Poll::Ready(item) = polled else { return None };
        if item.is_none() {
            self.close();
        }
        waker.wake();
        item
    }

    pub fn ready(&self) -> impl Future<Output = ()> + Send + 'static {
        let signal = self.0.lock().signal.clone();
        async move { signal.latch.wait().await }
    }

    pub fn has_ended(&self) -> bool {
        self.0.lock().stream.is_none()
    }

    pub fn close(&self) {
        let mut state = self.0.lock();
        let _stream = state.stream.take();
        let signal = state.signal.clone();
        drop(state);
        signal.wake();
    }
}

impl Signal {
    fn new() -> Arc<Signal> {
        Arc::new(Signal { latch: Latch::default(), fork_generation: fork_generation() })
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Signal>) {
        if self.fork_generation == fork_generation() {
            self.latch.set();
        }
    }
}
