//! State machines: passes the core's requests to the program's table of callbacks.

use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::{Arc, OnceLock};

use libraft::internals::ids::GroupId;
use libraft::machine::{
    Alarm, MachineError, MachineKind, QueryHandler, Reply, Request, RequestHandler, Saved,
    SnapshotSaver, SnapshotWriter, StateGuard,
};
use libraft::{Code, Error, Result};

use crate::base::forked::ForkedSnapshot;
use crate::base::libraft_destroy_callback;
use crate::base::queue::{Event, QueueObject, libraft_queue};
use crate::base::request::{
    LIBRAFT_REQUEST_APPLY, LIBRAFT_REQUEST_OPEN, LIBRAFT_REQUEST_PREPARE_SNAPSHOT,
    LIBRAFT_REQUEST_QUERY, LIBRAFT_REQUEST_RESTORE_SNAPSHOT, LIBRAFT_REQUEST_SAVE_SNAPSHOT,
    LIBRAFT_REQUEST_SYNC, RequestObject, libraft_entry, libraft_request, libraft_request_info,
};
use crate::base::results::libraft_results;
use crate::base::snapshot::{libraft_snapshot_reader, libraft_snapshot_writer};
use crate::boundary::{self};
use crate::callback::{self, OwnedUserData, UserPointer};
use crate::experimental::{LIBRAFT_REQUEST_EVALUATE, libraft_evaluator};
use crate::handle;

/// The state is in memory, and must be empty at each start of the group: the library rebuilds it
/// from a snapshot and the log. No entries are applied while it is saved.
pub const LIBRAFT_MACHINE_IN_MEMORY: i32 = 0;
/// Like LIBRAFT_MACHINE_IN_MEMORY, but the state machine prepares a snapshot quickly, and entries
/// are applied while the snapshot is saved.
pub const LIBRAFT_MACHINE_CONCURRENT: i32 = 1;
/// The state machine keeps its own state on disk. At `open`, it reports the index of the last entry
/// that it has applied.
///
/// - Store the index of every entry, also of one that is refused or changes nothing.
/// - Store the index of the last entry in the same transaction as its effect. Save it with each
///   snapshot, too: after a restore, `open` must report the index of the restored state.
/// - Automatic snapshots hold no state. They only let the log be compacted. `prepare_snapshot` and
///   `save_snapshot` are called when another member needs the state.
/// - A power failure may lose the entries applied since the last `sync`. The library then reapplies
///   them.
pub const LIBRAFT_MACHINE_ON_DISK: i32 = 2;
/// Like LIBRAFT_MACHINE_IN_MEMORY, but the library forks the process between two other callbacks,
/// and calls `save_snapshot` in the child. Entries are applied while the child saves its copy of
/// the state. Not on Windows.
///
/// - The child has only that thread, so `save_snapshot` must take no lock that another thread of
///   the program may hold, and needs none. It may allocate memory.
/// - Of the library's handles it has only its request and its writer. It has no descriptor above 2,
///   and blocks all signals. What it changes in memory is lost.
/// - It must answer before it returns. If it fails or the child dies, only that snapshot fails. So
///   it does if the child writes less than 512 KiB in a minute, and has not finished.
/// - The library kills and reaps the child. The program gets SIGCHLD, and may reap it too.
/// - The pause of a fork grows with the memory of the process, and the pages that change meanwhile
///   take memory twice.
pub const LIBRAFT_MACHINE_FORKING: i32 = 3;

/// Opens the state machine. Called once at each start of the group, before any other callback. An
/// on-disk state machine calls libraft_request_set_opened to report the index of the last entry
/// that it has applied.
pub type libraft_open_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// Applies entries, in order, and sets a result for each with libraft_results_set. It must be
/// deterministic: the time, random numbers and the like must come from the entry.
///
/// A failure stops the group on this node, and sooner or later on all others, since they apply the
/// same entries. So refuse a bad command instead, with libraft_results_refuse.
pub type libraft_apply_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        entries: *const *const libraft_entry,
        entries_count: usize,
        results: *mut libraft_results,
    ) -> i32,
>;

/// Makes everything that was applied durable. The library calls this only for on-disk state
/// machines, before it deletes log entries that the state machine has applied: when a snapshot is
/// due or was asked for. It does not call this when the group stops. After a crash, the library
/// reapplies the entries after the index that `open` reports.
pub type libraft_sync_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// Prepares a snapshot: a view of the state that does not change while more entries are applied.
/// Hand it over with libraft_request_set_snapshot. This callback must be quick, since no entries
/// are applied until the request is answered.
pub type libraft_prepare_snapshot_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, request: *mut libraft_request) -> i32>;

/// Writes the state with libraft_snapshot_writer_write. `snapshot` is the view that
/// prepare_snapshot made; write that one. It is NULL for an in-memory state machine, which writes
/// its current state.
pub type libraft_save_snapshot_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        snapshot: *mut c_void,
        writer: *mut libraft_snapshot_writer,
    ) -> i32,
>;

/// Replaces the state by the one that libraft_snapshot_reader_read yields. After a crash, the
/// library may call this again with the same snapshot. An on-disk state machine must make the new
/// state durable before it answers, because the library may then delete its own copy. A crash or a
/// stop can interrupt the restore, and `open` must succeed afterwards: switch states atomically.
pub type libraft_restore_snapshot_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        reader: *mut libraft_snapshot_reader,
    ) -> i32,
>;

/// Answers a query: set the answer with libraft_results_set, at position 0. The state includes
/// every entry that was committed before that call.
///
/// It must change nothing, since it runs on one member only. Without `concurrent_queries`, no
/// entries are applied until the request is answered. A failure fails only this query, with
/// LIBRAFT_ERR_QUERY_FAILED.
pub type libraft_query_callback = Option<
    unsafe extern "C" fn(
        user_data: *mut c_void,
        request: *mut libraft_request,
        data: *const c_void,
        data_len: usize,
        results: *mut libraft_results,
    ) -> i32,
>;

/// Frees a view that prepare_snapshot made. Called exactly once for each view, whether it was saved
/// or not. This may happen inside a call of the program to libraft_request_complete or
/// libraft_request_set_snapshot. restore_snapshot is called only when all views are released.
pub type libraft_release_snapshot_callback =
    Option<unsafe extern "C" fn(user_data: *mut c_void, snapshot: *mut c_void)>;

/// The application's state machine: a table of callbacks.
///
/// Each callback for a request returns one of these:
///
/// - LIBRAFT_OK: the request is done.
/// - LIBRAFT_PENDING: the program answers the request later, with libraft_request_complete.
///   Everything that the callback was given stays valid until then.
/// - Any other number, such as 1 or -1: the request failed. The group then stops on this node; if
///   the request was a query, or to prepare or save a snapshot, only that fails.
///
/// A callback is finished when it answers. After a failed `open`, `apply`, `sync` or
/// `restore_snapshot`, the state machine gets no further work, and its replica keeps voting. If an
/// on-disk state machine reports such a failure with libraft_request_complete, outside its
/// callback, this process neither starts nor deletes the group again, and keeps the directory
/// locked.
///
/// Stopping a group waits for running callbacks, but not for the save of a prepared snapshot, nor
/// for pending requests. The program must still answer them: `destroy` comes after the last answer.
///
/// Callbacks may block indefinitely, unless the state machine is quick. Callbacks of one state
/// machine never run at the same time, and the next request comes only after the last one was
/// answered. The exceptions are save_snapshot with a prepared snapshot, and `concurrent_queries`.
/// Callbacks of different groups may run at the same time, quick ones too.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_state_machine {
    pub struct_size: usize,
    pub user_data: *mut c_void,
    pub destroy: libraft_destroy_callback,
    /// One of LIBRAFT_MACHINE_...
    pub kind: i32,
    /// 1 if `apply` takes only microseconds and never blocks. An event loop of the node then calls
    /// it directly, which saves a thread switch. Otherwise 0.
    pub quick: i32,
    /// If set, the requests go to this queue. Its poll runs the callbacks, except those that may
    /// overlap with others: see EVENT LOOPS. If there are none but `destroy` and
    /// `release_snapshot`, it returns the requests. Answer a kind that you do not serve, such as a
    /// query, with a failure. Do not free the queue before the group is stopped.
    pub queue: *mut libraft_queue,
    /// Required for on-disk state machines. May be NULL for others.
    pub open: libraft_open_callback,
    /// Required for every kind.
    pub apply: libraft_apply_callback,
    /// Required for on-disk state machines.
    pub sync: libraft_sync_callback,
    /// Required for concurrent and on-disk state machines.
    pub prepare_snapshot: libraft_prepare_snapshot_callback,
    /// Required for every kind.
    pub save_snapshot: libraft_save_snapshot_callback,
    /// Required for every kind.
    pub restore_snapshot: libraft_restore_snapshot_callback,
    /// May be NULL.
    pub release_snapshot: libraft_release_snapshot_callback,
    /// Must be 1 if `restore_snapshot` answers with libraft_request_complete, or that answer counts
    /// as a failure. A queue implies it. Such a restore cannot be repeated, so the library verifies
    /// the whole snapshot first.
    pub restores_asynchronously: i32,
    pub reserved0: i32,
    /// May be NULL: queries then fail.
    pub query: libraft_query_callback,
    /// 1 if entries need not wait for queries; only for concurrent and on-disk state machines. Up
    /// to eight queries then run at a time, beside every callback but `open`, `restore_snapshot`
    /// and `destroy`. A query must see every entry whose `apply` was answered, and none in part.
    pub concurrent_queries: i32,
    pub reserved1: i32,
    /// NULL, or turns on `evaluate`, which is experimental: see libraft_experimental.h.
    pub evaluator: *const libraft_evaluator,
}

/// The program's state machine. Requests and prepared snapshots keep it alive, so `destroy` runs
/// after the last of them.
pub struct Machine {
    table: libraft_state_machine,
    group_id: GroupId,
    kind: MachineKind,
    queue: Option<Arc<QueueObject>>,
    /// Otherwise a poll of the queue returns the requests.
    pub has_callbacks: bool,
    evaluator: Option<libraft_evaluator>,
    pub alarm: Alarm,
    /// Dropped with the state machine, which calls `destroy`.
    user_data: OwnedUserData,
    /// Dropped after `user_data`.
    guard: OnceLock<StateGuard>,
}

// SAFETY: the header says that callbacks come from any thread; the table is only read.
unsafe impl Send for Machine {}
// SAFETY: as above.
unsafe impl Sync for Machine {}

/// Takes over the program's `user_data`: from here on, `destroy` runs when the result is dropped.
///
/// # Safety
/// `machine` is NULL or valid for reads of as many bytes as its first field says, and so is its
/// `evaluator`.
pub unsafe fn adopt(machine: *const libraft_state_machine) -> Result<AdoptedTable> {
    // The first fields are read even if a later version's fields are refused, because `destroy`
    // must run then too. SAFETY: the caller guarantees it.
    let (table, refused) = unsafe { boundary::read_sized_leniently(machine) }?;
    let user_data = OwnedUserData::new(table.user_data, table.destroy);
    if let Some(refused) = refused {
        return Ok(AdoptedTable { table, evaluator: Err(refused), user_data });
    }
    // SAFETY: the caller guarantees it.
    let read = || unsafe { boundary::read_sized(table.evaluator) };
    let evaluator = (!table.evaluator.is_null()).then(read).transpose();
    Ok(AdoptedTable { table, evaluator, user_data })
}

pub struct AdoptedTable {
    table: libraft_state_machine,
    /// An error if the table or its evaluator could not be read.
    evaluator: Result<Option<libraft_evaluator>>,
    user_data: OwnedUserData,
}

impl AdoptedTable {
    /// Checks the table, and turns it into a state machine.
    pub fn into_machine(self, group_id: GroupId) -> Result<libraft::Machine> {
        let evaluator = self.evaluator?;
        let table = self.table;
        let kind = match table.kind {
            LIBRAFT_MACHINE_IN_MEMORY => MachineKind::InMemory,
            LIBRAFT_MACHINE_FORKING if !libraft::internals::os::child::Child::IS_SUPPORTED => {
                return Err(Error::rejected(Code::Unsupported, "Windows has no fork"));
            }
            LIBRAFT_MACHINE_CONCURRENT | LIBRAFT_MACHINE_FORKING => MachineKind::Concurrent,
            LIBRAFT_MACHINE_ON_DISK => MachineKind::OnDisk,
            other => {
                return Err(boundary::invalid(format!(
                    "there is no kind of state machine {other}"
                )));
            }
        };
        boundary::flag(table.quick, "quick")?;
        boundary::flag(table.restores_asynchronously, "restores_asynchronously")?;
        boundary::flag(table.concurrent_queries, "concurrent_queries")?;
        boundary::reserved(table.reserved0)?;
        boundary::reserved(table.reserved1)?;
        let queue = (!table.queue.is_null()).then(|| handle::get(table.queue)).transpose()?;
        if queue.is_some() && table.quick == 1 {
            return Err(boundary::invalid("a state machine with a queue cannot be quick"));
        }
        let has_callbacks = queue.is_none() || has_any_callback(&table, evaluator);
        if has_callbacks {
            check_callbacks(&table, kind, evaluator)?;
        }
        let is_relayed = queue.is_some() && table.concurrent_queries == 0;
        let machine = libraft::Machine::deferred(ForeignMachine(Arc::new(Machine {
            table,
            group_id,
            kind,
            queue,
            has_callbacks,
            evaluator,
            alarm: Alarm::new(),
            user_data: self.user_data,
            guard: OnceLock::new(),
        })));
        Ok(if is_relayed { machine.relayed() } else { machine })
    }
}

fn check_callbacks(
    table: &libraft_state_machine,
    kind: MachineKind,
    evaluator: Option<libraft_evaluator>,
) -> Result<()> {
    let prepares = kind != MachineKind::InMemory && table.kind != LIBRAFT_MACHINE_FORKING;
    let on_disk = kind == MachineKind::OnDisk;
    for (needed, present, name) in [
        (true, table.apply.is_some(), "apply"),
        (true, table.save_snapshot.is_some(), "save_snapshot"),
        (true, table.restore_snapshot.is_some(), "restore_snapshot"),
        (prepares, table.prepare_snapshot.is_some(), "prepare_snapshot"),
        (on_disk, table.open.is_some(), "open"),
        (on_disk, table.sync.is_some(), "sync"),
        (evaluator.is_some(), evaluator.is_some_and(|it| it.evaluate.is_some()), "evaluate"),
    ] {
        if needed && !present {
            return Err(boundary::invalid(format!(
                "a state machine of kind {kind:?} needs {name}"
            )));
        }
    }
    Ok(())
}

fn has_any_callback(table: &libraft_state_machine, evaluator: Option<libraft_evaluator>) -> bool {
    table.kind == LIBRAFT_MACHINE_FORKING
        || table.open.is_some()
        || table.apply.is_some()
        || table.sync.is_some()
        || table.prepare_snapshot.is_some()
        || table.save_snapshot.is_some()
        || table.restore_snapshot.is_some()
        || table.query.is_some()
        || evaluator.is_some_and(|it| it.evaluate.is_some())
}

/// What the core holds: a reference to the program's state machine.
struct ForeignMachine(Arc<Machine>);

impl Machine {
    pub fn user_data(&self) -> UserPointer {
        self.user_data.pointer()
    }

    pub fn is_on_disk(&self) -> bool {
        self.kind == MachineKind::OnDisk
    }

    pub fn restores_asynchronously(&self) -> bool {
        self.table.restores_asynchronously == 1 || self.queue.is_some()
    }

    fn serve(self: &Arc<Self>, request: Request) {
        match request {
            Request::Query(_, reply) if self.table.query.is_none() && self.has_callbacks => {
                reply.send(Err(MachineError::no_query()));
            }
            request => self.ask(request, None),
        }
    }

    /// Passes a request to the program, through its queue or by a callback.
    fn ask(self: &Arc<Self>, request: Request, snapshot: Option<UserPointer>) {
        let may_overlap = match request {
            Request::SaveSnapshot(..) => self.kind != MachineKind::InMemory,
            Request::Query(..) => self.table.concurrent_queries == 1,
            _ => false,
        };
        let request = RequestObject::open(self.clone(), self.group_id, request, snapshot);
        let Some(request) = request else { return };
        match &self.queue {
            Some(queue) if !(may_overlap && self.has_callbacks) => {
                queue.push(Event::Request(request))
            }
            _ => request.run(),
        }
    }

    /// Forks, and gives the request the child as its snapshot.
    fn fork(&self, request: &RequestObject) -> Option<i32> {
        let save = self.table.save_snapshot?;
        let user_data = self.user_data().get();
        // SAFETY: the program declared the function for this, and as fit for a forked child.
        let save = |request, writer| unsafe { save(user_data, request, null_mut(), writer) };
        Some(request.set_forked(ForkedSnapshot::take(save)))
    }

    /// Calls the callback for a request. A callback that this kind of state machine does not need
    /// may be missing: the request then succeeds.
    ///
    /// # Safety
    /// Everything that `info` points to lives until the request is answered.
    pub unsafe fn call(&self, info: &libraft_request_info, object: &RequestObject) -> i32 {
        let user_data = info.user_data;
        let request = info.request;
        let table = &self.table;
        // SAFETY: the program declared the functions for this, and the caller guarantees the
        // arguments.
        let code = unsafe {
            match info.kind {
                LIBRAFT_REQUEST_OPEN => table.open.map(|open| open(user_data, request)),
                LIBRAFT_REQUEST_APPLY => table.apply.map(|apply| {
                    apply(user_data, request, info.entries, info.entries_count, info.results)
                }),
                LIBRAFT_REQUEST_SYNC => table.sync.map(|sync| sync(user_data, request)),
                LIBRAFT_REQUEST_PREPARE_SNAPSHOT if table.kind == LIBRAFT_MACHINE_FORKING => {
                    self.fork(object)
                }
                LIBRAFT_REQUEST_PREPARE_SNAPSHOT => {
                    table.prepare_snapshot.map(|prepare| prepare(user_data, request))
                }
                LIBRAFT_REQUEST_SAVE_SNAPSHOT => table
                    .save_snapshot
                    .map(|save| save(user_data, request, info.snapshot, info.writer)),
                LIBRAFT_REQUEST_RESTORE_SNAPSHOT => {
                    table.restore_snapshot.map(|restore| restore(user_data, request, info.reader))
                }
                LIBRAFT_REQUEST_QUERY => table
                    .query
                    .map(|query| query(user_data, request, info.data, info.data_len, info.results)),
                LIBRAFT_REQUEST_EVALUATE => {
                    let evaluate = self.evaluator.and_then(|evaluator| evaluator.evaluate);
                    let both = evaluate.zip(object.batch().ok());
                    both.map(|(evaluate, batch)| evaluate(user_data, request, batch, info.results))
                }
                _ => None,
            }
        };
        code.unwrap_or(crate::base::error::LIBRAFT_OK)
    }
}

impl RequestHandler for ForeignMachine {
    fn kind(&self) -> MachineKind {
        self.0.kind
    }

    fn quick(&self) -> bool {
        self.0.table.quick == 1
    }

    fn restores_asynchronously(&self) -> bool {
        self.0.restores_asynchronously()
    }

    fn concurrent_queries(&self) -> Option<QueryHandler> {
        let machine = self.0.clone();
        let query = move |data, reply| machine.serve(Request::Query(data, reply));
        (self.0.table.concurrent_queries == 1).then(|| QueryHandler::deferred(query))
    }

    fn evaluates_from(&self) -> Option<u64> {
        self.0.evaluator.map(|evaluator| evaluator.evaluates_from)
    }

    fn alarm(&self) -> Option<Alarm> {
        Some(self.0.alarm.clone())
    }

    fn on_stop(&mut self, guard: StateGuard) {
        self.0.guard.get_or_init(|| guard);
    }

    fn handle(&mut self, request: Request) {
        self.0.serve(request);
    }
}

/// A view of the state that the program prepared. Dropping it calls `release_snapshot`.
pub struct Prepared {
    machine: Arc<Machine>,
    /// None if the program prepared nothing.
    snapshot: Option<UserPointer>,
}

impl Prepared {
    pub fn new(machine: Arc<Machine>, snapshot: Option<*mut c_void>) -> Prepared {
        Prepared { machine, snapshot: snapshot.map(UserPointer) }
    }
}

impl SnapshotSaver for Prepared {
    fn save(&mut self, writer: Box<dyn SnapshotWriter>, reply: Reply<Saved>) {
        self.machine.ask(Request::SaveSnapshot(writer, reply), self.snapshot);
    }
}

impl Drop for Prepared {
    fn drop(&mut self) {
        let Some(snapshot) = self.snapshot else { return };
        if let Some(release) = self.machine.table.release_snapshot {
            let user_data = self.machine.user_data();
            // SAFETY: the program declared the function for this; it is called once for each view.
            callback::run(|| unsafe { release(user_data.get(), snapshot.get()) });
        }
    }
}
