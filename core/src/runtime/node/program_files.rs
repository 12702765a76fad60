//! Who may change the files that the program keeps for the groups of a node. A callback that does
//! so may outlast its group: see `machine/lingering.rs`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::machine::{Caller, MachineKind, StateGuard};
use crate::runtime::machine::lingering::{self, StateId, StateOwner};
use crate::types::error::Result;
use crate::types::ids::GroupId;

pub(crate) struct ProgramFiles {
    owner: StateOwner,
    /// Held by the catalog that may call its factory. The last callbacks outlast a catalog's stop.
    has_factory: AtomicBool,
}

impl ProgramFiles {
    pub(super) fn new(owner: StateOwner) -> ProgramFiles {
        ProgramFiles { owner, has_factory: AtomicBool::new(false) }
    }

    /// Makes the caller the only catalog that calls a factory. False while another one does.
    pub(crate) fn claim_factory(&self) -> bool {
        !self.has_factory.swap(true, Ordering::SeqCst)
    }

    pub(crate) fn release_factory(&self) {
        let was_claimed = self.has_factory.swap(false, Ordering::SeqCst);
        debug_assert!(was_claimed, "a catalog has released a factory that it had not claimed");
    }

    /// Records that the program may change its files of a group until the result is dropped.
    pub(crate) fn guard(&self, group_id: GroupId) -> StateGuard {
        lingering::guard(self.state_id(group_id), MachineKind::OnDisk)
    }

    /// What bars the id if a request to change those files fails asynchronously.
    pub(crate) fn caller(&self, group_id: GroupId) -> Arc<impl Caller + 'static> {
        Arc::new(self.state_id(group_id))
    }

    /// See [the contract](crate::machine#the-contract).
    pub(crate) fn check_not_barred(&self, group_id: GroupId) -> Result<()> {
        lingering::check_not_barred(self.state_id(group_id))
    }

    pub(crate) fn count_barred_groups(&self) -> usize {
        let states = lingering::on_disk(self.owner).into_iter();
        let barred = states.filter(|state| lingering::is_barred(*state));
        barred.map(|state| state.group_id).collect::<BTreeSet<GroupId>>().len()
    }

    pub(in crate::runtime) fn state_id(&self, group_id: GroupId) -> StateId {
        StateId { group_id, owner: self.owner }
    }

    pub(in crate::runtime) fn owner(&self) -> StateOwner {
        self.owner
    }
}
