//! Tests with member processes that are killed, stopped, traced, given faulty disks, and attacked.

mod crash;
mod durability;
mod failing_disk;
mod full_disk;
mod hostile;
mod keyed_deposits;
mod kv;
mod memory;
mod no_room;
mod openssl;
mod readme;
mod shortages;
mod sigpipe;
mod slow_disk;
mod small_disk;
mod snapshot_kills;
mod snapshot_memory;
mod strangers;

/// What the source file of the core that `openssl.rs` includes imports.
mod diagnostics {
    pub use libraft::internals::printable;
}
