//! A node's end of the [control protocol](crate::control).
//!
//! | part | is |
//! |---|---|
//! | `connection.rs`, `share.rs` | one connection, and its limit on memory |
//! | `answers.rs` | what the node does for each request, and who may ask for it |
//! | `groups.rs` | the same for the calls of clients to a group |
//! | `forwarding.rs` | passes a command on to the leader of its group, or to a named node |
//! | `surveyor.rs` | asks the nodes of a catalog what they hold |

mod answers;
mod connection;
mod forwarding;
mod groups;
mod share;
mod surveyor;

pub(super) use self::answers::{answer_locally, own_node};
pub(super) use self::connection::serve;
pub(crate) use self::surveyor::Surveyor;
