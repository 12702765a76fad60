//! The commands for the keys, leases, locks and limits of a store.

mod arguments;
mod leases;
mod lock;

use std::ffi::OsString;
use std::io::{IsTerminal, Read, Write};
use std::process::ExitCode;
use std::time::Duration;

use libraft::Store;
use libraft::store::{Event, EventKind, Item, Operation, OperationResult, Query, Txn, TxnResult};
use libraft::store::{KeyRange, StoreStatus, VALUE_BYTES_MAX};
use serde_json::{Value, json};

pub use self::arguments::StoreSubcommand;

use self::arguments::{Keys, NewLimits};
use crate::ask::attach;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{bytes_json, confirm, escaped, shown, size};

/// The exit code of `get` for a missing key. A failure has 1, and a wrong command line 2.
const NO_SUCH_KEY: u8 = 3;
/// All other writes wait for a deletion, so a large one is made in parts.
const DELETED_KEYS_MAX: u64 = 10_000;
const OUTAGE_PAUSE: Duration = Duration::from_millis(200);

/// `timeout` is that of the command line.
pub fn run(command: StoreSubcommand, timeout: Option<Duration>) -> CliResult<ExitCode> {
    match command {
        StoreSubcommand::Get { group, keys, revision, limit, keys_only, count, local, reverse } => {
            let query = Query::new(keys.range()).with_revision(revision).with_limit(limit);
            let query = query.with_keys_only(keys_only).with_count(count).with_local(local);
            return get(&group, &keys, query.with_reverse(reverse));
        }
        StoreSubcommand::Lock(arguments) => return lock::run(&arguments, timeout),
        StoreSubcommand::LockWatchdog => crate::os::run_watchdog(),
        StoreSubcommand::Put { group, key, value, ttl } => put(&group, &key, value, ttl),
        StoreSubcommand::Delete { group, keys, yes } => delete(&group, &keys, yes),
        StoreSubcommand::Watch { group, keys, after } => watch(&group, &keys, after),
        StoreSubcommand::Leases(group) => leases::list(&group),
        StoreSubcommand::RevokeLease { group, id } => leases::revoke(&group, id),
        StoreSubcommand::Store { group, limits } => status(&group, &limits),
    }?;
    Ok(ExitCode::SUCCESS)
}

fn get(group: &GroupTarget, keys: &Keys, query: Query) -> CliResult<ExitCode> {
    let keys_only = query.keys_only;
    let is_counted = query.count;
    let page = attach(group)?.range(query).wait()?;
    let mut out = std::io::stdout().lock();
    if group.target.json {
        let items: Vec<Value> = page.items.iter().map(item_json).collect();
        let count = page.count;
        let more = page.more;
        let revision = page.revision;
        let page = json!({ "items": items, "count": count, "more": more, "revision": revision });
        writeln!(out, "{page}")?;
    } else if keys.prefix {
        for item in &page.items {
            let value =
                if keys_only { String::new() } else { format!("\t{}", escaped(&item.value)) };
            writeln!(out, "{}{value}", escaped(&item.key))?;
        }
        if is_counted {
            eprintln!("raftctl: these are {} of {} keys", page.items.len(), page.count);
        } else if page.more {
            eprintln!("raftctl: there are more keys, which --count counts");
        }
    } else if let Some(item) = page.items.first() {
        // A program gets the exact bytes, and a terminal no control characters.
        if out.is_terminal() {
            writeln!(out, "{}", escaped(&item.value))?;
        } else {
            out.write_all(&item.value)?;
        }
    } else {
        eprintln!("raftctl: there is no key '{}'", escaped(keys.key.as_encoded_bytes()));
    }
    out.flush()?;
    Ok(if page.count == 0 && !keys.prefix { NO_SUCH_KEY.into() } else { ExitCode::SUCCESS })
}

fn put(
    group: &GroupTarget,
    key: &OsString,
    value: Option<OsString>,
    ttl: Option<Duration>,
) -> CliResult<()> {
    let store = attach(group)?;
    let mut input = Vec::new();
    if value.is_none() {
        std::io::stdin().take(VALUE_BYTES_MAX as u64 + 1).read_to_end(&mut input)?;
        if input.len() > VALUE_BYTES_MAX {
            return Err(format!("the input exceeds the {VALUE_BYTES_MAX} bytes of a value").into());
        }
    }
    let value = value.map_or(input, OsString::into_encoded_bytes);
    let put = match ttl {
        Some(ttl) => Operation::put_with_ttl(key.as_encoded_bytes(), value, ttl),
        None => Operation::put(key.as_encoded_bytes(), value),
    };
    let revision = write(&store, put)?.revision;
    if group.target.json {
        println!("{}", json!({ "revision": revision }));
    } else {
        println!("put at revision {revision}");
    }
    Ok(())
}

fn delete(group: &GroupTarget, keys: &Keys, yes: bool) -> CliResult<()> {
    let store = attach(group)?;
    // Often a variable of a script that is not set.
    if keys.prefix && keys.key.is_empty() && !yes {
        eprintln!("An empty prefix deletes every key of the store.");
        if !confirm("delete")? {
            return Err("nothing was deleted".into());
        }
    }
    let mut count = 0;
    let revision = loop {
        let part = first_part(&store, keys)?;
        let is_last = part.is_none();
        let deletion = Operation::Delete(part.unwrap_or_else(|| keys.range()));
        let TxnResult { results, revision, .. } = write(&store, deletion)?;
        let [OperationResult::Delete(keys)] = results[..] else { return Err("no result".into()) };
        count += keys;
        if is_last {
            break revision;
        }
    };
    if group.target.json {
        println!("{}", json!({ "deleted": count, "revision": revision }));
    } else {
        println!("keys deleted: {count}; the revision is {revision}");
    }
    Ok(())
}

/// The range of the first keys, if there are too many for one deletion.
fn first_part(store: &Store, keys: &Keys) -> CliResult<Option<KeyRange>> {
    if !keys.prefix {
        return Ok(None);
    }
    let query = Query::new(keys.range()).with_keys_only(true).with_limit(DELETED_KEYS_MAX + 1);
    let page = store.range(query).wait()?;
    let end = page.items.get(DELETED_KEYS_MAX as usize);
    Ok(end.map(|end| KeyRange::between(keys.key.as_encoded_bytes(), &end.key)))
}

/// Uses an idempotency key, so that the write survives a change of leader. If the table of those is
/// full, an operator must still be able to write.
fn write(store: &Store, operation: Operation) -> CliResult<TxnResult> {
    let key = format!("raftctl/{}", libraft::generate_cluster_key()?);
    match store.txn(Txn::from(operation.clone()).with_idempotency_key(key)).wait() {
        Err(error) if error.code == libraft::Code::QuotaExceeded && error.retriable() => {
            Ok(store.txn(operation).wait()?)
        }
        Err(error) if error.outcome == libraft::Outcome::Unknown => {
            let message = format!("{error}. The write may still take effect");
            Err(libraft::Error::unknown(error.code, message).into())
        }
        written => Ok(written?),
    }
}

fn watch(group: &GroupTarget, keys: &Keys, after: Option<u64>) -> CliResult<()> {
    let store = attach(group)?;
    let events = match after {
        Some(revision) => store.watch_after(keys.range(), revision),
        None => store.watch(keys.range()).wait()?,
    };
    eprintln!("raftctl: watching after revision {}", events.revision());
    let mut reported = None;
    for event in events {
        match event {
            Ok(event) => {
                reported = None;
                println!("{}", event_line(&event, group.target.json));
            }
            Err(error) if error.retriable() => {
                if reported.replace(error.code) != Some(error.code) {
                    eprintln!(
                        "raftctl: {}. The watch continues without a gap",
                        shown(&error.message)
                    );
                }
                std::thread::sleep(OUTAGE_PAUSE);
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn event_line(Event { kind, item, previous, .. }: &Event, is_json: bool) -> String {
    let kind = if *kind == EventKind::Put { "put" } else { "delete" };
    if is_json {
        let item = item_json(item);
        let previous = previous.as_ref().map(item_json);
        return json!({ "kind": kind, "item": item, "previous": previous }).to_string();
    }
    format!("{}\t{kind}\t{}\t{}", item.mod_revision, escaped(&item.key), escaped(&item.value))
}

fn status(group: &GroupTarget, limits: &NewLimits) -> CliResult<()> {
    let store = attach(group)?;
    if limits.changes() != Default::default() {
        store.set_limits(limits.changes()).wait()?;
    }
    let status = store.status().wait()?;
    if group.target.json {
        let mut object = serde_json::to_value(status)?;
        object["limits"]["operations_max"] = status.limits.operations_max.into();
        println!("{object}");
        return Ok(());
    }
    let StoreStatus { revision, compacted_revision, keys, leases, watchers, limits, .. } = status;
    let used = size(status.used_bytes);
    let history = size(status.history_bytes);
    println!("revision {revision}, compacted up to {compacted_revision}");
    println!("{keys} keys, {leases} leases, {watchers} watchers on this node");
    println!("size: {used} of {}, including {history} of history", size(limits.quota_bytes));
    let count = status.idempotency_keys;
    let used = size(status.idempotency_bytes);
    println!("idempotency keys: {count}, in {used} of {}", size(limits.idempotency_bytes_max));
    println!(
        "history_ms {}, idempotency_window_ms {}, lock_ttl_ms_max {}, operations_max {}",
        limits.history_ms,
        limits.idempotency_window_ms,
        limits.lock_ttl_ms_max,
        limits.operations_max
    );
    Ok(())
}

fn item_json(item: &Item) -> Value {
    let mut object = bytes_json(&[("key", &item.key), ("value", &item.value)]);
    object["create_revision"] = item.create_revision.into();
    object["mod_revision"] = item.mod_revision.into();
    object["version"] = item.version.into();
    object["lease"] = item.lease.into();
    object
}
