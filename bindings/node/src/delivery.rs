//! Converts the items of the mailbox to JavaScript objects. The `kind` of an object is one of these
//! numbers, which `lib/native.ts` repeats.

use libraft::logging::LogRecord;
use libraft::machine::{Argument, RequestKind};
use libraft::{Completion, Error, Result as LibraftResult};
use napi::bindgen_prelude::{Object, ToNapiValue};
use napi::{Env, Result};

use crate::bridge::Shared;
use crate::catalog::{FactoryReply, NativeCatalogGroup};
use crate::columns::{array_buffer, filled, Row};
use crate::error::NativeError;
use crate::group::{NativeBackup, NativeBackupList};
use crate::interface::event::NativeEvent;
use crate::machine::HostId;
use crate::mailbox::{CallId, Item};
use crate::request::{MachineRequest, Unanswered};
use crate::storage::{StorageCall, StorageId, StorageReply};

const COMPLETED: u32 = 1;
const FAILED: u32 = 2;
const BATCH_COMPLETED: u32 = 3;
const ANSWERED: u32 = 4;
const DONE: u32 = 5;
const CHUNK: u32 = 6;
const NAMES: u32 = 7;
const BACKUP: u32 = 8;
/// Requests have this number plus that of their `RequestKind`: from 10 for `Open` to 15.
const REQUESTED: u32 = 9;
const SNAPSHOT_RELEASED: u32 = 20;
const MACHINE_DROPPED: u32 = 21;
const GROUP_EVENT: u32 = 22;
const LOGGED: u32 = 23;
const GROUP_EVENTS_ENDED: u32 = 24;
const BACKUP_LIST: u32 = 25;
const PRUNED: u32 = 26;
const STORAGE_PUT: u32 = 30;
const STORAGE_GET: u32 = 31;
const STORAGE_REMOVE: u32 = 32;
const STORAGE_LIST: u32 = 33;
const STORAGE_SYNC: u32 = 34;
const STORAGE_DROPPED: u32 = 35;
const STORAGE_CALL_CANCELLED: u32 = 36;
const CONNECT: u32 = 40;
const CONNECTOR_DROPPED: u32 = 41;
const FACTORY_START: u32 = 50;
const FACTORY_DELETE: u32 = 51;
const FACTORY_DROPPED: u32 = 52;

pub fn deliver<'env>(env: &'env Env, shared: &Shared, item: Item) -> Result<Object<'env>> {
    match item {
        Item::Completed(completions) => completed(env, &completions),
        Item::Failed(call, error) => failed(env, call, error),
        Item::BatchCompleted(call, results) => batch_completed(env, call, &results),
        Item::Answered(call, set_value) => {
            let mut object = numbered(env, ANSWERED, "call", call)?;
            set_value(&mut object).map(|()| object)
        }
        Item::Done(call) => numbered(env, DONE, "call", call),
        Item::Chunk(call, bytes) => {
            let data = filled(env, bytes.len(), |buffer| buffer.copy_from_slice(&bytes))?;
            with(numbered(env, CHUNK, "call", call)?, "data", data)
        }
        Item::Names(call, names) => with(numbered(env, NAMES, "call", call)?, "names", names),
        Item::Backup(call, backup) => {
            with(numbered(env, BACKUP, "call", call)?, "backup", NativeBackup::from(backup))
        }
        Item::BackupList(call, items) => {
            with(numbered(env, BACKUP_LIST, "call", call)?, "list", NativeBackupList::from(items))
        }
        Item::Pruned(call, count) => {
            with(numbered(env, PRUNED, "call", call)?, "count", count as f64)
        }
        Item::Requested(host, request) => requested(env, shared, host, request),
        Item::SnapshotReleased(host, number) => {
            with(numbered(env, SNAPSHOT_RELEASED, "host", host)?, "prepared", number)
        }
        Item::MachineDropped(host) => numbered(env, MACHINE_DROPPED, "host", host),
        Item::StorageCalled(storage, number, call, reply) => {
            with(storage_called(env, shared, storage, call, reply)?, "number", number)
        }
        Item::StorageCallCancelled(storage, number) => {
            with(numbered(env, STORAGE_CALL_CANCELLED, "storage", storage)?, "number", number)
        }
        Item::StorageDropped(storage) => numbered(env, STORAGE_DROPPED, "storage", storage),
        Item::ConnectorCalled { connector, node_id, address, reply } => {
            let object = with(numbered(env, CONNECT, "connector", connector)?, "nodeId", node_id)?;
            let request = shared.keep_request(Unanswered::Connector(reply));
            with(with(object, "address", address)?, "request", request)
        }
        Item::ConnectorDropped(id) => numbered(env, CONNECTOR_DROPPED, "connector", id),
        Item::FactoryCalled(factory, group, reply, guard) => {
            let kind = match reply {
                FactoryReply::Start(_) => FACTORY_START,
                FactoryReply::Delete(_) => FACTORY_DELETE,
            };
            let object = numbered(env, kind, "factory", factory)?;
            let object = with(object, "group", NativeCatalogGroup::from(group))?;
            let guard = guard.map(|guard| shared.keep_request(Unanswered::Guard(guard)));
            let object = with(object, "guard", guard)?;
            with(object, "request", shared.keep_request(Unanswered::Factory(reply)))
        }
        Item::FactoryDropped(id) => numbered(env, FACTORY_DROPPED, "factory", id),
        Item::GroupEvent(host, event) => {
            with(numbered(env, GROUP_EVENT, "host", host)?, "event", NativeEvent::from(event))
        }
        Item::GroupEventsEnded(host, number) => {
            with(numbered(env, GROUP_EVENTS_ENDED, "host", host)?, "listener", number)
        }
        Item::Logged => {
            let records = shared.log.take().into_iter().map(|record| log_record(env, record));
            with(kind(env, LOGGED)?, "records", records.collect::<Result<Vec<_>>>()?)
        }
    }
}

fn completed<'env>(env: &'env Env, completions: &[(CallId, Completion)]) -> Result<Object<'env>> {
    let rows = completions.iter().map(|(call, completion)| Row {
        index: completion.index,
        term: completion.term,
        call: *call,
        bytes: &completion.result,
    });
    with(numbered(env, COMPLETED, "count", rows.len() as u32)?, "data", array_buffer(env, rows)?)
}

fn failed(env: &Env, call: CallId, error: Error) -> Result<Object<'_>> {
    with(numbered(env, FAILED, "call", call)?, "error", NativeError::from(error))
}

/// Puts the successful results into columns, with a row of zeros for each failed one. The errors
/// are in an array, with their positions.
fn batch_completed<'env>(
    env: &'env Env,
    call: CallId,
    results: &[LibraftResult<Completion>],
) -> Result<Object<'env>> {
    let nothing = Row { index: 0, term: 0, call: 0, bytes: &[] };
    let rows = results.iter().map(|result| match result {
        Ok(done) => Row { index: done.index, term: done.term, call: 0, bytes: &done.result },
        Err(_) => Row { ..nothing },
    });
    let (count, data) = (rows.len() as u32, array_buffer(env, rows)?);
    let mut errors = Vec::new();
    for (position, result) in results.iter().enumerate() {
        if let Err(error) = result {
            let entry = numbered(env, FAILED, "position", position as u32)?;
            errors.push(with(entry, "error", NativeError::from(error.clone()))?);
        }
    }
    let object = with(numbered(env, BATCH_COMPLETED, "call", call)?, "count", count)?;
    with(with(object, "data", data)?, "errors", errors)
}

fn requested<'env>(
    env: &'env Env,
    shared: &Shared,
    host: HostId,
    request: MachineRequest,
) -> Result<Object<'env>> {
    let register = |kind: RequestKind, unanswered: Unanswered| {
        let id = shared.keep_request(unanswered);
        with(numbered(env, REQUESTED + kind as u32, "host", host)?, "request", id)
    };
    match request {
        MachineRequest::Save { is_comparison, prepared, commands } => {
            let object = register(RequestKind::SaveSnapshot, Unanswered::Stream(commands))?;
            with(with(object, "prepared", prepared)?, "isComparison", is_comparison)
        }
        MachineRequest::Restore { info, commands } => {
            let object = register(RequestKind::RestoreSnapshot, Unanswered::Stream(commands))?;
            let object = with(with(object, "index", info.index)?, "term", info.term)?;
            with(object, "bytes", info.bytes as f64)
        }
        MachineRequest::Other(request) => {
            let (kind, argument, reply) = request.into_parts();
            let Argument::Entries(entries) = argument else {
                return register(kind, Unanswered::Reply(reply));
            };
            let rows = entries.iter().map(|entry| Row {
                index: entry.index,
                term: entry.term,
                call: entry.machine_version as u32,
                bytes: &entry.data,
            });
            let (count, data) = (rows.len() as u32, array_buffer(env, rows)?);
            let object = register(kind, Unanswered::Reply(reply))?;
            with(with(object, "count", count)?, "data", data)
        }
    }
}

fn storage_called<'env>(
    env: &'env Env,
    shared: &Shared,
    storage: StorageId,
    call: StorageCall,
    reply: StorageReply,
) -> Result<Object<'env>> {
    let (kind, name, content) = match call {
        StorageCall::Put { name, content } => (STORAGE_PUT, name, Some(content)),
        StorageCall::Get { name } => (STORAGE_GET, name, None),
        StorageCall::Remove { name } => (STORAGE_REMOVE, name, None),
        StorageCall::List { prefix } => (STORAGE_LIST, prefix, None),
        StorageCall::Sync => (STORAGE_SYNC, String::new(), None),
    };
    let object = with(numbered(env, kind, "storage", storage)?, "name", name)?;
    let object = match content {
        Some(bytes) => with(
            object,
            "data",
            filled(env, bytes.len(), |buffer| buffer.copy_from_slice(&bytes))?,
        )?,
        None => object,
    };
    with(object, "request", shared.keep_request(Unanswered::Storage(reply)))
}

fn log_record(env: &Env, record: LogRecord) -> Result<Object<'_>> {
    let object = with(Object::new(env)?, "level", record.level as u32)?;
    let object = with(with(object, "target", record.target)?, "line", record.line)?;
    let add = |fields, (name, value)| with(fields, name, value);
    let fields = record.fields.into_iter().try_fold(Object::new(env)?, add)?;
    with(with(object, "message", record.message)?, "fields", fields)
}

fn kind(env: &Env, number: u32) -> Result<Object<'_>> {
    with(Object::new(env)?, "kind", number)
}

fn numbered<'env>(env: &'env Env, number: u32, name: &str, id: u32) -> Result<Object<'env>> {
    with(kind(env, number)?, name, id)
}

fn with<'env>(
    mut object: Object<'env>,
    name: &str,
    value: impl ToNapiValue,
) -> Result<Object<'env>> {
    object.set(name, value)?;
    Ok(object)
}
