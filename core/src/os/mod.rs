//! Thin wrappers around the operating system's locks, blocking sockets, forks and heap.

pub mod fork;
pub(crate) mod heap;
pub mod lock;
pub mod process_local;
pub(crate) mod spin;
pub mod stream;
