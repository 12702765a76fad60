//! Thin wrappers around the operating system's locks and blocking sockets.

pub mod lock;
pub(crate) mod spin;
pub mod stream;
