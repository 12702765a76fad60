//! The program's state machines: each has a queue, and a small thread pool drains the queues.

pub(super) mod lingering;
pub(super) mod queue;
pub(super) mod threads;
