//! What the C library and the bindings for Python, Node.js and Java share.
//!
//! **A call is written once**, in [`calls`]. `make generate` reads it, and writes its typed method
//! in each language. That method passes the call's name and its arguments, as [`Value`]s, to
//! [`Language::call`] or [`Language::submit`]. A binding only converts values: all checks are here.
//!
//! The library's threads must never wait for an interpreter, a garbage collector or an event loop.
//! So they only add items to a queue, and a thread of the program takes them out:
//!
//! - [`Queue`] holds the items, and wakes its consumer once for any number of them. A [`Wake`]
//!   connects it to an event loop, for example through an [`EventFd`].
//! - [`LogQueue`] is a bounded queue of the library's log records.
//! - [`Requests`] keeps requests until the program answers them by number. It is built on
//!   [`Table`], which also holds the handles of the C library.

pub mod calls;
pub mod objects;
pub mod units;

mod argument;
mod generated;
mod language;
mod open;
mod reader;
mod thread;
mod value;

mod event_fd;
mod log_queue;
mod queue;
mod requests;
mod table;

pub use argument::{Argument, FromArgument, Options, Refusal};
pub use event_fd::EventFd;
pub use language::{Language, Output};
pub use log_queue::LogQueue;
pub use open::Failures;
pub use queue::{Queue, Wake};
pub use requests::Requests;
pub use table::{KEY_BITS, SLOTS_MAX, Table};
pub use value::{Class, Object, Shape, Value};
