//! Thin wrappers around the locks and the blocking sockets of the operating system.

pub mod lock;
pub mod stream;
