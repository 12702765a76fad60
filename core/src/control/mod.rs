//! The control protocol of `raftctl`, of clients, and of nodes that forward a command.
//!
//! Each [`ControlRequest`](messages::ControlRequest) has an id and gets one answer or error, in any
//! order; it is cancelled when its sender says so or disconnects. What has no bounded size is asked
//! for in pages.
//!
//! `messages.rs` has the requests and answers, `link.rs` their frames, and `caller.rs` the asking
//! end of a connection. A node's end is in `api/server`. `docs/internals/formats.md` has the bytes.

pub mod caller;
pub mod link;
pub mod messages;
