//! libraft for Node.js: the native half of the package.
//!
//! Programs use the half that is written in TypeScript (`lib/`), which passes their calls through
//! this one to `bindings/shared`. The library's threads never run JavaScript. They put results and
//! requests into a [`mailbox`], which wakes the event loop once for many of them.
//!
//! | file | noun |
//! |---|---|
//! | `bridge.rs` | the functions that JavaScript calls |
//! | `mailbox.rs`, `wake.rs` | the items that wait for JavaScript, and how they wake it |
//! | `value.rs`, `columns.rs` | the conversion of values, and of many entries at once |
//! | `proposer.rs` | proposals and reads, which are the hot path |
//! | `request.rs` | a callback that JavaScript has yet to answer |
//! | `machine.rs`, `stream.rs`, `storage.rs` | state machines, their snapshots, and storages |
//! | `objects.rs` | the records of a replicated object |

mod bridge;
mod columns;
mod encoding;
mod machine;
mod mailbox;
pub mod objects;
mod proposer;
mod request;
mod storage;
mod stream;
mod value;
mod wake;

/// Runs the command `raftctl`, and returns its exit code.
#[napi_derive::napi(catch_unwind)]
pub fn run_raftctl(script: String, words: Vec<String>) -> u8 {
    raftctl::main_in_script(script.into(), words.into_iter().map(Into::into).collect())
}
