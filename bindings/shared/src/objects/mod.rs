//! What the replicated objects of all languages share: their state, and all that happens to it
//! apart from running the class's methods. `docs/internals/formats.md` has the formats.
//!
//! The state is tables of records, whose bytes only the language understands. The leader runs each
//! command on a draft of the state, and an effect lists the draft's changes.

mod batch;
mod brief;
mod class;
mod delta;
mod draft;
mod identity;
mod machine;
mod snapshot;
mod state;

pub use batch::{Outcome, Step, allow_test_clock};
pub use brief::SharedObject;
pub use class::Class;
pub use draft::Draft;
pub use identity::call_identity;
pub use machine::{ObjectMachine, QueryStep};
pub use snapshot::{SNAPSHOT_MAGIC, Snapshot, SnapshotLoader};
pub use state::Record;
