//! libraft for Node.js: the native half of the package.
//!
//! Programs use the half that is written in TypeScript (`lib/`), which calls this one. JavaScript
//! runs only on its own thread, and the library's threads put items for it into a [`mailbox`],
//! which wakes the event loop once for many items. JavaScript takes the items one by one, and
//! answers by calling methods here. Only the threads that call a storage, a connector or a
//! factory that is written in JavaScript wait for it.
//!
//! | file | noun |
//! |---|---|
//! | `bridge.rs` | what a JavaScript environment shares with the library |
//! | `mailbox.rs`, `wake.rs` | the items that wait for JavaScript, and how they wake it |
//! | `delivery.rs`, `columns.rs` | the conversion of items to JavaScript objects |
//! | `machine.rs`, `request.rs`, `stream.rs` | a state machine, its requests and its snapshots |
//! | `storage.rs`, `directory.rs` | snapshot storages: custom ones, and the built-in one |
//! | `connector.rs` | connections that the program supplies |
//! | `node.rs`, `group.rs`, `options.rs`, `error.rs` | the library's nouns |
//! | `catalog.rs` | the catalog, and its factory |
//! | `store/` | the store, with its leases and locks |
//! | `resources.rs` | the nodes and stores that are closed when the environment ends |
//! | `interface/` | options, statuses and events, generated from the core |

mod bridge;
mod catalog;
mod columns;
mod connector;
mod delivery;
mod directory;
mod error;
mod group;
mod interface;
mod machine;
mod mailbox;
mod node;
mod options;
mod request;
mod resources;
mod storage;
mod store;
mod stream;
mod wake;

use napi::bindgen_prelude::Either;
use napi_derive::napi;

use crate::error::NativeError;

/// The version of the library.
#[napi(catch_unwind)]
pub fn version() -> String {
    env!("CARGO_PKG_VERSION").to_owned()
}

#[napi(catch_unwind)]
pub fn generate_cluster_key() -> Either<String, NativeError> {
    match libraft::generate_cluster_key() {
        Ok(key) => Either::A(key),
        Err(error) => Either::B(error.into()),
    }
}
