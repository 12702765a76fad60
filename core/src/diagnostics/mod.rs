//! What operators read: log records and metrics.

pub mod logging;
pub mod metrics;
pub mod printable;
