//! Delivers completions, requests and log records to a program in another language.
//!
//! The library's threads must never wait for an interpreter, a garbage collector or an event loop.
//! So they only add items to a queue, and a thread of the program takes them out. The C library and
//! the bindings for Python, Node.js and Java share these parts, and add only their conversions:
//!
//! - [`Queue`] holds the items, and wakes its consumer once for any number of them. A [`Wake`]
//!   connects it to an event loop, for example through an [`EventFd`].
//! - [`LogQueue`] is a bounded queue of the library's log records.
//! - [`Requests`] keeps requests until the program answers them by number. It is built on
//!   [`Table`], which also holds the handles of the C library.

mod event_fd;
mod log_queue;
mod queue;
mod requests;
mod table;

pub use event_fd::EventFd;
pub use log_queue::LogQueue;
pub use queue::{Queue, Wake};
pub use requests::Requests;
pub use table::{Table, KEY_BITS, SLOTS_MAX};
