//! Makes a call out of a function that blocks.

use futures_channel::oneshot;
use libraft::internals::os::thread::{self, STACK_BYTES_MAX, STACK_BYTES_MIN};
use libraft::logging::{log_origin, with_log_origin};
use libraft::{Code, Error, Pending, Result};

/// Runs `work` on a new thread, which inherits the caller's signal mask. If the call ends early,
/// the work continues, and its result is dropped.
pub fn on_thread<T: Send + 'static>(
    reason: &'static str,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Pending<'static, T> {
    on_thread_of_node(STACK_BYTES_MIN, reason, work)
}

/// The same for work that calls a node's callbacks. The node has yet to check its `stack_bytes`.
pub fn on_thread_of_node<T: Send + 'static>(
    stack_bytes: u64,
    reason: &'static str,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Pending<'static, T> {
    let stack_bytes = stack_bytes.clamp(STACK_BYTES_MIN, STACK_BYTES_MAX);
    let origin = log_origin();
    let call = Pending::of_future(async move {
        let (sender, result) = oneshot::channel();
        let thread = thread::builder("libraft-call", stack_bytes);
        let spawned = thread.spawn(move || {
            let _ = sender.send(with_log_origin(origin, work));
        });
        spawned.map_err(|error| Error::of_system("cannot start a thread", &error))?;
        result.await.unwrap_or_else(|_| Err(Error::unknown(Code::Panicked, "the call panicked")))
    });
    call.waiting_for(|| reason.to_string())
}
