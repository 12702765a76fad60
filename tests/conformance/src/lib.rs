//! The conformance suite for all languages of libraft: code shared by its runner and the Rust
//! driver. See PROTOCOL.md.

pub mod ledger;
pub mod words;
