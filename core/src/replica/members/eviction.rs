//! Which replicas an eviction of the catalog does not delete, although they have its generation.
//!
//! In ordinary operation there are none. Both exemptions arise from a repair, and keep what may be
//! the only copy of the group.

use super::recovery::{HeldGroup, RECOVERY_TERMS};
use crate::log::RecoveredGroup;
use crate::types::charter::{Evicted, Position};

pub enum Exemption {
    /// The node has joined the group again. A catalog that was recovered or restored repeats an
    /// eviction that the node had carried out before.
    HasRejoined,
    /// The replica was recovered after a move had removed it, or while another one was adopted. Or
    /// it has joined such a replica.
    WasRecovered,
}

pub fn exemption(log: &RecoveredGroup, held: &HeldGroup, evicted: &Evicted) -> Option<Exemption> {
    // No move removes the only member, so such a replica was evicted by another formation.
    let was_recovered = held.is_alone() && held.has_predecessor;
    // The terms of a formation that has run on its own say nothing about that other one.
    let is_comparable = !(was_recovered && has_outgrown_recovery(log, held));
    if is_comparable && membership_position(log) > evicted.removed_by {
        return Some(Exemption::HasRejoined);
    }
    let is_unadopted = held.has_predecessor && !evicted.adopted.contains(&held.formation.0);
    ((was_recovered || is_unadopted) && evicted.is_move).then_some(Exemption::WasRecovered)
}

/// The position of a replica's newest membership. That of a removed one is its removal at most.
fn membership_position(log: &RecoveredGroup) -> Position {
    Position { term: log.term_near(log.membership_index), index: log.membership_index }
}

/// Whether the group was recovered on this node, and has recorded a membership since, as a second
/// recovery does too. Until then the position of its membership is one in the formation it joined.
fn has_outgrown_recovery(log: &RecoveredGroup, held: &HeldGroup) -> bool {
    match held.former_formations.len() {
        0 => false,
        1 => log.hard_state.term.saturating_sub(membership_position(log).term) < RECOVERY_TERMS,
        _ => true,
    }
}
