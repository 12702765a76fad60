//! What a rebuilt catalog must know, and what it may have forgotten with the lost nodes.

use libraft::internals::ids::{GroupId, Index, Uuid};
use libraft::internals::replica::HeldGroup;

use super::{CATALOG, IDS};
use crate::observation::{Held, Place};
use crate::world::World;

impl World {
    /// Whether a node other than these has a usable copy of the catalog.
    pub fn catalog_survives(&self, lost: &[usize]) -> bool {
        self.holders(CATALOG).any(|(node, view)| {
            let is_usable = !node.is_written_off && !node.damaged && !node.is_rolled_back;
            is_usable && view.has_applied && !lost.contains(&node.index)
        })
    }

    /// Notes from where on the catalog's log proves the creations and deletions so far.
    pub(super) fn note_what_catalog_knows(&self) {
        let Some(kept) = self.kept_formation(0) else { return };
        if self.recoveries.is_halfway() {
            return;
        }
        let Some(ledger) = &self.ledger else { return };
        let views = self.holders(CATALOG).map(|(_, view)| view);
        let commits =
            views.filter(|it| it.formation == kept && it.has_voters()).map(|it| it.commit);
        let Some(commit) = commits.max() else { return };
        for generation in ledger.open().generations.values_mut() {
            if generation.number.is_some() && !generation.may_be_forgotten {
                generation.known_from.get_or_insert((kept, commit));
            }
        }
    }

    /// A recovery may forget a group, or its deletion, only if no survivor knows of it.
    pub fn note_what_survives(&self, survivors: &[(Place, &[Held])]) {
        let Some(ledger) = &self.ledger else { return };
        let knows = |(formation, index): (Uuid, Index)| {
            survivors.iter().any(|(place, logs)| {
                // An inventory cannot read the snapshots in a storage of the program.
                let has_storage = self.nodes[place.node_id as usize - 1].storage.is_some();
                logs.iter().map(|held| &held.group).any(|log| {
                    let is_readable = !has_storage || log.compacted_index <= 1;
                    let is_of_formation = HeldGroup::of(log)
                        .is_ok_and(|it| it.formation == formation && it.successor.is_none());
                    let is_committed = log.hard_state.commit >= index;
                    log.group_id == CATALOG && is_of_formation && is_committed && is_readable
                })
            })
        };
        let mut books = ledger.open();
        books.listed = None;
        // No inventory shows a replica that has not joined its group. Its state, which is empty,
        // may never be deleted.
        books.states.retain(|(place, _), state| {
            let Some((_, logs)) = survivors.iter().find(|it| it.0 == *place) else { return true };
            let mut logs = logs.iter().map(|held| &held.group);
            state.is_evicted || logs.any(|log| log.group_id == state.alias && !log.meta.is_empty())
        });
        for (alias, generation) in &mut books.generations {
            if generation.known_from.take().is_some_and(knows) {
                self.hub.count("recovery: groups and deletions that must stay known");
                continue;
            }
            let mut logs = survivors.iter().flat_map(|(_, logs)| *logs).map(|held| &held.group);
            let is_held = logs.any(|log| log.group_id == *alias && log.last_index > 0);
            generation.is_deleted = false;
            generation.may_be_forgotten = !is_held;
        }
    }

    pub fn note_lost(&self, alias: GroupId) {
        if let Some(ledger) = &self.ledger {
            ledger.open().generations.entry(alias).and_modify(|it| it.is_lost = true);
        }
    }

    /// The id under which the checks know a generation of a group.
    pub fn alias_of_generation(&self, id: GroupId, number: u64) -> Option<GroupId> {
        if !IDS.contains(&id) {
            return Some(id);
        }
        let Some(ledger) = self.ledger.as_ref() else {
            return Some(id);
        };
        let books = ledger.open();
        let found =
            books.generations.iter().rfind(|(_, it)| (it.id, it.number) == (id, Some(number)));
        found.map(|(alias, _)| *alias)
    }
}
