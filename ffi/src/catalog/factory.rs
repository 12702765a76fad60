//! The callbacks through which a catalog starts and deletes the groups of a node.

use std::ffi::c_void;

use libraft::catalog::{CatalogGroup, GroupFactory};
use libraft::lock::Mutex;
use libraft::machine::{MachineError, MachineResult};
use libraft::{Error, GroupOptions, Machine, Result};

use super::group::{group_block, libraft_catalog_group};
use crate::boundary::{self, SizeFirst};
use crate::callback::{libraft_destroy_callback, OwnedUserData};
use crate::error::libraft_error;
use crate::handle::{self, Handle, Table, Tables};
use crate::interface::libraft_group_options;
use crate::machine::{self, libraft_state_machine};
use crate::request::libraft_request;
use crate::storage::with_request;

/// A replica that is about to start. The callback `start` of a libraft_group_factory gives it its
/// options and its state machine, with libraft_replica_set.
pub struct libraft_replica {
    _opaque: [u8; 0],
}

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
/// states: a table of callbacks. Initialize it with libraft_group_factory_init.
///
/// Each call has a thread of the library, and may block. Up to 32 run at once, never two for one
/// group id. Closing the node waits for them.
///
/// A callback returns LIBRAFT_OK, or any error code after libraft_request_set_message. It cannot
/// answer later. After an error the node fails its health check, and the call is repeated.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_group_factory {
    /// The size of this struct in bytes; set by libraft_group_factory_init.
    pub size: usize,
    /// Passed to every callback.
    pub user_data: *mut c_void,
    /// Frees `user_data`. Called exactly once, when the catalog has stopped and no callback runs;
    /// at the latest, when the node closes. The state machines that `start` has supplied may
    /// outlive it. If libraft_catalog_start fails, it is called before that function returns,
    /// unless the pointer to this struct is NULL or the size is impossible. May be NULL.
    pub destroy: libraft_destroy_callback,
    /// Required.
    pub start: libraft_group_start_callback,
    /// May be NULL if no state machine keeps anything outside the library.
    pub delete_state: libraft_group_delete_callback,
}

// SAFETY: pointers and integers, for which zero is a value; the size first.
unsafe impl SizeFirst for libraft_group_factory {
    const NAME: &'static str = "libraft_group_factory";
    const FIRST_SIZE: usize = 40;
}

/// Fills a table of callbacks with zeros and NULL. Do not call this function directly:
/// libraft_group_factory_init calls it with the right size.
///
/// **Threads**: any thread; never blocks.
/// **Ownership**: the caller owns the struct.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT for NULL, LIBRAFT_ERR_INVALID_SIZE.
#[no_mangle]
pub unsafe extern "C" fn libraft_group_factory_init_sized(
    factory: *mut libraft_group_factory,
    size: usize,
) -> i32 {
    // SAFETY: the struct is as the crate's contract says.
    unsafe { boundary::init_sized(factory, size) }
}

/// Sets the options and the state machine of a replica, in place of any that were set before. The
/// options have the group's id, and neither `initial_members` nor `restore_from`. The replica
/// starts after the callback has returned LIBRAFT_OK.
///
/// **Threads**: any thread, until the callback returns; never blocks.
/// **Ownership**: the options and the table of callbacks are copied. The library calls the state
/// machine's `destroy` exactly once, also if the replica does not start. If this function fails, it
/// does so before the function returns.
/// **Errors**: LIBRAFT_ERR_INVALID_ARGUMENT, LIBRAFT_ERR_INVALID_SIZE, LIBRAFT_ERR_INVALID_UTF8,
/// LIBRAFT_ERR_INVALID_HANDLE, LIBRAFT_ERR_FORKED. The callback may return the code: the health of
/// the node then has this error's message.
#[no_mangle]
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
                let options = boundary::read_sized(options)?.read()?;
                let machine = machine.into_machine(options.group_id)?;
                Ok((options, Machine::deferred(machine)))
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

impl Handle for libraft_replica {
    type Object = ReplicaObject;
    const NOUN: &'static str = "replica";
    const KIND: u8 = 22;

    fn table(tables: &Tables) -> &Table<ReplicaObject> {
        &tables.replicas
    }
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
        let (user_data, group) = (self.user_data.pointer().get(), group_block(group));
        let replica = handle::insert(ReplicaObject::default()).map_err(failure)?;
        let answered = with_request(|request| {
            // SAFETY: the program declared the function for this; everything outlives the call.
            self.start
                .map(|start| unsafe { start(user_data, request, group.as_ptr().cast(), replica) })
        });
        let supplied = handle::take(replica).map_err(failure)?.supplied.lock().take();
        let supplied = supplied.transpose().map_err(failure)?;
        answered.map_err(failure)?;
        supplied.ok_or_else(|| MachineError::new("it has not called libraft_replica_set"))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        let (user_data, group) = (self.user_data.pointer().get(), group_block(group));
        with_request(|request| {
            // SAFETY: as in `start`.
            self.delete_state
                .map(|delete| unsafe { delete(user_data, request, group.as_ptr().cast()) })
        })
        .map_err(failure)
    }
}

fn failure(error: Error) -> MachineError {
    MachineError { message: error.message }
}
