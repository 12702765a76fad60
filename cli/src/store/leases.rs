//! `raftctl leases` and `raftctl revoke-lease`.

use libraft::store::{LeaseId, LeaseInfo};
use serde_json::{Value, json};

use crate::ask::attach;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::{bytes_json, escaped, print_table};

/// How many leases are read at a time.
const READS_MAX: usize = 256;

pub fn list(group: &GroupTarget) -> CliResult<()> {
    let store = attach(group)?;
    let mut leases = Vec::new();
    for ids in store.leases().wait()?.chunks(READS_MAX) {
        let reads = ids.iter().map(|id| store.lease_info(*id).submit());
        for read in reads.collect::<Result<Vec<_>, _>>()? {
            // It may have ended since it was listed.
            leases.extend(read.wait()?);
        }
    }
    if group.target.json {
        println!("{}", json!({ "leases": Vec::from_iter(leases.iter().map(lease_json)) }));
    } else {
        let header = ["LEASE", "TTL", "REMAINING", "KEYS", "FIRST KEY"].map(String::from).to_vec();
        print_table(&Vec::from_iter([header].into_iter().chain(leases.iter().map(row))));
    }
    Ok(())
}

pub fn revoke(group: &GroupTarget, id: LeaseId) -> CliResult<()> {
    let revision = attach(group)?.revoke_lease(id).wait()?;
    if group.target.json {
        println!("{}", json!({ "revision": revision }));
    } else {
        println!("lease {id} is revoked; the revision is {revision}");
    }
    Ok(())
}

fn row(LeaseInfo { id, ttl, remaining, keys, .. }: &LeaseInfo) -> Vec<String> {
    let [ttl, remaining] = [ttl, remaining].map(|it| format!("{:.1} s", it.as_secs_f64()));
    let first = keys.first().map(|key| escaped(key)).unwrap_or_default();
    vec![id.to_string(), ttl, remaining, keys.len().to_string(), first]
}

fn lease_json(LeaseInfo { id, ttl, remaining, keys, .. }: &LeaseInfo) -> Value {
    let [ttl_ms, remaining_ms] = [ttl, remaining].map(|it| it.as_millis() as u64);
    let keys = Vec::from_iter(keys.iter().map(|key| bytes_json(&[("key", key)])));
    json!({ "id": id, "ttl_ms": ttl_ms, "remaining_ms": remaining_ms, "keys": keys })
}
