//! The steps of a membership change.

use serde::{Deserialize, Serialize};

use crate::types::ids::{NodeId, Uuid};

/// What one step of a membership change does. The numbers are the same in every language.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[repr(i32)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum ChangeKind {
    /// Adds a node as a learner: it receives all entries but does not vote.
    AddLearner = 1,
    /// Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
    AddVoter = 2,
    /// Makes a learner a voter, once it has caught up.
    Promote = 3,
    /// Makes a voter a learner.
    Demote = 4,
    /// Removes a member.
    Remove = 5,
    /// Changes the address of a member.
    SetAddress = 6,
}

impl ChangeKind {
    /// Every kind, in the order of their numbers.
    pub const ALL: [ChangeKind; 6] = [
        ChangeKind::AddLearner,
        ChangeKind::AddVoter,
        ChangeKind::Promote,
        ChangeKind::Demote,
        ChangeKind::Remove,
        ChangeKind::SetAddress,
    ];

    /// The kind with this number, if there is one.
    pub fn from_number(number: i32) -> Option<ChangeKind> {
        ChangeKind::ALL.into_iter().find(|kind| *kind as i32 == number)
    }

    /// Whether the step adds a node.
    pub fn adds(self) -> bool {
        matches!(self, ChangeKind::AddLearner | ChangeKind::AddVoter)
    }

    pub(crate) fn adds_voter(self) -> bool {
        matches!(self, ChangeKind::AddVoter | ChangeKind::Promote)
    }

    /// Whether the step would be in vain if the same change removed its member.
    pub(crate) fn keeps_member(self) -> bool {
        self.adds() || self == ChangeKind::Promote
    }

    /// Whether the step needs an address.
    pub fn has_address(self) -> bool {
        self.adds() || self == ChangeKind::SetAddress
    }
}

/// One step of a membership change. All steps of one call take effect together.
///
/// For example, this replaces node 3 by node 4:
///
/// ```
/// # use libraft::Change;
/// # fn replace(group: &libraft::Group) -> libraft::Result<()> {
/// group.change_membership([Change::add_voter(4, "10.0.0.4:4001"), Change::remove(3)]).wait()?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Change {
    /// What the step does.
    pub kind: ChangeKind,
    /// The node that is added, changed or removed.
    pub node_id: NodeId,
    /// The address that the node advertises, for steps that add a node or set its address;
    /// otherwise empty.
    pub address: String,
    /// Selects the incarnation (data directory) of the node; nil if only one is a member. A node
    /// whose directory was emptied appears as two members until the old one is removed. A removal
    /// or demotion must then name one of the two, or a retry of the call could change the other. A
    /// new address is that of both. A directory that has forgotten the group keeps its incarnation,
    /// so a removal that names it removes both its old and its new member.
    pub incarnation: Uuid,
    /// Makes the change even if fewer than a majority of the new voters respond and have caught up.
    /// Such a change can stop the group: force it only if the missing members are permanently lost.
    pub force: bool,
}

impl Change {
    /// A step without an address.
    pub fn new(kind: ChangeKind, node_id: NodeId) -> Change {
        Change { kind, node_id, address: String::new(), incarnation: Uuid::NIL, force: false }
    }

    /// See [`ChangeKind::AddLearner`].
    pub fn add_learner(node_id: NodeId, address: impl Into<String>) -> Change {
        Change { address: address.into(), ..Change::new(ChangeKind::AddLearner, node_id) }
    }

    /// See [`ChangeKind::AddVoter`].
    pub fn add_voter(node_id: NodeId, address: impl Into<String>) -> Change {
        Change { address: address.into(), ..Change::new(ChangeKind::AddVoter, node_id) }
    }

    /// See [`ChangeKind::Promote`].
    pub fn promote(node_id: NodeId) -> Change {
        Change::new(ChangeKind::Promote, node_id)
    }

    /// See [`ChangeKind::Demote`].
    pub fn demote(node_id: NodeId) -> Change {
        Change::new(ChangeKind::Demote, node_id)
    }

    /// See [`ChangeKind::Remove`].
    pub fn remove(node_id: NodeId) -> Change {
        Change::new(ChangeKind::Remove, node_id)
    }

    /// See [`ChangeKind::SetAddress`].
    pub fn set_address(node_id: NodeId, address: impl Into<String>) -> Change {
        Change { address: address.into(), ..Change::new(ChangeKind::SetAddress, node_id) }
    }

    /// The same step, for this incarnation of the node.
    pub fn of(self, incarnation: Uuid) -> Change {
        Change { incarnation, ..self }
    }

    /// The same step, with `force` set.
    pub fn forced(self) -> Change {
        Change { force: true, ..self }
    }
}
