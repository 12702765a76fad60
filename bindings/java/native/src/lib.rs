//! libraft for Java: the native half of `bindings/java`.
//!
//! Java enters through the five methods of [`boundary`]. They exchange values in one [`encoding`],
//! and refer to objects by [`handles`]. The library calls Java through one method ([`callback`]),
//! for state machines, factories and storages. Results wait in [`completions`] until a thread of
//! Java takes them, so no thread of the library runs a continuation.
//!
//! On Linux all class loaders share this library. So nothing here may keep a strong reference to
//! Java once its node is closed.

mod array;
mod attach;
mod boundary;
mod callback;
mod calls;
mod completions;
mod encoding;
mod factory;
mod handles;
mod machine;
mod snapshot;
mod storage;
