//! What `make generate` derives from [`calls`](crate::calls).

pub mod dispatch;
pub mod names;
mod options;
mod records;
