//! Plain data that all parts of a replica share: its input and output, and what it stores and
//! sends. Nothing here depends on a part.

pub mod applied_log;
pub mod batch_entry;
pub mod clock;
pub mod committed_log;
pub mod conf_change;
pub mod distrust;
pub mod effect;
pub mod entry;
pub mod event;
pub mod held_log;
pub mod kept_results;
pub mod key_table;
pub mod membership;
pub mod memory;
pub mod meta;
pub mod options;
pub mod sleep;
pub mod snapshot;
pub mod stored_keys;
