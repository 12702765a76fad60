//! Tests with members that are processes: killed, stopped, traced, with faulty disks, and under attack.

mod crash;
mod durability;
mod failing_disk;
mod full_disk;
mod hostile;
mod kv;
mod memory;
mod readme;
mod sigpipe;
mod slow_disk;
mod small_disk;
mod snapshot_kills;
mod snapshot_memory;
mod strangers;
