//! Tests of whole replicas, in the simulated cluster of `world.rs`.

mod calls;
mod comparison;
mod confirmation;
mod flow;
mod formation;
mod fuzz;
mod handover;
mod initial_members;
mod log_limits;
mod members;
mod messages;
mod problems;
mod random;
mod readiness;
mod recovery;
mod released_log;
mod removal;
mod returning;
mod rivals;
mod skipping;
mod snapshots;
mod tombstone;
mod torn;
mod transcript;
mod turns;
mod world;
