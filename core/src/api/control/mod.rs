//! The control protocol of `raftctl`, of clients, and of nodes that forward a command.
//!
//! Each [`ControlRequest`] has an id and gets one [`ControlAnswer`] or error, in any order; it is
//! cancelled when its sender says so or disconnects. What has no bounded size is asked for in
//! pages.
//!
//! | part | is |
//! |---|---|
//! | `session.rs` | the clients that programs and `raftctl` hold |
//! | `router.rs`, `search.rs` | a client's choice of a member for each group |
//! | `history.rs` | its choice among the histories of a group id |
//! | `race.rs` | whom it dials and asks, and when |
//! | `connections.rs`, `endpoints.rs` | its connections, and how it connects from another host |
//! | `shared_work.rs` | the dials and searches that its calls share |
//! | `server.rs`, `share.rs` | the node's end of a connection, and its limit on memory |
//! | `answers.rs` | what the node does for each request, and who may ask for it |
//! | `groups.rs` | the same for the calls of clients to a group |
//! | `forwarding.rs` | passes a command on to the leader of its group, or to a named node |
//! | `surveyor.rs` | asks the nodes of a catalog what they hold |
//! | `caller.rs` | the asking end of a connection |
//! | `messages.rs` | the requests and answers |
//! | `link.rs` | messages in frames, on any [`Stream`](crate::os::stream::Stream) |
//!
//! `docs/internals/formats.md` has the bytes.

mod answers;
mod caller;
mod connections;
mod endpoints;
mod forwarding;
mod groups;
mod history;
mod link;
mod messages;
mod race;
mod router;
mod search;
mod server;
mod session;
mod share;
mod shared_work;
mod surveyor;

#[cfg(feature = "internals")]
pub use crate::runtime::ClientFitness;
pub(super) use answers::answer_locally;
pub(super) use caller::{expire, first};
pub use endpoints::Endpoints;
pub use endpoints::Network;
pub(super) use endpoints::Tcp;
pub(crate) use messages::HeldId;
pub(super) use messages::decode;
pub use messages::{
    ArchiveCall, ControlAnswer, ControlRequest, GroupCall, GroupCommand, GroupDetails,
    HostedReplica, HostedReplicas, NodeCommand, NodeSummary,
};
pub(super) use messages::{ProposalAnswer, ProposalRequest};
pub use router::{CallKind, Router};
pub(super) use router::{MakeCall, RoutedCall, shortly_before};
pub(super) use server::serve;
pub use session::{ControlClient, ControlSession};
pub(crate) use surveyor::Surveyor;
