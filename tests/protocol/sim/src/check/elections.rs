//! Votes, terms and leaders.

use std::collections::BTreeMap;

use libraft::internals::ids::{RaftId, Term};
use libraft::internals::log::HardState;
use libraft::{GroupStatus, Role};

use super::commits::Commits;
use super::histories::History;
use super::logs::Logs;
use super::{Verdict, broken};
use crate::observation::Place;

/// See the module.
#[derive(Default)]
pub struct Elections {
    leaders: BTreeMap<(History, Term), Place>,
    /// The places that have a durable vote for a replica in a term.
    votes: BTreeMap<(History, Term, RaftId), Vec<Place>>,
    /// The highest term that a running group has reported.
    terms: BTreeMap<(Place, History), Term>,
}

impl Elections {
    /// Called when a replica appends a hard state to its log.
    pub fn promise(
        &self,
        place: Place,
        history: History,
        before: HardState,
        next: HardState,
    ) -> Verdict {
        if next.term < before.term {
            return broken("term", || {
                format!("{place:?} goes back in group {history}: from {before:?} to {next:?}")
            });
        }
        if next.term == before.term && before.vote != RaftId::NONE && next.vote != before.vote {
            return broken("one vote", || {
                format!(
                    "{place:?} changes its vote in group {history}: from {before:?} to {next:?}"
                )
            });
        }
        Ok(())
    }

    /// Called when a hard state becomes durable.
    pub fn promised(&mut self, place: Place, history: History, hard_state: HardState) {
        if hard_state.vote == RaftId::NONE {
            return;
        }
        let votes = self.votes.entry((history, hard_state.term, hard_state.vote)).or_default();
        if !votes.contains(&place) {
            votes.push(place);
        }
    }

    /// Called when a group at this place restarts or stops.
    pub fn ended(&mut self, place: Place, history: History) {
        self.terms.remove(&(place, history));
    }

    pub fn all_ended(&mut self, place: Place) {
        self.terms.retain(|(of, _), _| *of != place);
    }

    pub fn status(
        &mut self,
        place: Place,
        history: History,
        status: &GroupStatus,
        logs: &Logs,
        commits: &Commits,
    ) -> Verdict {
        // A replica that is not in service reports no term.
        if status.term == 0 {
            return Ok(());
        }
        let highest = self.terms.entry((place, history)).or_default();
        let least = (*highest).max(logs.durable_hard_state(place, history).term);
        if status.term < least {
            return broken("term", || {
                format!(
                    "{place:?} is in term {} of group {history}, and was in {least}",
                    status.term
                )
            });
        }
        *highest = status.term;
        if status.first_index > 0 {
            commits.require_recent_configuration(place, history, status, logs)?;
        }
        if status.role != Role::Leader {
            return Ok(());
        }
        match self.leaders.get(&(history, status.term)) {
            Some(leader) if *leader == place => Ok(()),
            Some(leader) => broken("one leader", || {
                format!(
                    "term {} of group {history} has the leaders {leader:?} and {place:?}",
                    status.term
                )
            }),
            None => {
                self.leaders.insert((history, status.term), place);
                self.require_votes(place, history, status, logs, commits)?;
                commits.require_complete(place, history, status.term, logs)
            }
        }
    }

    /// Checks that a quorum has durably voted for a new leader. The leader's own vote need not be
    /// durable yet, as long as no other node depends on it.
    fn require_votes(
        &self,
        place: Place,
        history: History,
        status: &GroupStatus,
        logs: &Logs,
        commits: &Commits,
    ) -> Verdict {
        let term = status.term;
        let vote = RaftId::new(status.raft_id);
        let own = logs.current(place, history).map(|log| log.hard_state);
        let votes = self.votes.get(&(history, term, vote));
        let voted = |voter: Place| {
            if voter == place {
                own.is_some_and(|own| (own.term, own.vote) == (term, vote))
            } else {
                votes.is_some_and(|votes| votes.contains(&voter))
            }
        };
        if commits.electorates_of(history, term).any(|electorate| electorate.is_quorum(voted)) {
            return Ok(());
        }
        broken("election quorum", || {
            format!(
                "{place:?} leads group {history} in term {term} with the votes {votes:?} and its own, {own:?}"
            )
        })
    }
}
