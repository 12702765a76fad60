//! What the feature `internals` opens to the bindings, `raftctl` and the tests. It has no stable
//! interface.

pub use crate::address::S3_SCHEME;
pub use crate::api::join::Join;
pub use crate::client::{
    Attempts, CallKind, ControlClient, Endpoints, RetryBackoff, RetryScope, Router, shortly_before,
};
pub use crate::diagnostics::printable;
pub use crate::machine::folder;
pub use crate::os::{fork, lock, process_local, stream, thread_exit};
pub use crate::store::waiting::Latch;
pub use crate::task::canceller::CallLimits;
pub use crate::task::scheduler::{Completer, Scheduler, SleepFuture};
pub use crate::types::{cancellation, chain, error, ids, message, report, secret, storage};

// A private module cannot be re-exported, so each gets a public one with its public items.

pub mod control {
    pub use crate::client::{ControlSession, Endpoints, Network};
    pub use crate::control::messages::*;
    pub use crate::runtime::ClientFitness;
}
#[cfg(feature = "deliberate-bugs")]
pub mod deliberate {
    pub use crate::deliberate::*;
}
pub mod directory {
    pub use crate::directory::*;
}
pub mod disk {
    pub use crate::disk::*;
}
pub mod log {
    pub use crate::log::*;
}
pub mod os {
    pub use crate::os::*;
}
pub mod replica {
    pub use crate::replica::*;
}
pub mod runtime {
    pub use crate::runtime::*;
}
pub mod security {
    pub use crate::security::*;
}
pub mod snapshot {
    pub use crate::snapshot::*;
}
pub mod transport {
    pub use crate::transport::*;
}
pub mod wire {
    pub use crate::wire::*;
}
