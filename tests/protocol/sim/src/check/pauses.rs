//! Pauses for snapshots: a transfer never gives the leadership to a member that is saving.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::{GroupId, Term};
use libraft::{GroupStatus, Role};

use super::{Verdict, broken};
use crate::observation::Place;

/// See the module.
#[derive(Default)]
pub struct Pauses {
    saving: BTreeSet<(Place, GroupId)>,
    /// The term for which a replica has asked for votes after a transfer, while it was saving.
    campaigns: BTreeMap<(Place, GroupId), Term>,
}

impl Pauses {
    pub fn saving(&mut self, place: Place, group_id: GroupId, is_saving: bool) {
        if is_saving {
            self.saving.insert((place, group_id));
        } else {
            self.saving.remove(&(place, group_id));
        };
    }

    /// This alone breaks no rule: a request may leave after the replica has given up its campaign.
    pub fn takes_over(&mut self, place: Place, group_id: GroupId, term: Term) {
        if self.saving.contains(&(place, group_id)) {
            self.campaigns.insert((place, group_id), term);
        }
    }

    pub fn status(&self, place: Place, status: &GroupStatus) -> Verdict {
        let GroupStatus { group_id, term, role, .. } = *status;
        if role == Role::Leader && self.campaigns.get(&(place, group_id)) == Some(&term) {
            return broken("saving leader", || {
                format!(
                    "{place} has taken over group {group_id} in term {term} while it was saving"
                )
            });
        }
        Ok(())
    }

    pub fn ended(&mut self, place: Place, group_id: GroupId) {
        self.saving.remove(&(place, group_id));
        self.campaigns.remove(&(place, group_id));
    }

    pub fn all_ended(&mut self, place: Place) {
        self.saving.retain(|(of, _)| *of != place);
        self.campaigns.retain(|(of, _), _| *of != place);
    }
}
