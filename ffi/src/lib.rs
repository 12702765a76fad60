//! The C ABI of libraft. cbindgen writes one header from each of [`base`], [`store`] and
//! [`experimental`]. Their types have their C names, and their comments are written for the reader
//! of the header. Most calls and records are in their `generated.rs`.
//!
//! The other modules are the mechanics: [`boundary`] (every exported function goes through it),
//! [`handle`] (handles are looked up, never dereferenced), [`arena`] (the memory of results),
//! [`fork`] (a forked child gets an error instead of a hang) and [`callback`] (calls into the
//! program).
//!
//! **Safety** of every exported function: pointers are aligned, and NULL or valid for the size and
//! the time that the header states. Callbacks have the declared type, do not unwind, and may be
//! called from any thread. The library trusts the caller in nothing else.

#![allow(non_camel_case_types)]
#![allow(clippy::missing_safety_doc)] // The header states it once, for all functions.

pub mod base;
pub mod experimental;
pub mod store;

pub mod arena;
pub mod boundary;
pub mod callback;
pub mod fork;
pub mod handle;
#[cfg(is_elf)]
mod hidden;
#[cfg(feature = "injected-faults")]
mod injected_faults;
mod sanitizer;
