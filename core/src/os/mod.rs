//! All calls that differ between operating systems, and thin wrappers around their locks.
//!
//! `unix/` (Linux and macOS) and `windows/` have the same modules with the same items. `unix/`
//! documents what each promises, and `windows/` only what differs. `make lint` refuses `libc` and
//! its like in the rest of the core.

pub mod lock;
pub mod peer_user;
pub mod process_local;
pub(crate) mod roots;
pub(crate) mod slabs;
pub(crate) mod spin;
pub mod stream;
pub mod thread;
pub mod thread_exit;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

pub mod event;
pub(crate) mod memory;

#[cfg(unix)]
pub use unix::{child, error, file, fork, local, process, socket};
#[cfg(windows)]
pub use windows::{child, error, file, fork, local, process, socket};
