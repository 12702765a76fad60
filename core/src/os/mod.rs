//! Thin wrappers around the operating system's locks, blocking sockets and forks.

pub mod fork;
pub mod lock;
pub mod process_local;
pub(crate) mod spin;
pub mod stream;
