//! An open node: it owns the parts below the event loop, and knows their health.

mod handle;
pub(super) mod health;

pub(crate) use handle::NodeHandle;
pub(super) use handle::{Parts, FRAME_BYTES_MAX};
