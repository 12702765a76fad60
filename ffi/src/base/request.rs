//! Requests: the library's calls to a state machine, and how the program answers.

use std::ffi::{c_char, c_void};
use std::sync::{Arc, OnceLock};

use libraft::internals::ids::{GroupId, Index};
use libraft::internals::lock::Mutex;
use libraft::machine::{
    Alarm, AnyReply, AppliedEntry, Argument, Evaluation, MachineError, Opened, Request,
    RequestKind, SnapshotSaver,
};
use libraft::{Bytes, Cancellation, Code, Error, Result};

use crate::arena::PointerArray;
use crate::base::error::{LIBRAFT_OK, LIBRAFT_PENDING, libraft_error};
use crate::base::forked::ForkedSnapshot;
use crate::base::machine::{Machine, Prepared};
use crate::base::results::{ResultsObject, libraft_results};
use crate::base::snapshot::{
    ReaderObject, WriterObject, libraft_snapshot_reader, libraft_snapshot_writer,
};
use crate::base::storage::storage_request;
use crate::boundary;
use crate::callback::{self, UserPointer};
use crate::experimental::{LIBRAFT_HOST_FAULT, LentBatch, libraft_batch};
use crate::handle;

/// A request to a state machine, a storage or another table of callbacks. Valid until it is
/// answered.
pub struct libraft_request;

/// Open the state machine. See libraft_open_callback.
pub const LIBRAFT_REQUEST_OPEN: i32 = 1;
/// Apply entries. See libraft_apply_callback.
pub const LIBRAFT_REQUEST_APPLY: i32 = 2;
/// Make everything that was applied durable. See libraft_sync_callback.
pub const LIBRAFT_REQUEST_SYNC: i32 = 3;
/// Prepare a snapshot. See libraft_prepare_snapshot_callback.
pub const LIBRAFT_REQUEST_PREPARE_SNAPSHOT: i32 = 4;
/// Write the state, or a prepared snapshot of it. See libraft_save_snapshot_callback.
pub const LIBRAFT_REQUEST_SAVE_SNAPSHOT: i32 = 5;
/// Replace the state by a snapshot. See libraft_restore_snapshot_callback.
pub const LIBRAFT_REQUEST_RESTORE_SNAPSHOT: i32 = 6;
/// Answer a query. See libraft_query_callback.
pub const LIBRAFT_REQUEST_QUERY: i32 = 7;

/// A committed entry, which a state machine applies.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_entry {
    pub struct_size: usize,
    /// The entry's position in the group's log. Indexes ascend, with gaps where the log holds
    /// entries of the library itself.
    pub index: u64,
    /// The term in which the entry was proposed.
    pub term: u64,
    /// The bytes that were proposed, or an effect. Valid until the request is answered. Only the
    /// entry that libraft_request_wake_at has asked for is empty.
    pub data: *const c_void,
    pub data_len: usize,
    /// The active version of the state machine, the same on all members: see `machine_version` in
    /// libraft_group_options.
    pub machine_version: u64,
    /// The leader's clock when it made the entry, in milliseconds since the Unix epoch: the same on
    /// all members, and at each replay. It goes back if that clock does, or if the next leader's is
    /// behind. It is 0 below feature level 3.
    pub time_ms: u64,
    /// 1 if `data` is an effect, and not a command: only for a state machine with an `evaluator`.
    pub is_effect: i32,
    pub reserved0: i32,
}

/// A request that a queue delivers. It contains what a callback would get as arguments. Answer it
/// with libraft_request_complete.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct libraft_request_info {
    pub struct_size: usize,
    /// One of LIBRAFT_REQUEST_...
    pub kind: i32,
    pub reserved0: i32,
    /// The group that the state machine belongs to.
    pub group_id: u64,
    /// The `user_data` of the state machine.
    pub user_data: *mut c_void,
    /// The handle of the request, for libraft_request_complete.
    pub request: *mut libraft_request,
    /// For LIBRAFT_REQUEST_APPLY, the entries to apply; otherwise NULL.
    pub entries: *const *const libraft_entry,
    pub entries_count: usize,
    /// For LIBRAFT_REQUEST_APPLY, takes the results of the entries; for LIBRAFT_REQUEST_QUERY, the
    /// answer; for LIBRAFT_REQUEST_EVALUATE, the results of the batch; otherwise NULL.
    pub results: *mut libraft_results,
    /// For LIBRAFT_REQUEST_SAVE_SNAPSHOT, the snapshot that the program prepared; NULL for an
    /// in-memory state machine.
    pub snapshot: *mut c_void,
    /// For LIBRAFT_REQUEST_SAVE_SNAPSHOT, takes the state; otherwise NULL.
    pub writer: *mut libraft_snapshot_writer,
    /// For LIBRAFT_REQUEST_RESTORE_SNAPSHOT, yields the state; otherwise NULL.
    pub reader: *mut libraft_snapshot_reader,
    /// For LIBRAFT_REQUEST_QUERY, the bytes that the caller has sent; otherwise NULL.
    pub data: *const c_void,
    pub data_len: usize,
}

/// One request. The table of handles keeps it until it is answered.
pub struct RequestObject {
    machine: Arc<Machine>,
    kind: RequestKind,
    entries: Vec<AppliedEntry>,
    entries_raw: PointerArray<libraft_entry>,
    query: Bytes,
    batch: Option<Box<LentBatch>>,
    results: Arc<ResultsObject>,
    info: OnceLock<libraft_request_info>,
    cancellation: Cancellation,
    /// None once it is answered.
    answer: Mutex<Option<Answer>>,
}

// SAFETY: the raw pointers are handles, pointers that only the program uses, and pointers into
// `entries`, `query` and `batch`, which are immutable and do not move.
unsafe impl Send for RequestObject {}
// SAFETY: as above; what changes is behind a lock.
unsafe impl Sync for RequestObject {}

struct Answer {
    reply: AnyReply,
    opened: Option<Opened>,
    prepared: Option<Box<dyn SnapshotSaver>>,
    /// How many requests `evaluate` has answered, and their effect.
    evaluated: Option<(usize, Bytes)>,
    message: Option<String>,
}

impl RequestObject {
    /// Registers a request and the handles that belong to it. `snapshot` is the view to save, if
    /// the program has prepared one. If no handles are free, this refuses the request and returns
    /// None.
    pub fn open(
        machine: Arc<Machine>,
        group_id: GroupId,
        request: Request,
        snapshot: Option<UserPointer>,
    ) -> Option<Arc<Self>> {
        let (kind, mut argument, reply) = request.into_parts();
        let mut batch = None;
        let (results_count, entries, query) = match &mut argument {
            Argument::Entries(entries) => (entries.len(), std::mem::take(entries), Bytes::new()),
            Argument::Data(query) => (1, Vec::new(), std::mem::take(query)),
            Argument::Batch(given) => {
                let lent = batch.insert(Box::new(LentBatch::new(given)));
                (lent.raw.requests_count, Vec::new(), Bytes::new())
            }
            _ => Default::default(),
        };
        let mut info = blank_info(group_id, machine.user_data(), kind);
        info.snapshot = snapshot.map_or(std::ptr::null_mut(), UserPointer::get);
        let request = Arc::new(RequestObject {
            machine,
            kind,
            entries_raw: PointerArray::new(entries.iter().map(describe_entry).collect()),
            results: Arc::new(ResultsObject::new(results_count)),
            entries,
            query,
            batch,
            info: OnceLock::new(),
            cancellation: reply.cancellation().clone(),
            answer: Mutex::new(Some(Answer {
                reply,
                opened: None,
                prepared: None,
                evaluated: None,
                message: None,
            })),
        });
        if let Err(error) = request.register(&mut info, argument) {
            revoke(&info);
            request.abandon(&error.message);
            return None;
        }
        if !request.entries.is_empty() {
            info.entries = request.entries_raw.as_ptr();
            info.entries_count = request.entries.len();
        }
        // Set once, here, before the program sees the request's handle.
        let _ = request.info.set(info);
        Some(request)
    }

    /// Registers handles for the request, and for the objects that the program uses to serve it.
    fn register(
        self: &Arc<Self>,
        info: &mut libraft_request_info,
        argument: Argument,
    ) -> Result<()> {
        match argument {
            Argument::None => (),
            Argument::Entries(_) | Argument::Batch(_) => {
                info.results = handle::insert(self.results.clone())?
            }
            Argument::Data(_) => {
                info.data = self.query.as_ptr().cast();
                info.data_len = self.query.len();
                info.results = handle::insert(self.results.clone())?;
            }
            Argument::Writer(writer) => info.writer = handle::insert(WriterObject::new(writer))?,
            Argument::Reader(reader) => info.reader = handle::insert(ReaderObject::new(reader))?,
        }
        info.request = handle::insert(self.clone())?;
        Ok(())
    }

    pub fn info(&self) -> *const libraft_request_info {
        self.info.get().map_or(std::ptr::null(), |info| &raw const *info)
    }

    pub fn has_callback(&self) -> bool {
        self.machine.has_callbacks
    }

    /// Calls the callback, and answers with its code.
    pub fn run(&self) {
        // It may have waited in a queue until the group has stopped.
        if self.cancellation.is_cancelled() {
            return self.abandon("the request was cancelled");
        }
        // SAFETY: `info` points into this request.
        let code = callback::run(|| unsafe { self.machine.call(&*self.info(), self) });
        if code != LIBRAFT_PENDING {
            self.complete(code, MachineError::synchronous);
        }
    }

    /// Answers the request, unless it was answered already. `amend` gets the error of a failure.
    fn complete(&self, code: i32, amend: fn(MachineError) -> MachineError) {
        let Some(mut answer) = self.end() else { return };
        if code == LIBRAFT_OK {
            self.succeed(answer);
        } else {
            let message = self.failure(&answer, code);
            answer.prepared = None;
            let error = match code {
                LIBRAFT_HOST_FAULT => MachineError::host_fault(message),
                _ => MachineError::new(message),
            };
            answer.reply.fail(amend(error));
        }
    }

    /// An undeclared asynchronous restore fails only now, when its work has ended.
    fn complete_later(&self, code: i32) -> Result<()> {
        if self.kind == RequestKind::RestoreSnapshot && !self.machine.restores_asynchronously() {
            let why = "restore_snapshot may answer later only with `restores_asynchronously`";
            if let Some(answer) = self.end() {
                answer.reply.fail(MachineError::new(why));
            }
            return Err(boundary::invalid(why));
        }
        self.complete(code, std::convert::identity);
        Ok(())
    }

    /// Refuses a request that has not reached the program, so nothing in a batch is to blame.
    pub fn abandon(&self, why: &str) {
        if let Some(answer) = self.end() {
            answer.reply.fail(MachineError::host_fault(why).synchronous());
        }
    }

    fn end(&self) -> Option<Answer> {
        let answer = self.answer.lock().take()?;
        if let Some(info) = self.info.get() {
            // The handle is already stale if the program completed the request.
            let _ = handle::take(info.request);
            revoke(info);
        }
        Some(answer)
    }

    fn succeed(&self, answer: Answer) {
        match answer.reply {
            // Taking it for a new one would apply its entries a second time.
            AnyReply::Opened(reply) if answer.opened.is_none() && self.machine.is_on_disk() => {
                let message = "an on-disk state machine must call libraft_request_set_opened";
                reply.send(Err(MachineError::new(message).synchronous()));
            }
            AnyReply::Opened(reply) => reply.send(Ok(answer.opened.unwrap_or_default())),
            AnyReply::Applied(reply) => reply.send(Ok(self.results.finish())),
            AnyReply::Prepared(reply) => {
                let nothing = || Box::new(Prepared::new(self.machine.clone(), None)) as _;
                reply.send(Ok(answer.prepared.unwrap_or_else(nothing)));
            }
            AnyReply::Queried(reply) => {
                let answer = self.results.finish().pop().unwrap_or(Ok(Default::default()));
                reply.send(answer.map_err(|refusal| MachineError::new(refusal.message())));
            }
            AnyReply::Evaluated(reply) => {
                // No default is safe: it would acknowledge requests that never ran, or repeat some.
                let Some((count, effect)) = answer.evaluated else {
                    let message = "evaluate must call libraft_request_set_evaluation";
                    return reply.send(Err(MachineError::new(message)));
                };
                self.results.truncate(count);
                reply.send(Ok(Evaluation::new(self.results.finish(), effect)));
            }
            AnyReply::Done(reply) => reply.send(Ok(())),
        }
    }

    fn failure(&self, answer: &Answer, code: i32) -> String {
        let callback = self.kind.name();
        let detail = answer.message.as_ref().map_or(String::new(), |text| format!(": {text}"));
        let code: &dyn std::fmt::Display =
            if code == LIBRAFT_HOST_FAULT { &"LIBRAFT_HOST_FAULT" } else { &code };
        format!("{callback} of the state machine answered {code}{detail}")
    }

    /// Lets the program add details to a request that is not answered yet.
    fn amend<T>(&self, change: impl FnOnce(&mut Answer) -> Result<T>) -> Result<T> {
        match self.answer.lock().as_mut() {
            Some(answer) => change(answer),
            None => {
                Err(Error::rejected(Code::InvalidHandle, "the request has already been answered"))
            }
        }
    }
}

fn blank_info(
    group_id: GroupId,
    user_data: UserPointer,
    kind: RequestKind,
) -> libraft_request_info {
    libraft_request_info {
        struct_size: size_of::<libraft_request_info>(),
        kind: kind as i32,
        reserved0: 0,
        group_id,
        user_data: user_data.get(),
        request: std::ptr::null_mut(),
        entries: std::ptr::null(),
        entries_count: 0,
        results: std::ptr::null_mut(),
        snapshot: std::ptr::null_mut(),
        writer: std::ptr::null_mut(),
        reader: std::ptr::null_mut(),
        data: std::ptr::null(),
        data_len: 0,
    }
}

fn describe_entry(entry: &AppliedEntry) -> libraft_entry {
    libraft_entry {
        struct_size: size_of::<libraft_entry>(),
        index: entry.index,
        term: entry.term,
        data: entry.data.as_ptr().cast(),
        data_len: entry.data.len(),
        machine_version: entry.machine_version,
        time_ms: entry.time_ms,
        is_effect: entry.is_effect.into(),
        reserved0: 0,
    }
}

/// Invalidates the handles that were registered for the request.
fn revoke(info: &libraft_request_info) {
    if !info.results.is_null() {
        drop(handle::take(info.results));
    }
    if !info.writer.is_null() {
        drop(handle::take(info.writer));
    }
    if !info.reader.is_null() {
        drop(handle::take(info.reader));
    }
}

/// Answers a request to a state machine: one for which a callback returned LIBRAFT_PENDING, or one
/// that a queue delivered. `code` is LIBRAFT_OK, or any other number for a failure. A failure stops
/// the group on this node; if the request was a query, or to prepare or save a snapshot, only that
/// fails. The request becomes invalid, with its entries, data, results, writer and reader.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_complete(
    request: *mut libraft_request,
    code: i32,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            if code == LIBRAFT_PENDING {
                return Err(boundary::invalid("a request cannot be completed as pending"));
            }
            handle::take(request)?.complete_later(code)
        })
    }
}

/// Sets the reason why a request fails. Call this before you answer the request with a failure: the
/// message then becomes part of the error. `message` is a string in UTF-8.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_set_message(
    request: *mut libraft_request,
    message: *const c_char,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: the pointers are as the crate's contract says.
    unsafe {
        boundary::call(error, || {
            let message = boundary::text(message, "message")?;
            let to_storage: *mut storage_request = request.cast();
            if handle::is_kind(to_storage) {
                *handle::get(to_storage)?.message.lock() = Some(message);
                return Ok(());
            }
            handle::get(request)?.amend(|answer| {
                answer.message = Some(message);
                Ok(())
            })
        })
    }
}

/// Returns 1 if the request was cancelled: the group has stopped, the node is closing, a restore
/// waits for the view that is being saved, or a storage call has timed out. A long-running callback
/// should poll this and return early; its result is then ignored. Snapshot reads and writes also
/// fail once it is cancelled. Returns 0 otherwise, and 1 for a request that was answered. Any
/// callback may pass its request.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_cancelled(request: *const libraft_request) -> i32 {
    boundary::value(1, || {
        let to_storage: *const storage_request = request.cast();
        let is_cancelled = if handle::is_kind(to_storage) {
            handle::get(to_storage).map_or(true, |request| request.cancellation.is_cancelled())
        } else {
            handle::get(request).map_or(true, |request| request.cancellation.is_cancelled())
        };
        is_cancelled.into()
    })
}

/// Reports how far an on-disk state machine has applied the log. Call this before you answer a
/// LIBRAFT_REQUEST_OPEN request. `applied_index` is the index of the last entry that was applied to
/// the state machine's durable state; 0 for a new state machine.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_set_opened(
    request: *mut libraft_request,
    applied_index: u64,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says.
    unsafe { boundary::call(error, || handle::get(request)?.set_opened(applied_index)) }
}

impl RequestObject {
    fn set_opened(&self, applied_index: Index) -> Result<()> {
        self.amend(|answer| match answer.reply {
            AnyReply::Opened(_) => {
                answer.opened = Some(Opened { applied_index });
                Ok(())
            }
            _ => Err(Error::rejected(Code::Unsupported, "this is not a request to open")),
        })
    }

    pub fn alarm(&self) -> &Alarm {
        &self.machine.alarm
    }

    pub fn batch(&self) -> Result<&libraft_batch> {
        let other_kind = || Error::rejected(Code::Unsupported, "this is not a request to evaluate");
        self.batch.as_ref().map(|batch| &batch.raw).ok_or_else(other_kind)
    }

    pub fn set_evaluation(&self, results_count: usize, effect: Bytes) -> Result<()> {
        let count = self.batch()?.requests_count;
        if !(1..=count).contains(&results_count) {
            return Err(boundary::invalid(format!(
                "`results_count` is {results_count}, but must be from 1 to the batch's {count}"
            )));
        }
        self.amend(|answer| {
            answer.evaluated = Some((results_count, effect));
            Ok(())
        })
    }

    /// Returns the code with which to answer.
    pub fn set_forked(&self, forked: std::io::Result<ForkedSnapshot>) -> i32 {
        let code = if forked.is_ok() { LIBRAFT_OK } else { Code::SaveFailed.number() };
        if let Some(answer) = self.answer.lock().as_mut() {
            match forked {
                Ok(forked) => answer.prepared = Some(Box::new(forked)),
                Err(error) => answer.message = Some(format!("cannot fork: {error}")),
            }
        }
        code
    }

    fn set_snapshot(&self, snapshot: *mut c_void) -> Result<()> {
        let replaced = self.amend(|answer| match answer.reply {
            AnyReply::Prepared(_) => {
                let prepared = Prepared::new(self.machine.clone(), Some(snapshot));
                Ok(answer.prepared.replace(Box::new(prepared)))
            }
            _ => Err(Error::rejected(Code::Unsupported, "this is not a request to prepare")),
        })?;
        // This calls `release_snapshot`, which may use the request. So the lock is released first.
        drop(replaced);
        Ok(())
    }
}

/// Hands over the snapshot that the program prepared. Call this before you answer a
/// LIBRAFT_REQUEST_PREPARE_SNAPSHOT request. The library never dereferences `snapshot`. It passes
/// the pointer to save_snapshot, and finally to release_snapshot.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn libraft_request_set_snapshot(
    request: *mut libraft_request,
    snapshot: *mut c_void,
    error: *mut *mut libraft_error,
) -> i32 {
    // SAFETY: `error` is as the crate's contract says; `snapshot` is never dereferenced.
    unsafe { boundary::call(error, || handle::get(request)?.set_snapshot(snapshot)) }
}
