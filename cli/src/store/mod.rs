//! The commands for the keys, leases, locks and limits of a store.

mod arguments;
mod leases;
mod lock;
mod transfer;

use std::ffi::OsString;
use std::io::{BufWriter, IsTerminal, Read, Write};
use std::process::ExitCode;
use std::time::Duration;

use libraft::store::{Event, EventKind, Item, Operation, OperationResult, Query, Txn, TxnResult};
use libraft::store::{KeyRange, Page, StoreStatus, VALUE_BYTES_MAX};
use libraft::{Code, Store};
use serde_json::{Value, json};

pub use self::arguments::StoreSubcommand;

use self::arguments::{Keys, NewLimits};
use crate::ask::attach;
use crate::progress::Progress;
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
        StoreSubcommand::Export { group, prefix, revision } => {
            let range = KeyRange::prefix(prefix.as_encoded_bytes());
            transfer::export(&group, Query::new(range).with_revision(revision))
        }
        StoreSubcommand::Import { group, file } => transfer::import(&group, file.as_deref()),
        StoreSubcommand::Defrag { group, drop_history } => defragment(&group, drop_history),
        StoreSubcommand::Leases(group) => leases::list(&group),
        StoreSubcommand::RevokeLease { group, id } => leases::revoke(&group, id),
        StoreSubcommand::Store { group, limits } => status(&group, &limits),
    }?;
    Ok(ExitCode::SUCCESS)
}

fn get(group: &GroupTarget, keys: &Keys, query: Query) -> CliResult<ExitCode> {
    let Query { keys_only, count: is_counted, .. } = query;
    let is_json = group.target.json;
    let is_terminal = std::io::stdout().is_terminal();
    let mut out = BufWriter::new(std::io::stdout().lock());
    let mut printed = 0;
    let print = |item: &Item| {
        if is_json {
            write!(out, "{}{}", if printed == 0 { r#"{"items":["# } else { "," }, item_json(item))?;
        } else if keys.prefix && keys_only {
            writeln!(out, "{}", escaped(&item.key))?;
        } else if keys.prefix {
            writeln!(out, "{}\t{}", escaped(&item.key), escaped(&item.value))?;
        } else if is_terminal {
            // A program gets the exact bytes, and a terminal no control characters.
            writeln!(out, "{}", escaped(&item.value))?;
        } else {
            out.write_all(&item.value)?;
        }
        printed += 1;
        Ok(())
    };
    let Page { count, more, revision, .. } = each_item(&attach(group)?, query, print)?;
    if is_json {
        let start = if printed == 0 { r#"{"items":["# } else { "" };
        writeln!(out, r#"{start}],"count":{count},"more":{more},"revision":{revision}}}"#)?;
    }
    out.flush()?;
    if !is_json {
        if is_counted {
            eprintln!("raftctl: these are {printed} of {count} keys");
        } else if more {
            eprintln!("raftctl: there are more keys, which --count counts");
        } else if count == 0 && !keys.prefix {
            eprintln!("raftctl: there is no key '{}'", escaped(keys.key.as_encoded_bytes()));
        }
    }
    Ok(if count == 0 && !keys.prefix { NO_SUCH_KEY.into() } else { ExitCode::SUCCESS })
}

/// Reads a range of any size in parts, all at one revision. Returns its page, which has only the
/// items of the last part.
fn each_item(
    store: &Store,
    query: Query,
    mut print: impl FnMut(&Item) -> CliResult<()>,
) -> CliResult<Page> {
    // On a terminal, the items themselves show the progress.
    let progress = (!std::io::stdout().is_terminal()).then(|| Progress::counting("keys"));
    let mut part = store.first_part(query.clone()).wait()?;
    let Page { count: counted, revision, .. } = part;
    let mut query = query;
    let mut count = 0;
    loop {
        part.items.iter().try_for_each(&mut print)?;
        count += part.items.len() as u64;
        if let Some(progress) = &progress {
            progress.set_position(count);
        }
        let Some(rest) = query.after(&part) else { break };
        query = rest;
        part = store.first_part(query.clone()).wait().map_err(|mut error| {
            if error.code == Code::Compacted {
                error.message = "its revision was compacted meanwhile. Raise `raftctl store \
                                 --history-ms`, and repeat the command"
                    .to_string();
            }
            error.message = format!("the output is incomplete after {count} keys: {error}");
            error
        })?;
    }
    part.count = counted.max(count);
    part.revision = revision;
    Ok(part)
}

fn defragment(group: &GroupTarget, drops_history: bool) -> CliResult<()> {
    if !group.target.via.endpoints.is_empty() {
        return Err("defrag works on one member: run it on that host, with --directory".into());
    }
    let store = attach(group)?;
    // This fails for a store in memory, before anything has changed.
    let before = store.file_bytes().wait()?;
    if drops_history {
        drop_history(&store)?;
    }
    let progress = Progress::waiting("defragmenting");
    let after = store.defragment().timeout(Duration::MAX).wait()?;
    drop(progress);
    let history = store.status().wait()?.history_bytes;
    if group.target.json {
        println!("{}", json!({ "bytes_before": before, "bytes": after, "history_bytes": history }));
    } else {
        println!("the file took {} of the disk, and takes {}", size(before), size(after));
        if history > 0 && !drops_history {
            println!("{} are history, which --drop-history frees too", size(history));
        }
    }
    Ok(())
}

/// A compaction keeps the events of its own revision, with the values that they have replaced. So
/// this first makes a revision that replaces nothing of the user's.
fn drop_history(store: &Store) -> libraft::Result<()> {
    let key = format!("raftctl/defrag/{}", jiff::Timestamp::now().as_nanosecond());
    store.txn(Operation::put_with_ttl(&key, "", Duration::from_secs(60))).wait()?;
    let revision = store.txn(Operation::delete(&key)).wait()?.revision;
    match store.compact(revision).wait() {
        Err(error) if error.code == Code::Compacted => Ok(()),
        result => result,
    }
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
    let progress = Progress::counting("keys");
    let mut count = 0;
    let revision = loop {
        let part = first_part(&store, keys)?;
        let is_last = part.is_none();
        let deletion = Operation::Delete(part.unwrap_or_else(|| keys.range()));
        let TxnResult { results, revision, .. } = write(&store, deletion)?;
        let [OperationResult::Delete(keys)] = results[..] else { return Err("no result".into()) };
        count += keys;
        progress.set_position(count);
        if is_last {
            break revision;
        }
    };
    drop(progress);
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
fn write(store: &Store, txn: impl Into<Txn>) -> CliResult<TxnResult> {
    let txn = txn.into();
    let key = format!("raftctl/{}", libraft::generate_cluster_key()?);
    match store.txn(txn.clone().with_idempotency_key(key)).wait() {
        Err(error) if error.code == libraft::Code::QuotaExceeded && error.retriable() => {
            Ok(store.txn(txn).wait()?)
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
