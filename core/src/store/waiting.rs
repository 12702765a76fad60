//! What the store's tasks wait with.
//!
//! A woken task runs at once, on the thread that woke it. So nothing here wakes a task while it
//! holds a lock, which the usual crates for this purpose do.

use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use crate::os::lock::Mutex;
use crate::{Result, Scheduler};

/// Long enough to mean forever, and short enough that a deadline never overflows the clock.
const FOREVER: Duration = Duration::from_secs(100 * 365 * 86_400);

/// Something that happens once, and that any number of tasks can wait for.
#[derive(Default)]
pub struct Latch {
    is_set: AtomicBool,
    waiting: Mutex<Wakers>,
}

#[derive(Default)]
struct Wakers {
    wakers: BTreeMap<u64, Waker>,
    last_number: u64,
}

impl Latch {
    pub fn set(&self) {
        self.is_set.store(true, Ordering::SeqCst);
        let wakers = std::mem::take(&mut self.waiting.lock().wakers);
        for waker in wakers.into_values() {
            waker.wake();
        }
    }

    pub fn is_set(&self) -> bool {
        self.is_set.load(Ordering::SeqCst)
    }

    pub fn wait(&self) -> impl Future<Output = ()> + Unpin + '_ {
        LatchWait { latch: self, number: None }
    }
}

struct LatchWait<'a> {
    latch: &'a Latch,
    number: Option<u64>,
}

impl Future for LatchWait<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut waiting = self.latch.waiting.lock();
        if self.latch.is_set() {
            return Poll::Ready(());
        }
        waiting.last_number += 1;
        let number = *self.number.get_or_insert(waiting.last_number);
        waiting.wakers.insert(number, context.waker().clone());
        Poll::Pending
    }
}

impl Drop for LatchWait<'_> {
    fn drop(&mut self) {
        let waker = self.number.and_then(|number| self.latch.waiting.lock().wakers.remove(&number));
        drop(waker);
    }
}

/// The output of `work`, or else that of `interruption` if it is ready first.
///
/// `work` is boxed, because an `async fn` holds its arguments twice. With each level of nesting the
/// future would double, and it is built on the stack of the program's thread.
pub(crate) fn unless<T, E>(
    interruption: impl Future<Output = E>,
    work: impl Future<Output = T>,
) -> impl Future<Output = Result<T, E>> {
    unless_pinned(interruption, Box::pin(work))
}

async fn unless_pinned<T, E>(
    interruption: impl Future<Output = E>,
    mut work: impl Future<Output = T> + Unpin,
) -> Result<T, E> {
    let mut interruption = pin!(interruption);
    poll_fn(|context| match Pin::new(&mut work).poll(context) {
        Poll::Ready(output) => Poll::Ready(Ok(output)),
        Poll::Pending => interruption.as_mut().poll(context).map(Err),
    })
    .await
}

/// Runs futures concurrently, in one task.
pub(crate) async fn join_all(futures: impl IntoIterator<Item = impl Future<Output = ()>>) {
    let mut running: Vec<_> = futures.into_iter().map(Box::pin).collect();
    poll_fn(|context| {
        running.retain_mut(|future| future.as_mut().poll(context).is_pending());
        if running.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    })
    .await
}

/// A time on a scheduler's clock.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'a> {
    scheduler: &'a Scheduler,
    at: Instant,
}

impl<'a> Deadline<'a> {
    pub fn after(scheduler: &'a Scheduler, timeout: Duration) -> Deadline<'a> {
        Deadline { scheduler, at: scheduler.now() + timeout.min(FOREVER) }
    }

    /// This deadline, or an earlier one that is `timeout` from now.
    pub fn at_most(self, timeout: Duration) -> Deadline<'a> {
        Deadline { at: self.at.min(Deadline::after(self.scheduler, timeout).at), ..self }
    }

    pub fn left(&self) -> Duration {
        self.at.saturating_duration_since(self.scheduler.now())
    }

    pub fn has_passed(&self) -> bool {
        self.left().is_zero()
    }

    /// The output of `work`, or `None` if the deadline passes first. **Errors**: `Closed`.
    pub async fn limit<T>(self, work: impl Future<Output = T> + Unpin) -> Result<Option<T>> {
        match unless_pinned(async move { self.scheduler.sleep(self.left()).await }, work).await {
            Ok(output) => Ok(Some(output)),
            Err(slept) => slept.map(|()| None),
        }
    }
}

/// Runs a task whose result no one waits for.
pub(crate) fn detach(scheduler: &Scheduler, task: impl Future<Output = ()> + Send + 'static) {
    let task = async move {
        task.await;
        Ok(())
    };
    // It is refused only in a forked child, which inherits no work.
    let _ = scheduler.spawn(task).on_complete_quick(drop);
}
