//! Decides whether a refusal of this node's hello marks its data directory, which stops the node.
//!
//! Any node can get itself dialed by connecting to this one, and an address can be reassigned to
//! another node. Neither may be able to stop this node. So a refusal counts only if it comes from
//! an authenticated member at an address that its groups list. With TLS, a member that has dialed
//! this node counts too: see [`super::Inbound::RollbackClaimed`]. Any node counts if it presents a
//! valid receipt, which only members get: see `rollback.rs`.
//!
//! A recovery may have continued from an older copy on purpose. So what a lost directory remembers
//! of this one does not count. If two directories have each lost the other, both stop.

use crate::deliberate::{Bug, is_on};
use crate::directory::Mark;
use crate::types::error::Code;
use crate::types::ids::NodeId;
use crate::wire::Refuse;

/// The node that answered a hello with a refusal.
#[derive(Clone, Copy, Debug)]
pub struct RefusingPeer {
    /// The node that was dialed.
    pub node_id: NodeId,
    /// Whether it is a member of a group of this node, and was dialed at an address that the group
    /// lists for it.
    pub is_at_listed_address: bool,
    /// Whether its certificate names `node_id`. Always true without TLS.
    pub is_proven: bool,
}

impl RefusingPeer {
    /// The mark that its refusal puts on this node's data directory, if any.
    pub fn mark_for(self, refuse: &Refuse) -> Option<Mark> {
        if !self.is_at_listed_address || !self.is_proven {
            return None;
        }
        let told_by = self.node_id;
        match refuse.code {
            Code::WrongIdentity if !is_on(Bug::VoteAfterARollback) => {
                Some(Mark::RolledBack { told_by })
            }
            Code::DirectoryInUse => Some(Mark::Copied { told_by }),
            Code::Removed => Some(Mark::Lost { told_by }),
            _ => None,
        }
    }
}
