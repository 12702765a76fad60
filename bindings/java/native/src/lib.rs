//! libraft for Java: the native half of `bindings/java`.
//!
//! The boundary is kept small. A native method takes numbers and one `byte[]`, and returns one (see
//! [`boundary`] and [`flat`]). The library calls Java for four things only: state machines
//! ([`machine`]), their factories ([`factory`]), storages ([`storage`]) and connectors
//! ([`connector`]). Completions, events and log records wait in queues ([`deliveries`], [`log`]),
//! from which Java's own threads take many at once. So no thread of the library ever runs a
//! program's continuation, listener or log handler.

mod attach;
mod backups;
mod boundary;
mod catalog;
mod changes;
mod connector;
mod deliveries;
mod error;
mod events;
mod factory;
mod flat;
mod group;
mod java_object;
mod log;
mod machine;
mod node;
mod owned;
mod request;
mod snapshot;
mod storage;
mod store;
