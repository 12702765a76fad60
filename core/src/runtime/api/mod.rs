//! What the program's threads use: handles, the inbox of the event loop, and completions.

pub(crate) mod completions;
pub(crate) mod group_handle;
mod health;
pub(crate) mod history;
pub(crate) mod inbox;
pub(crate) mod node_handle;
