//! A catalog deletes no replica that its group needs.

use libraft::internals::ids::GroupId;
use libraft::internals::log::Lsn;

use super::{Checks, Verdict, broken};
use crate::observation::{Observation, Place};

impl Checks {
    pub(super) fn of_eviction(&mut self, observation: &Observation<'_>) -> Verdict {
        match *observation {
            Observation::LogDeleted { place, group_id, lsn, may_be_deleted } => {
                self.require_removed(place, group_id, may_be_deleted)?;
                self.log_deleted(place, group_id, lsn);
                Ok(())
            }
            Observation::StateDeleted { place, group_id, may_be_deleted } => {
                self.require_removed(place, group_id, may_be_deleted)?;
                self.state_deleted(place, group_id)
            }
            _ => Ok(()),
        }
    }

    /// A crash may bring the log back, until the deletion is durable.
    fn log_deleted(&mut self, place: Place, group_id: GroupId, lsn: Lsn) {
        let log = self.logs.current(place, self.histories.of(place, group_id));
        if let Some(log) = log.filter(|log| !log.meta.is_empty()) {
            self.evicted.insert((place, group_id), log.meta.clone());
        }
        self.ended(place, group_id);
        self.logs.deleted(place, group_id, lsn);
    }

    /// The log is gone for good before the state is, so its raft id is never used again.
    fn state_deleted(&mut self, place: Place, group_id: GroupId) -> Verdict {
        if let Some(meta) = self.evicted.remove(&(place, group_id)) {
            self.histories.forget(place, group_id, &meta);
        }
        self.foreign_states.remove(&(place, group_id));
        if !self.logs.is_durable(place, group_id) {
            return Ok(());
        }
        broken("eviction", || format!("{place} deletes the state of {group_id} before its log"))
    }

    fn require_removed(&self, place: Place, group_id: GroupId, may_be_deleted: bool) -> Verdict {
        let electorate = self.commits.electorate(self.histories.newest(group_id));
        if may_be_deleted || !electorate.is_some_and(|electorate| electorate.has_voter(place)) {
            return Ok(());
        }
        broken("eviction", || {
            format!("{place} deletes its replica of group {group_id}, which has {electorate:?}")
        })
    }
}
