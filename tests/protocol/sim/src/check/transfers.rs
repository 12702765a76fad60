//! Snapshot transfers: a block that has arrived is not sent again.

use std::collections::{BTreeMap, BTreeSet};

use libraft::internals::ids::{GroupId, Index, Uuid};
use libraft::internals::snapshot::block::BlockHash;

use super::{Verdict, broken};
use crate::network::Arrived;
use crate::observation::Place;

/// See the module.
#[derive(Default)]
pub struct Transfers {
    arriving: BTreeMap<(Place, GroupId), Arriving>,
    /// The index of the last state that a replica saved. It need not keep the blocks of a snapshot
    /// that is no newer.
    saved: BTreeMap<(Place, GroupId), Index>,
    /// The same for the state of its state machine. A late answer to a request brings such a
    /// snapshot, and the replica discards it.
    applied: BTreeMap<(Place, GroupId), Index>,
}

/// The blocks received of the last snapshot sent to a replica.
struct Arriving {
    snapshot: Uuid,
    /// The latest transfer of the snapshot.
    transfer: u64,
    blocks: BTreeSet<BlockHash>,
    /// The blocks received before that transfer began.
    before: BTreeSet<BlockHash>,
    /// A block that this transfer has resent. It may have arrived just before the previous transfer
    /// was interrupted.
    again: Option<BlockHash>,
}

impl Transfers {
    /// Called when a complete block has arrived.
    pub fn arrived(&mut self, place: Place, transfer: u64, arrived: Arrived) -> Verdict {
        let Arrived { group_id, snapshot, index, block } = arrived;
        let key = (place, group_id);
        if self.saved.get(&key).max(self.applied.get(&key)).is_some_and(|held| index <= *held) {
            return Ok(());
        }
        let new = || Arriving {
            snapshot,
            transfer,
            blocks: BTreeSet::new(),
            before: BTreeSet::new(),
            again: None,
        };
        let arriving = self.arriving.entry((place, group_id)).or_insert_with(new);
        if arriving.snapshot != snapshot {
            *arriving = new();
        }
        if arriving.transfer != transfer {
            arriving.transfer = transfer;
            arriving.again = None;
            arriving.before = arriving.blocks.clone();
        }
        arriving.blocks.insert(block);
        if !arriving.before.contains(&block) {
            return Ok(());
        }
        match arriving.again.replace(block) {
            Some(other) if other != block => broken("transfer", || {
                format!(
                    "{place:?} was sent {other} and {block} of snapshot {snapshot} again, which it had"
                )
            }),
            _ => Ok(()),
        }
    }

    /// The replica has a newer state, so it need not keep the received blocks.
    pub fn saved(&mut self, place: Place, group_id: GroupId, index: Index) {
        self.arriving.remove(&(place, group_id));
        self.saved.insert((place, group_id), index);
    }

    pub fn applied(&mut self, place: Place, group_id: GroupId, index: Index) {
        self.applied.insert((place, group_id), index);
    }

    pub fn forget(&mut self, place: Place, group_id: GroupId) {
        self.arriving.remove(&(place, group_id));
        self.saved.remove(&(place, group_id));
        self.applied.remove(&(place, group_id));
    }

    /// A fault may have destroyed received blocks.
    pub fn may_be_lost(&mut self, place: Place) {
        self.arriving.retain(|(of, _), _| *of != place);
        self.saved.retain(|(of, _), _| *of != place);
    }
}
