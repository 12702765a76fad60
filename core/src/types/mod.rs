//! The types that all parts share. They do no I/O, and import only from `os`.

pub mod cancellation;
pub mod chain;
pub mod change;
pub mod charter;
pub mod checkpoint_store;
pub mod client;
pub mod connector;
pub mod error;
pub mod event;
pub mod file_system_adaptor;
pub mod ids;
pub mod message;
pub mod problem;
pub mod proposal;
pub mod query;
pub mod refusal;
pub mod report;
pub mod secret;
pub(crate) mod shortage;
pub mod status;
pub mod storage;
