//! A recovery plan: what becomes of each group, and what each directory has to do for that.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::text_file;
use crate::replica::Succession;
use crate::types::charter::Generation;
use crate::types::error::Result;
use crate::types::ids::{GroupId, Index, NodeId, Term, Uuid};
use crate::types::message::PeerIdentity;

/// How the surviving nodes of a cluster continue without the lost ones.
///
/// It displays as a text for the operator, which says what is kept, what may be lost, and what
/// needs a backup. That stays short for any number of groups. With `{:#}`, each also has a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Plan {
    /// A hash of the inventories and the lost nodes.
    pub id: Uuid,
    /// The name of the cluster.
    pub cluster: String,
    /// The surviving directories, each with the digest of its inventory.
    #[doc(hidden)]
    pub nodes: Vec<(PeerIdentity, Uuid)>,
    /// Includes the directories that earlier plans have lost.
    #[doc(hidden)]
    pub lost: Vec<PeerIdentity>,
    /// The nodes that the operator has named.
    pub(super) lost_nodes: Vec<NodeId>,
    /// By group id. An id has two if a catalog and the program have both used it.
    #[doc(hidden)]
    pub groups: Vec<Decision>,
    /// The id of the catalog, which is among the recovered groups; 0 if there is none.
    #[doc(hidden)]
    pub catalog: GroupId,
    /// The payloads of its first entries.
    pub(super) catalog_entries: Vec<Bytes>,
    /// The node whose copy of the catalog was used.
    pub(super) catalog_copy: Option<NodeId>,
}

/// What becomes of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    pub group_id: GroupId,
    pub generation: Generation,
    pub action: RecoveryAction,
    /// The nodes whose replicas give way to the formation that continues.
    pub overwritten: Vec<NodeId>,
    /// The nodes that hold a deleted generation, which the catalog evicts.
    pub evicted: Vec<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryAction {
    /// The survivors are a quorum.
    Kept {
        formation: Uuid,
    },
    /// It continues from the log of `source`, which ends at `last_entry`.
    Recovered {
        source: NodeId,
        last_entry: (Term, Index),
        may_keep_skipped: bool,
        /// The survivors that have later entries but no state, such as a witness.
        ahead: Vec<NodeId>,
        succession: Box<Succession>,
    },
    /// No survivor has its state.
    Lost,
    Deleted,
}

/// What a directory writes into the log of one group: see `replica/members/recovery.rs`.
pub enum RecoveryStep {
    Continue(Succession),
    GiveWay(Uuid),
    /// With the payloads of the entries. The directory may hold nothing of the group.
    Begin(Succession, Vec<Bytes>),
}

impl Plan {
    /// The content of a text file, with a checksum.
    pub fn encode(&self) -> String {
        text_file::encode("plan", self)
    }

    /// Reads what [`Plan::encode`] has returned.
    ///
    /// **Errors**: `InvalidArgument` if it is something else; `NewerFormat`; `Corrupted`.
    pub fn decode(text: &str) -> Result<Plan> {
        text_file::decode("plan", text)
    }

    pub(super) fn steps_of(&self, node_id: NodeId) -> Vec<(GroupId, RecoveryStep)> {
        let step = |decision: &Decision| match &decision.action {
            RecoveryAction::Recovered { source, succession, .. } if *source == node_id => {
                let succession = Succession::clone(succession);
                if self.is_catalog(decision) {
                    Some(RecoveryStep::Begin(succession, self.catalog_entries.clone()))
                } else {
                    Some(RecoveryStep::Continue(succession))
                }
            }
            _ if !decision.overwritten.contains(&node_id) => None,
            RecoveryAction::Recovered { succession, .. } => {
                Some(RecoveryStep::GiveWay(succession.formation))
            }
            RecoveryAction::Kept { formation } => Some(RecoveryStep::GiveWay(*formation)),
            RecoveryAction::Lost | RecoveryAction::Deleted => None,
        };
        self.groups.iter().filter_map(|it| Some((it.group_id, step(it)?))).collect()
    }

    pub(super) fn is_catalog(&self, decision: &Decision) -> bool {
        decision.group_id == self.catalog && decision.generation == 0
    }
}
