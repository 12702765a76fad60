//! Leases, locks and fencing tokens, judged by the time of the world, which no node can see.
//!
//! Each time that a holder counts its lease as valid, the store has promised that it lasts that
//! long. The promise outlives the holder, whose last request may still be on its way to an outside
//! resource. Only a revocation ends it early.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::GroupId;
use libraft::store::{LeaseId, Revision};

use super::model::Model;
use super::{Clocks, ROUNDING_MS, When};
use crate::check::calls::Moment;
use crate::check::histories::History;
use crate::check::{Verdict, broken};
use crate::observation::{Place, WorldTime};
use crate::store::{CLOCK_RATES, Held, TTL_MAX_MS};

/// See the module.
#[derive(Default)]
pub struct Leases {
    promises: BTreeMap<(GroupId, LeaseId), Promise>,
    /// Every lease that a holder has received.
    granted: BTreeSet<(GroupId, LeaseId)>,
    revoked: BTreeSet<(GroupId, LeaseId)>,
    /// The token of the last holder of each lock.
    tokens: BTreeMap<(History, &'static str), Revision>,
    /// The histories that a restore or a recovery has begun: when, and the highest token until
    /// then. A group that forms anew without a backup is another store, and promises nothing.
    successors: BTreeMap<History, (Moment, Revision)>,
}

#[derive(Debug)]
struct Promise {
    place: Place,
    history: History,
    held: Held,
    made_at: WorldTime,
    /// When the lease's last renewal until then was applied.
    renewed: Moment,
}

impl Promise {
    fn holds_at(&self, now: WorldTime, clocks: &Clocks) -> bool {
        let counted_since = self.made_at.saturating_sub(2 * TTL_MAX_MS);
        now < self.made_at + clocks.least_ms(self.held.valid_for_ms, counted_since)
    }
}

impl Leases {
    pub fn branch(&mut self, history: History, now: Moment) {
        let of_group = self.tokens.iter().filter(|((of, _), _)| of.group_id == history.group_id);
        let highest = of_group.map(|(_, token)| *token).max().unwrap_or(0);
        self.successors.insert(history, (now, highest));
    }

    /// Called when a history begins to serve at `revision`. Its next change may be a token.
    pub fn formed(&self, history: History, revision: Revision) -> Verdict {
        match self.successors.get(&history) {
            Some((_, highest)) if revision < *highest => broken("token", || {
                format!("store {history} begins at revision {revision}, after the token {highest}")
            }),
            _ => Ok(()),
        }
    }

    pub fn revokes(&mut self, group_id: GroupId, lease: LeaseId) {
        self.promises.remove(&(group_id, lease));
        self.revoked.insert((group_id, lease));
    }

    /// Called when a lease ends in a history. A new formation ends only leases of other histories.
    pub fn ended(&self, history: History, lease: LeaseId, now: When, clocks: &Clocks) -> Verdict {
        match self.promises.get(&(history.group_id, lease)) {
            Some(promise) if promise.history == history && promise.holds_at(now.time, clocks) => {
                broken("lease", || format!("lease {lease} ends at {} ms: {promise:?}", now.time))
            }
            _ => Ok(()),
        }
    }

    pub fn holds(
        &mut self,
        place: Place,
        held: &Held,
        (history, model): (History, &Model),
        (now, clocks): (When, &Clocks),
    ) -> Verdict {
        let lease = held.lease;
        let key = (history.group_id, held.lease);
        if held.is_new && !self.granted.insert(key) {
            return broken("lease", || {
                format!("lease {lease} of store {history} is granted again")
            });
        }
        let renewed = model.leases.get(&lease).map(|lease| lease.renewed.moment);
        let held = held.clone();
        let made_at = now.time;
        let promise = Promise { place, history, held, made_at, renewed: renewed.unwrap_or(0) };
        if self.revoked.contains(&key) || !promise.holds_at(now.time, clocks) {
            return Ok(());
        }
        let Some(known) = model.leases.get(&lease) else {
            return broken("lease", || format!("lease {lease} has ended: {promise:?}"));
        };
        // The last renewal was sent before it was applied, and a tenth is kept for clock drift.
        let counted_ms = (now.time - known.renewed.time) * CLOCK_RATES.start() / 1_000_000;
        if counted_ms + promise.held.valid_for_ms > known.ttl_ms * 9 / 10 + ROUNDING_MS {
            let ttl_ms = known.ttl_ms;
            let at = known.renewed.time;
            return broken("lease", || format!("{ttl_ms} ms from {at} do not cover {promise:?}"));
        }
        if let Some((name, token)) = promise.held.lock {
            self.promises.retain(|_, other| other.holds_at(now.time, clocks));
            self.require_alone(&promise, name)?;
            if promise.held.is_new {
                self.require_higher(history, name, token)?;
            }
        }
        self.promises.insert(key, promise);
        Ok(())
    }

    fn require_alone(&self, promise: &Promise, name: &str) -> Verdict {
        let overlaps = |other: &&Promise| {
            other.held.lease != promise.held.lease
                && other.held.lock.is_some_and(|(of, _)| of == name)
                && self.excludes(promise, other)
        };
        let Some(other) = self.promises.values().find(overlaps) else { return Ok(()) };
        broken("lock", || {
            let one = promise.place;
            let two = other.place;
            format!("{one} and {two} both hold '{name}': {promise:?} and {other:?}")
        })
    }

    /// A new formation waits for a holder that is cut off. It cannot wait for one whose own
    /// formation still runs, and renews the lock.
    fn excludes(&self, one: &Promise, other: &Promise) -> bool {
        let (old, new) = if one.history < other.history { (one, other) } else { (other, one) };
        let begun = self.successors.get(&new.history).map(|(begun, _)| *begun);
        let is_cut_off = begun.is_some_and(|begun| old.renewed < begun);
        old.history == new.history || old.history.group_id == new.history.group_id && is_cut_off
    }

    fn require_higher(&mut self, history: History, name: &'static str, token: Revision) -> Verdict {
        let inherited = self.successors.get(&history).map_or(0, |(_, highest)| *highest);
        let before = self.tokens.insert((history, name), token).unwrap_or(0).max(inherited);
        if token > before {
            return Ok(());
        }
        broken("token", || format!("'{name}' of store {history} has token {token} after {before}"))
    }
}
