//! `raftctl export` and `import`: the keys of a store as JSON Lines.

use std::collections::HashSet;
use std::collections::hash_map::{Entry, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::path::Path;
use std::time::Duration;

use encoding_rs_io::DecodeReaderBytesBuilder;
use libraft::Store;
use libraft::store::{
    Item, KEY_BYTES_MAX, Operation, Query, TTL_MAX, TTL_MIN, Txn, VALUE_BYTES_MAX,
};
use serde::Deserialize;
use serde_json::json;

use super::{each_item, write};
use crate::ask::attach;
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::bytes_json;

/// A transaction ends with the key that reaches this size.
const TXN_BYTES: usize = 1 << 20;

pub fn export(group: &GroupTarget, query: Query) -> CliResult<()> {
    let store = attach(group)?;
    let named_revision = query.revision;
    let mut out = BufWriter::new(std::io::stdout().lock());
    let mut leases = HashMap::new();
    let print = |item: &Item| {
        let mut line = bytes_json(&[("key", &item.key), ("value", &item.value)]);
        if item.lease != 0 {
            if let Entry::Vacant(unknown) = leases.entry(item.lease) {
                // The lease may have ended since that revision.
                let left = store.lease_info(item.lease).wait()?.map(|lease| lease.remaining);
                unknown.insert(left.unwrap_or_default().max(TTL_MIN).as_millis() as u64);
            }
            line["ttl_ms"] = leases[&item.lease].into();
        }
        Ok(writeln!(out, "{line}")?)
    };
    let page = each_item(&store, query, print)?;
    out.flush()?;
    let revision = if named_revision == 0 { page.revision } else { named_revision };
    eprintln!("raftctl: exported {} keys at revision {revision}", page.count);
    Ok(())
}

/// A mistyped `ttl_ms` must not make a key permanent.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    key: Option<String>,
    key_hex: Option<String>,
    value: Option<String>,
    value_hex: Option<String>,
    ttl_ms: Option<u64>,
}

/// Puts that go into one transaction.
#[derive(Default)]
struct Puts {
    operations: Vec<Operation>,
    keys: HashSet<Vec<u8>>,
    bytes: usize,
}

pub fn import(group: &GroupTarget, file: Option<&Path>) -> CliResult<()> {
    let source: Box<dyn Read> = match file {
        Some(path) if path != Path::new("-") => {
            let failed = |error| format!("cannot read {}: {error}", path.display());
            Box::new(File::open(path).map_err(failed)?)
        }
        _ => Box::new(std::io::stdin()),
    };
    let text = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source);
    let store = attach(group)?;
    let progress = Progress::counting("keys");
    let imported = put_lines(&store, BufReader::new(text), &progress);
    let count = progress.position();
    drop(progress);
    if let Err(error) = imported {
        let advice = format!("The first {count} keys are imported. Correct that, and repeat it");
        return Err(match error.downcast::<libraft::Error>() {
            Ok(error) => libraft::Error { message: format!("{error}. {advice}"), ..*error }.into(),
            Err(error) => format!("{error}. {advice}").into(),
        });
    }
    if group.target.json {
        println!("{}", json!({ "imported": count }));
    } else {
        println!("keys imported: {count}");
    }
    Ok(())
}

fn put_lines(store: &Store, text: impl BufRead, progress: &Progress) -> CliResult<()> {
    let operations_max = store.status().wait()?.limits.operations_max as usize;
    let flush = |Puts { operations, .. }| -> CliResult<()> {
        let count = operations.len() as u64;
        if count > 0 {
            write(store, Txn::new().then(operations))?;
        }
        progress.inc(count);
        Ok(())
    };
    let mut puts = Puts::default();
    for (number, line) in (1..).zip(text.lines()) {
        if line.as_ref().is_ok_and(|line| line.trim().is_empty()) {
            continue;
        }
        let parsed = line.map_err(Into::into).and_then(|line| parse(&line));
        let (key, value, ttl) = parsed.map_err(|error| format!("line {number}: {error}"))?;
        // A transaction cannot write a key twice.
        let is_full = puts.operations.len() == operations_max || puts.bytes >= TXN_BYTES;
        if is_full || puts.keys.contains(&key) {
            flush(std::mem::take(&mut puts))?;
        }
        puts.bytes += key.len() + value.len();
        puts.operations.push(match ttl {
            Some(ttl) => Operation::put_with_ttl(&key, value, ttl),
            None => Operation::put(&key, value),
        });
        puts.keys.insert(key);
    }
    flush(puts)
}

fn parse(line: &str) -> CliResult<(Vec<u8>, Vec<u8>, Option<Duration>)> {
    let line: Line = serde_json::from_str(line)
        .map_err(|error| error.to_string().replace("at line 1 column", "at column"))?;
    let bytes = |name: &str, text: Option<String>, hex: Option<String>| match (text, hex) {
        (Some(text), None) => Ok(text.into_bytes()),
        (None, Some(hex)) => hex::decode(hex).map_err(|error| format!("`{name}_hex`: {error}")),
        _ => Err(format!("it needs either `{name}` or `{name}_hex`")),
    };
    let key = bytes("key", line.key, line.key_hex)?;
    let value = bytes("value", line.value, line.value_hex)?;
    if !(1..=KEY_BYTES_MAX).contains(&key.len()) || value.len() > VALUE_BYTES_MAX {
        let limits = format!("1 to {KEY_BYTES_MAX} bytes, and a value at most {VALUE_BYTES_MAX}");
        return Err(format!("a key has {limits}").into());
    }
    let ttl = line.ttl_ms.map(Duration::from_millis);
    if ttl.is_some_and(|ttl| !(TTL_MIN..=TTL_MAX).contains(&ttl)) {
        return Err("`ttl_ms` must be from 100 to one year".into());
    }
    Ok((key, value, ttl))
}
