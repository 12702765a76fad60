//! The callbacks through which a catalog starts and deletes the groups of a node.

use std::ffi::c_void;

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::internals::lock::Mutex;
use libraft::machine::{MachineError, MachineResult};
use libraft::{Error, GroupOptions, Machine, Result};

use super::libraft_catalog_group;
use crate::arena::Arena;
use crate::base::error::libraft_error;
use crate::base::libraft_destroy_callback;
use crate::base::libraft_group_options;
use crate::base::machine::{self, libraft_state_machine};
use crate::base::request::libraft_request;
use crate::base::storage::with_request;
use crate::boundary::{self};
use crate::callback::OwnedUserData;
use crate::handle;

/// A replica that is about to start. The callback `start` of a libraft_group_factory gives it its
/// options and its state machine, with libraft_replica_set.
pub struct libraft_replica;

/// Supplies the options and the state machine of a group that is about to start on this node: after
/// its creation, a move, or a restart of the node. It calls libraft_replica_set.
pub type libraft_group_start_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        group: *const libraft_catalog_group,
        replica: *mut libraft_replica,
    ) -> i32,
>;

/// Deletes the state of a group that was deleted or moved away, durably. Its state machine has been
/// destroyed, and its log and snapshots are gone. The id does not start on this node again until
/// this has succeeded.
///
/// It is repeated after a crash, and also called if the group never started here. So a state that
/// does not exist is no error.
pub type libraft_group_delete_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        group: *const libraft_catalog_group,
    ) -> i32,
>;

/// Supplies the state machines of the groups that the catalog gives this node, and deletes their
/// states: a table of callbacks.
///
/// Each call has a thread of the library, and may block. Up to 32 run at once, never two for one
/// group id. Closing the node waits for them.
///
/// A callback returns LIBRAFT_OK, or any error code after libraft_request_set_message. It cannot
/// answer later. After an error the node fails its health check, and the call is repeated.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_factory {
    pub struct_size: usize,
    pub user_data: *mut c_void,
    /// The state machines that `start` has supplied may outlive this call.
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub start: libraft_group_start_callback,
    /// May be NULL if no state machine keeps anything outside the library.
    pub delete_state: libraft_group_delete_callback,
}

/// Sets the options and the state machine of a replica, in place of any that were set before. The
/// options have the group's id, and neither `initial_members` nor `restore_from`. The replica
/// starts after the callback has returned LIBRAFT_OK.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_replica_set(
    replica: *mut libraft_replica,
    options: *const libraft_group_options,
    machine: *const libraft_state_machine,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let supplied = machine::adopt(machine).and_then(|machine| {
                let options = boundary::read(options)?;
                let machine = machine.into_machine(options.group_id)?;
                Ok((options, machine))
            });
            let result = supplied.as_ref().map(drop).map_err(Error::clone);
            let replica = handle::get(replica)?;
            // The earlier state machine is destroyed outside the lock: that calls the program.
            let earlier = replica.supplied.lock().replace(supplied);
            drop(earlier);
            result
        })
    }
}

#[derive(Default)]
pub struct ReplicaObject {
    /// An error is kept, because it says more than the code that the callback returns.
    supplied: Mutex<Option<Result<(GroupOptions, Machine)>>>,
}

/// The program's factory.
pub struct ForeignFactory {
    start: libraft_group_start_callback,
    delete_state: libraft_group_delete_callback,
    /// Dropped with the factory, which calls `destroy`.
    user_data: OwnedUserData,
}

impl ForeignFactory {
    /// Takes over the program's `user_data`, and checks the table.
    ///
    /// # Safety
    /// `factory` is NULL or valid for reads of as many bytes as its first field says.
    pub unsafe fn adopt(factory: *const libraft_group_factory) -> Result<ForeignFactory> {
        // SAFETY: the caller guarantees it.
        let (table, refused) = unsafe { boundary::read_sized_leniently(factory) }?;
        let user_data = OwnedUserData::new(table.user_data, table.destroy);
        if let Some(refused) = refused {
            return Err(refused);
        }
        if table.start.is_none() {
            return Err(boundary::invalid("a group factory needs the callback `start`"));
        }
        Ok(ForeignFactory { start: table.start, delete_state: table.delete_state, user_data })
    }
}

impl GroupFactory for ForeignFactory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        let mut arena = Arena::default();
        let user_data = self.user_data.pointer().get();
        let group = arena.record(group);
        let replica = handle::insert(ReplicaObject::default()).map_err(failure)?;
        let answered = with_request(|request| {
            // SAFETY: the program declared the function for this; everything outlives the call.
            self.start.map(|start| unsafe { start(user_data, request, group, replica) })
        });
        let supplied = handle::take(replica).map_err(failure)?.supplied.lock().take();
        let supplied = supplied.transpose().map_err(failure)?;
        answered.map_err(failure)?;
        supplied.ok_or_else(|| MachineError::new("it has not called libraft_replica_set"))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        let mut arena = Arena::default();
        let user_data = self.user_data.pointer().get();
        let group = arena.record(group);
        with_request(|request| {
            // SAFETY: as in `start`.
            self.delete_state.map(|delete| unsafe { delete(user_data, request, group) })
        })
        .map_err(failure)
    }
}

fn failure(error: Error) -> MachineError {
    MachineError::new(error.message)
}
