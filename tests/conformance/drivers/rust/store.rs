//! The commands for stores.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use libraft::store::{
    Compare, EventKind, Item, KeyRange, Lease, Lock, LockOptions, Operation, OperationResult,
    Query, Relation, Renewal, Target, Txn, TxnResult, Watch,
};
use libraft::{GroupOptions, InitialMember, Node, NodeOptions, Store};
use libraft_conformance::words::{Words, hex, unhex};

use crate::host::lock;
use crate::line::{Answer, Failure, Request, node_at, number};

#[derive(Default)]
pub struct Stores {
    stores: Mutex<HashMap<u64, Store>>,
    objects: Mutex<HashMap<String, Arc<Object>>>,
}

enum Object {
    Lease(Lease),
    Lock(Lock),
    Watch(Mutex<Watch>),
}

fn words<const N: usize>(fields: [(&str, &dyn Display); N]) -> Answer {
    let mut words = Words::default();
    for (name, value) in fields {
        words.push(name, value);
    }
    Ok(words)
}

impl Stores {
    /// Blocks. `node` is the one that `open` has opened, if there is one.
    pub fn serve(&self, request: &Request, node: Result<Node, String>) -> Answer {
        let store = match request.command.as_str() {
            "store_open" => Store::open(node_options(request)?, group_options(request)?)?,
            "store_start" => Store::start(&node?, group_options(request)?)?,
            "store_next" | "store_renew" | "store_revoke" | "store_unlock" | "store_valid"
            | "store_lost" => return use_object(request, &*self.object(request.text("name")?)?),
            _ => {
                let store = lock(&self.stores).get(&request.number("node")?).cloned();
                return self.call(request, &store.ok_or("there is no such store".to_string())?);
            }
        };
        lock(&self.stores).insert(request.number("node")?, store);
        words([])
    }

    fn call(&self, request: &Request, store: &Store) -> Answer {
        let key = || request.bytes("key");
        match request.command.as_str() {
            "store_ready" => store.wait_ready(milliseconds(request, "timeout_ms")?).wait()?,
            "store_close" => store.close().wait()?,
            "store_compact" => store.compact(request.number("revision")?).wait()?,
            "store_set_quota" => {
                let mut limits = libraft::store::LimitChanges::default();
                limits.quota_bytes = Some(request.number("quota_bytes")?);
                store.set_limits(limits).wait()?;
            }
            "store_get" => {
                return match request.limit(store.get(key()?)).wait()? {
                    Some(found) => words([("found", &1), ("item", &item(&found))]),
                    None => words([("found", &0)]),
                };
            }
            "store_range" => return read_range(request, store),
            "store_delete" => {
                return words([("deleted", &store.delete_range(range(request)?).wait()?)]);
            }
            "store_compare_and_set" => {
                let expected = request.get("expected").map(unhex).transpose()?;
                let set =
                    store.compare_and_set(key()?, expected.as_deref(), request.bytes("value")?);
                return words([("succeeded", &u8::from(set.wait()?))]);
            }
            "store_status" => {
                let status = store.status().wait()?;
                return words([
                    ("revision", &status.revision),
                    ("compacted_revision", &status.compacted_revision),
                    ("keys", &status.keys),
                    ("leases", &status.leases),
                    ("watchers", &status.watchers),
                    ("quota_bytes", &status.limits.quota_bytes),
                ]);
            }
            "store_holder" => {
                let Some(held) = store.holder(request.bytes("lock")?).wait()? else {
                    return words([("found", &0)]);
                };
                let token = held.create_revision;
                let value = hex(&held.value);
                return words([("found", &1), ("token", &token), ("value", &value)]);
            }
            "store_put" | "store_increment" | "store_txn" => return self.transact(request, store),
            _ => return self.create_object(request, store),
        }
        words([])
    }

    fn transact(&self, request: &Request, store: &Store) -> Answer {
        let execute = |mut txn: Txn| -> Result<TxnResult, Failure> {
            txn.idempotency_key =
                request.get("idempotency_key").map(unhex).transpose()?.map(Into::into);
            Ok(request.limit(store.txn(txn)).wait()?)
        };
        if request.command == "store_put" {
            let lease = request.get("lease").map_or(Ok(0), number)?;
            let put =
                Operation::put_with_lease(request.bytes("key")?, request.bytes("value")?, lease);
            return words([("revision", &execute(put.into())?.revision)]);
        }
        if request.command == "store_increment" {
            let increment =
                Operation::increment(request.bytes("key")?, signed(request.text("amount")?)?);
            let [OperationResult::Increment(value)] = execute(increment.into())?.results[..] else {
                return Err("an increment has one result".to_string().into());
            };
            return words([("value", &value)]);
        }
        let mut txn = Txn::new().when(list(request, "compares", compare)?);
        if let Some(name) = request.get("guard") {
            let Object::Lock(held) = &*self.object(name)? else { return Err(wrong_kind()) };
            txn.compares.push(held.guard());
        }
        let txn = txn.then(list(request, "then", operation)?);
        let done = execute(txn.otherwise(list(request, "otherwise", operation)?))?;
        let succeeded = u8::from(done.succeeded);
        let results = joined(done.results.iter().map(result));
        words([("succeeded", &succeeded), ("revision", &done.revision), ("results", &results)])
    }

    fn create_object(&self, request: &Request, store: &Store) -> Answer {
        let of_lock = |held: Lock| {
            let token = held.token();
            let lease = held.lease_id();
            (words([("acquired", &1), ("token", &token), ("lease", &lease)]), Object::Lock(held))
        };
        let (answer, object) = match request.command.as_str() {
            "store_watch" => {
                let watch = match request.get("after") {
                    Some(after) => store.watch_after(range(request)?, number(after)?),
                    None => store.watch(range(request)?).wait()?,
                };
                (words([]), Object::Watch(Mutex::new(watch)))
            }
            "store_lease" => {
                let is_automatic = request.text("auto_renew")? == "1";
                let renewal = if is_automatic { Renewal::Automatic } else { Renewal::Manual };
                let lease = store.lease(milliseconds(request, "ttl_ms")?, renewal).wait()?;
                (words([("id", &lease.id())]), Object::Lease(lease))
            }
            "store_lock" => {
                let locking = store.lock(request.bytes("lock")?, lock_options(request)?);
                of_lock(request.limit(locking).wait()?)
            }
            "store_try_lock" => {
                match store.try_lock(request.bytes("lock")?, lock_options(request)?).wait()? {
                    Some(held) => of_lock(held),
                    None => return words([("acquired", &0)]),
                }
            }
            command => return Err(format!("there is no command '{command}'").into()),
        };
        lock(&self.objects).insert(request.text("name")?.to_string(), Arc::new(object));
        answer
    }

    fn object(&self, name: &str) -> Result<Arc<Object>, String> {
        lock(&self.objects).get(name).cloned().ok_or_else(|| format!("nothing is named {name}"))
    }
}

fn use_object(request: &Request, object: &Object) -> Answer {
    let valid = |left: Duration| words([("valid", &u8::from(!left.is_zero()))]);
    match (request.command.as_str(), object) {
        ("store_renew", Object::Lease(lease)) => lease.renew().wait()?,
        ("store_revoke", Object::Lease(lease)) => lease.revoke().wait()?,
        ("store_lost", Object::Lease(lease)) => lease.lost().wait()?,
        ("store_lost", Object::Lock(held)) => held.lost().wait()?,
        ("store_valid", Object::Lease(lease)) => return valid(lease.valid_for()),
        ("store_valid", Object::Lock(held)) => return valid(held.valid_for()),
        ("store_unlock", Object::Lock(held)) => {
            return words([("was_valid", &u8::from(held.unlock().wait()?))]);
        }
        ("store_next", Object::Watch(watch)) => {
            let event = lock(watch).next().ok_or("the watch has ended".to_string())??;
            let kind = if event.kind == EventKind::Put { "put" } else { "delete" };
            let previous = joined(event.previous.iter().map(item));
            return words([("kind", &kind), ("item", &item(&event.item)), ("previous", &previous)]);
        }
        _ => return Err(wrong_kind()),
    }
    words([])
}

fn read_range(request: &Request, store: &Store) -> Answer {
    let is_set = |name| request.get(name) == Some("1");
    let query = Query::new(range(request)?).with_keys_only(is_set("keys_only"));
    let mut query = query.with_count(is_set("count")).with_local(is_set("local"));
    request.set("revision", &mut query.revision)?;
    request.set("limit", &mut query.limit)?;
    let page = store.range(query).wait()?;
    let more = u8::from(page.more);
    let items = joined(page.items.iter().map(item));
    words([
        ("count", &page.count),
        ("more", &more),
        ("revision", &page.revision),
        ("items", &items),
    ])
}

fn node_options(request: &Request) -> Result<NodeOptions, String> {
    let directory = request.hex_text("directory")?.unwrap_or_default();
    let mut options =
        NodeOptions::new(request.text("cluster")?, request.number("node")?, directory);
    request.set("tick_ms", &mut options.tick_ms)?;
    request.set("election_ticks", &mut options.election_ticks)?;
    request.set("heartbeat_ticks", &mut options.heartbeat_ticks)?;
    Ok(options)
}

fn group_options(request: &Request) -> Result<GroupOptions, String> {
    let mut options = GroupOptions::new(1);
    request.set("group", &mut options.group_id)?;
    request.set("proposal_timeout_ms", &mut options.proposal_timeout_ms)?;
    let member = |text: &str| node_at(text).map(|(id, address)| InitialMember::new(id, address));
    options.initial_members = list(request, "members", member)?;
    Ok(options)
}

fn lock_options(request: &Request) -> Result<LockOptions, String> {
    let mut options = LockOptions::default();
    options.ttl = milliseconds(request, "ttl_ms").unwrap_or(options.ttl);
    Ok(options.with_value(unhex(request.get("value").unwrap_or("-"))?))
}

fn range(request: &Request) -> Result<KeyRange, String> {
    let bytes = |name| request.get(name).map(unhex).transpose();
    Ok(match (bytes("key")?, bytes("prefix")?, bytes("end")?) {
        (Some(key), ..) => KeyRange::key(key),
        (_, Some(prefix), _) => KeyRange::prefix(prefix),
        (.., Some(end)) => KeyRange::between(request.bytes("start")?, end),
        _ => KeyRange::starting_at(request.bytes("start")?),
    })
}

fn compare(text: &str) -> Result<Compare, String> {
    let wrong = || format!("'{text}' is no comparison");
    let [key, field, relation, operand] = text.split(':').collect::<Vec<_>>()[..] else {
        return Err(wrong());
    };
    let relation = match relation {
        "equal" => Relation::Equal,
        "not_equal" => Relation::NotEqual,
        "less" => Relation::Less,
        "greater" => Relation::Greater,
        _ => return Err(wrong()),
    };
    let target = match field {
        "value" => Target::Value(unhex(operand)?.into()),
        "version" => Target::Version(number(operand)?),
        "create_revision" => Target::CreateRevision(number(operand)?),
        "mod_revision" => Target::ModRevision(number(operand)?),
        "lease" => Target::Lease(number(operand)?),
        _ => return Err(wrong()),
    };
    Ok(Compare::new(unhex(key)?, relation, target))
}

fn operation(text: &str) -> Result<Operation, String> {
    Ok(match text.split(':').collect::<Vec<_>>()[..] {
        ["get", key] => Operation::get(unhex(key)?),
        ["get_prefix", key] => Operation::Get(KeyRange::prefix(unhex(key)?).into()),
        ["put", key, value, lease] => {
            Operation::put_with_lease(unhex(key)?, unhex(value)?, number(lease)?)
        }
        ["delete", key] => Operation::delete(unhex(key)?),
        ["delete_prefix", key] => Operation::Delete(KeyRange::prefix(unhex(key)?)),
        ["increment", key, amount] => Operation::increment(unhex(key)?, signed(amount)?),
        _ => return Err(format!("'{text}' is no operation")),
    })
}

fn result(result: &OperationResult) -> String {
    match result {
        OperationResult::Get(page) => {
            let first = page.items.first().map(|first| first.value.clone());
            format!("get:{}:{}", page.count, hex(&first.unwrap_or_default()))
        }
        OperationResult::Delete(count) => format!("delete:{count}"),
        OperationResult::Increment(value) => format!("increment:{value}"),
        _ => "put".to_string(),
    }
}

fn item(item: &Item) -> String {
    let Item { key, value, create_revision, mod_revision, version, lease, .. } = item;
    format!("{}:{}:{create_revision}:{mod_revision}:{version}:{lease}", hex(key), hex(value))
}

/// A list that the request may omit.
fn list<T>(
    request: &Request,
    name: &str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    request.list(name).unwrap_or_default().into_iter().map(parse).collect()
}

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.reduce(|all, next| all + "," + &next).unwrap_or_else(|| "-".to_string())
}

fn milliseconds(request: &Request, name: &str) -> Result<Duration, String> {
    request.number(name).map(Duration::from_millis)
}

fn signed(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| format!("'{text}' is no number"))
}

fn wrong_kind() -> Failure {
    "the name is that of another kind of object".to_string().into()
}
