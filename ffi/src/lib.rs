//! The C ABI of libraft. `include/libraft.h` is generated from this crate.
//!
//! There is one file per noun of the header. The mechanics that they share have files of their own:
//! [`boundary`] (every exported function goes through it), [`handle`] (handles are looked up, never
//! dereferenced), [`fork`] (a forked child gets an error instead of a hang) and [`callback`] (calls
//! into the program). The types have their C names, and the comments are written for the reader of
//! the header.
//!
//! **Safety** of every exported function: pointers are aligned, and NULL or valid for the size and
//! the time that the header states. Callbacks have the declared type, do not unwind, and may be
//! called from any thread. The library trusts the caller in nothing else.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc)] // The header states it once, for all functions.

// The mechanics.
pub mod boundary;
pub mod callback;
pub mod fork;
pub mod handle;
/// cbindgen:ignore
#[cfg(feature = "injected-faults")]
mod injected_faults;
mod reply;
mod sanitizer;
mod wait;

// The nouns, in the order of the header.
pub mod version;

pub mod interface;

pub mod error;

pub mod bytes;

pub mod done;

pub mod node;

pub mod group;

pub mod completion;

pub mod proposal;

pub mod read;

pub mod membership;

pub mod drain;

pub mod machine;

pub mod request;

pub mod results;

pub mod snapshot;

pub mod storage;

pub mod names;

pub mod backup;

pub mod checkpoint_store;

pub mod connector;

pub mod stopped;

pub mod catalog;

pub mod store;

pub mod queue;

pub mod event;

pub mod log_hook;
