//! Calls the program's factory through `FactoryBridge.java`.

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::machine::{MachineError, MachineResult};
use libraft::{GroupOptions, Machine};
use libraft_shared::Language;

use crate::callback::Callback;
use crate::machine::JavaMachine;

// The kinds of calls.
const START: i32 = 1;
const DELETE: i32 = 2;

pub struct JavaFactory(pub Callback);

impl GroupFactory for JavaFactory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        let started = self.0.call(START, [group.clone().into()]).and_then(JavaMachine::read);
        started.map_err(|error| MachineError::new(Language::Java.message(&error)))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        self.0.call(DELETE, [group.clone().into()])?;
        Ok(())
    }
}
