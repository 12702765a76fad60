//! What the two ends of a snapshot transfer say to each other. `runtime/transfer/` runs it, and
//! `docs/internals/formats.md` has the bytes.
//!
//! ```text
//! sender                              receiver
//! Begin  (which snapshot)         ->
//!                                 <-  Accept (it can use it; perhaps: it wants all blocks)
//! Size   (what it will take)      ->      if the receiver may lack the room; also before a folder
//!                                 <-  Accept
//! Offer  (names of blocks)        ->
//!                                 <-  Want (which of them), unless it wants all
//! Chunks (hashes of their parts)  ->      only if the receiver has blocks to compare with
//!                                 <-  WantChunks
//! Data   (a block)  ...           ->
//! Offer, Data  ...                ->
//! End    (digest of all names)    ->
//!                                 <-  Done (it is verified and durable)
//! ```
//!
//! Either end may send Refused with the reason instead of its next message. A receiver that already
//! has the snapshot answers Begin with Done.

mod base;
mod chunks;
mod framed_stream;
mod link;
mod message;
mod receiver;
mod sender;
#[cfg(test)]
mod tests;

pub(crate) use framed_stream::broken;
pub use framed_stream::{FramedStream, Pace, Unlimited};
pub use link::TransferLink;
pub use message::{Begin, ObservedMessage, watch};
pub use receiver::receive_snapshot;
pub use sender::{SnapshotSource, send_snapshot};
