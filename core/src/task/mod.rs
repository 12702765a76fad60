//! Calls that complete later: the [`Pending`](pending::Pending) that a program holds, its timeout
//! and cancellation, and the [`Scheduler`] that runs the library's `async` code.

pub mod canceller;
pub mod pending;
pub mod scheduler;

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use self::scheduler::Scheduler;
use crate::types::error::{Error, Result};

/// The output of the future that is ready first.
pub(crate) async fn first<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    let mut one = pin!(one);
    let mut other = pin!(other);
    poll_fn(|context| match one.as_mut().poll(context) {
        Poll::Pending => other.as_mut().poll(context),
        ready => ready,
    })
    .await
}

/// Fails with `error` after `timeout`.
pub(crate) async fn expire<T>(scheduler: &Scheduler, timeout: Duration, error: Error) -> Result<T> {
    scheduler.sleep(timeout).await.and(Err(error))
}
