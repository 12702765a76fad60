//! Tests of the log under power cuts, damage and full disks.
//!
//! - *Power cuts*: a [`load`] works on a real [`node`] directory while the [`recorder`] runs. Its
//!   [`recording`] is played back into an [`image`] of the disk, which produces the states that a
//!   power cut at any moment could leave. The [`checker`] opens each state and compares it with the
//!   [`history`] of the load.
//! - *Damage*: one file of an intact directory is damaged, and the same check follows.
//! - *Endurance*: [`endurance`] writes many times the capacity of a log, and a [`plot`] shows
//!   the resources used.

mod adaptor;
pub mod checker;
pub mod crew;
pub mod endurance;
pub mod external_store;
pub mod history;
pub mod image;
pub mod load;
pub mod maintainer;
pub mod model;
pub mod node;
pub mod peer;
pub mod plot;
pub mod recorder;
pub mod recording;
pub mod scratch;
