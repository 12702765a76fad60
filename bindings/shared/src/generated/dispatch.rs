//! Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

use libraft::Canceller;

use crate::calls::*;
use crate::language::{Arguments, Submission, unknown_call};
use crate::{Argument, Class, FromArgument, Refusal, Value};

pub fn call(name: &str, mut given: Arguments) -> Result<Value, Refusal> {
    match name {
        "version" => Ok(Value::Text(version())),
        "generate_cluster_key" => Ok(Value::Text(generate_cluster_key()?)),
        "generate_client_key" => {
            let cluster_key = given.next("cluster_key")?;
            let cluster = given.next("cluster")?;
            let name = given.next("name")?;
            let role = given.next("role")?;
            let valid_for = given.next("valid_for")?;
            Ok(Value::Text(generate_client_key(cluster_key, cluster, name, role, valid_for)?))
        }
        "Runtime.create" => Ok(Value::from(Runtime::create())),
        "Node.start_store" => {
            let this: Node = given.next("this")?;
            let options = given.next("options")?;
            Ok(Value::from(this.start_store(options)?))
        }
        "Node.start_store_catalog" => {
            let this: Node = given.next("this")?;
            let options = given.next("options")?;
            Ok(Value::from(this.start_store_catalog(options)?))
        }
        "Node.group" => {
            let this: Node = given.next("this")?;
            let group_id = given.next("group_id")?;
            Ok(this.group(group_id)?.map_or(Value::Nothing, Value::from))
        }
        "Node.groups" => {
            let this: Node = given.next("this")?;
            Ok(Value::List(this.groups()?.into_iter().map(Value::from).collect()))
        }
        "Node.client" => {
            let this: Node = given.next("this")?;
            Ok(Value::from(this.client()?))
        }
        "Node.undrain" => {
            let this: Node = given.next("this")?;
            this.undrain()?;
            Ok(Value::Nothing)
        }
        "Node.limit_snapshots" => {
            let this: Node = given.next("this")?;
            let send_bytes_per_second = given.next("send_bytes_per_second")?;
            let receive_bytes_per_second = given.next("receive_bytes_per_second")?;
            this.limit_snapshots(send_bytes_per_second, receive_bytes_per_second)?;
            Ok(Value::Nothing)
        }
        "Node.set_credentials" => {
            let this: Node = given.next("this")?;
            let credentials = given.next("credentials")?;
            this.set_credentials(credentials)?;
            Ok(Value::Nothing)
        }
        "Node.metrics" => {
            let this: Node = given.next("this")?;
            Ok(Value::Text(this.metrics()?))
        }
        "Node.ready" => {
            let this: Node = given.next("this")?;
            Ok(Value::Flag(this.ready()?))
        }
        "Node.health" => {
            let this: Node = given.next("this")?;
            Ok(Value::from(this.health()?))
        }
        "Node.status" => {
            let this: Node = given.next("this")?;
            Ok(Value::from(this.status()?))
        }
        "Group.group_id" => {
            let this: Group = given.next("this")?;
            Ok(Value::Id(this.group_id().into()))
        }
        "Group.watch" => {
            let this: Group = given.next("this")?;
            let data = given.next("data")?;
            Ok(Value::from(this.watch(data)))
        }
        "Group.wake_at" => {
            let this: Group = given.next("this")?;
            let time_ms = given.next("time_ms")?;
            this.wake_at(time_ms)?;
            Ok(Value::Nothing)
        }
        "Group.status" => {
            let this: Group = given.next("this")?;
            Ok(Value::from(this.status()?))
        }
        "Group.members" => {
            let this: Group = given.next("this")?;
            Ok(Value::List(this.members()?.into_iter().map(Value::from).collect()))
        }
        "Group.events" => {
            let this: Group = given.next("this")?;
            Ok(Value::from(this.events()?))
        }
        "Group.equals" => {
            let this: Group = given.next("this")?;
            let other = given.next("other")?;
            Ok(Value::Flag(this.equals(other)))
        }
        "Events.take" => {
            let this: Events = given.next("this")?;
            Ok(this.take()?.map_or(Value::Nothing, Value::from))
        }
        "Events.has_ended" => {
            let this: Events = given.next("this")?;
            Ok(Value::Flag(this.has_ended()))
        }
        "Events.close" => {
            let this: Events = given.next("this")?;
            this.close();
            Ok(Value::Nothing)
        }
        "Change.add_learner" => {
            let node_id = given.next("node_id")?;
            let address = given.next("address")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::add_learner(node_id, address, options)))
        }
        "Change.add_voter" => {
            let node_id = given.next("node_id")?;
            let address = given.next("address")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::add_voter(node_id, address, options)))
        }
        "Change.promote" => {
            let node_id = given.next("node_id")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::promote(node_id, options)))
        }
        "Change.demote" => {
            let node_id = given.next("node_id")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::demote(node_id, options)))
        }
        "Change.remove" => {
            let node_id = given.next("node_id")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::remove(node_id, options)))
        }
        "Change.set_address" => {
            let node_id = given.next("node_id")?;
            let address = given.next("address")?;
            let options = given.next("options")?;
            Ok(Value::from(Change::set_address(node_id, address, options)))
        }
        "Client.watch" => {
            let this: Client = given.next("this")?;
            let group_id = given.next("group_id")?;
            let data = given.next("data")?;
            Ok(Value::from(this.watch(group_id, data)))
        }
        "QueryWatch.take" => {
            let this: QueryWatch = given.next("this")?;
            Ok(this.take()?.map_or(Value::Nothing, Value::from))
        }
        "QueryWatch.has_ended" => {
            let this: QueryWatch = given.next("this")?;
            Ok(Value::Flag(this.has_ended()))
        }
        "QueryWatch.close" => {
            let this: QueryWatch = given.next("this")?;
            this.close();
            Ok(Value::Nothing)
        }
        "Storage.open_directory" => {
            let directory = given.next("directory")?;
            Ok(Value::from(Storage::open_directory(directory)?))
        }
        "Store.group" => {
            let this: Store = given.next("this")?;
            Ok(Value::from(this.group()?))
        }
        "Watch.revision" => {
            let this: Watch = given.next("this")?;
            Ok(Value::Id(this.revision().into()))
        }
        "Watch.take" => {
            let this: Watch = given.next("this")?;
            Ok(this.take()?.map_or(Value::Nothing, Value::from))
        }
        "Watch.has_ended" => {
            let this: Watch = given.next("this")?;
            Ok(Value::Flag(this.has_ended()))
        }
        "Watch.close" => {
            let this: Watch = given.next("this")?;
            this.close();
            Ok(Value::Nothing)
        }
        "Compare.exists" => {
            let key = given.next("key")?;
            Ok(Value::from(Compare::exists(key)))
        }
        "Compare.absent" => {
            let key = given.next("key")?;
            Ok(Value::from(Compare::absent(key)))
        }
        "Compare.value" => {
            let key = given.next("key")?;
            let relation = given.next("relation")?;
            let value = given.next("value")?;
            Ok(Value::from(Compare::value(key, relation, value)))
        }
        "Compare.version" => {
            let key = given.next("key")?;
            let relation = given.next("relation")?;
            let version = given.next("version")?;
            Ok(Value::from(Compare::version(key, relation, version)))
        }
        "Compare.create_revision" => {
            let key = given.next("key")?;
            let relation = given.next("relation")?;
            let revision = given.next("revision")?;
            Ok(Value::from(Compare::create_revision(key, relation, revision)))
        }
        "Compare.mod_revision" => {
            let key = given.next("key")?;
            let relation = given.next("relation")?;
            let revision = given.next("revision")?;
            Ok(Value::from(Compare::mod_revision(key, relation, revision)))
        }
        "Compare.lease" => {
            let key = given.next("key")?;
            let relation = given.next("relation")?;
            let lease = given.next("lease")?;
            Ok(Value::from(Compare::lease(key, relation, lease)))
        }
        "Operation.get" => {
            let range = given.next("range")?;
            let options = given.next("options")?;
            Ok(Value::from(Operation::get(range, options)))
        }
        "Operation.put" => {
            let key = given.next("key")?;
            let value = given.next("value")?;
            let lease = given.next("lease")?;
            Ok(Value::from(Operation::put(key, value, lease)))
        }
        "Operation.put_with_ttl" => {
            let key = given.next("key")?;
            let value = given.next("value")?;
            let ttl = given.next("ttl")?;
            Ok(Value::from(Operation::put_with_ttl(key, value, ttl)))
        }
        "Operation.delete" => {
            let range = given.next("range")?;
            Ok(Value::from(Operation::delete(range)))
        }
        "Operation.increment" => {
            let key = given.next("key")?;
            let amount = given.next("amount")?;
            Ok(Value::from(Operation::increment(key, amount)))
        }
        "Lease.id" => {
            let this: Lease = given.next("this")?;
            Ok(Value::Id(this.id().into()))
        }
        "Lease.ttl" => {
            let this: Lease = given.next("this")?;
            Ok(Value::Duration(this.ttl()))
        }
        "Lease.valid_for" => {
            let this: Lease = given.next("this")?;
            Ok(Value::Duration(this.valid_for()))
        }
        "Lease.keep" => {
            let this: Lease = given.next("this")?;
            this.keep()?;
            Ok(Value::Nothing)
        }
        "Lock.token" => {
            let this: Lock = given.next("this")?;
            Ok(Value::Id(this.token().into()))
        }
        "Lock.key" => {
            let this: Lock = given.next("this")?;
            Ok(Value::Bytes(this.key()))
        }
        "Lock.lease_id" => {
            let this: Lock = given.next("this")?;
            Ok(Value::Id(this.lease_id().into()))
        }
        "Lock.guard" => {
            let this: Lock = given.next("this")?;
            Ok(Value::from(this.guard()))
        }
        "Lock.valid_for" => {
            let this: Lock = given.next("this")?;
            Ok(Value::Duration(this.valid_for()))
        }
        "Lock.keep" => {
            let this: Lock = given.next("this")?;
            this.keep()?;
            Ok(Value::Nothing)
        }
        "Catalog.group" => {
            let this: Catalog = given.next("this")?;
            Ok(Value::from(this.group()))
        }
        "Cluster.create" => {
            let runtime = given.next("runtime")?;
            let size = given.next("size")?;
            let directory = given.next("directory")?;
            let options = given.next("options")?;
            Ok(Value::from(Cluster::create(runtime, size, directory, options)?))
        }
        "Cluster.addresses" => {
            let this: Cluster = given.next("this")?;
            Ok(Value::List(this.addresses().into_iter().map(Value::Text).collect()))
        }
        "Cluster.directory" => {
            let this: Cluster = given.next("this")?;
            let node_id = given.next("node_id")?;
            Ok(Value::Text(this.directory(node_id)?))
        }
        "Cluster.node" => {
            let this: Cluster = given.next("this")?;
            let node_id = given.next("node_id")?;
            Ok(Value::from(this.node(node_id)?))
        }
        "Cluster.remove" => {
            let this: Cluster = given.next("this")?;
            let node_id = given.next("node_id")?;
            this.remove(node_id)?;
            Ok(Value::Nothing)
        }
        "Cluster.empty" => {
            let this: Cluster = given.next("this")?;
            let node_id = given.next("node_id")?;
            this.empty(node_id)?;
            Ok(Value::Nothing)
        }
        "Cluster.close" => {
            let this: Cluster = given.next("this")?;
            this.close();
            Ok(Value::Nothing)
        }
        _ => Err(unknown_call(name)),
    }
}

pub fn submit(name: &str, mut given: Arguments, call: Submission) -> Result<Canceller, Refusal> {
    match name {
        "find_backup" => {
            let archive = given.next("archive")?;
            let group_id = given.next("group_id")?;
            let options = given.next("options")?;
            call.start(find_backup(archive, group_id, options), |it| {
                it.map_or(Value::Nothing, Value::from)
            })
        }
        "list_backups" => {
            let archive = given.next("archive")?;
            call.start(list_backups(archive), Value::from)
        }
        "remove_backups" => {
            let archive = given.next("archive")?;
            let folder = given.next("folder")?;
            call.start(remove_backups(archive, folder), |()| Value::Nothing)
        }
        "Runtime.open_node" => {
            let this: Runtime = given.next("this")?;
            let options = given.next("options")?;
            call.start(this.open_node(options), Value::from)
        }
        "Runtime.open_store" => {
            let this: Runtime = given.next("this")?;
            let options = given.next("options")?;
            call.start(this.open_store(options), Value::from)
        }
        "Runtime.attach_store" => {
            let this: Runtime = given.next("this")?;
            let directory = given.next("directory")?;
            let group_id = given.next("group_id")?;
            call.start(this.attach_store(directory, group_id), Value::from)
        }
        "Runtime.connect_store" => {
            let this: Runtime = given.next("this")?;
            let addresses = given.next("addresses")?;
            let client_key = given.next("client_key")?;
            let group_id = given.next("group_id")?;
            call.start(this.connect_store(addresses, client_key, group_id), Value::from)
        }
        "Runtime.connect_client" => {
            let this: Runtime = given.next("this")?;
            let addresses = given.next("addresses")?;
            let client_key = given.next("client_key")?;
            call.start(this.connect_client(addresses, client_key), Value::from)
        }
        "Runtime.attach_client" => {
            let this: Runtime = given.next("this")?;
            let directory = given.next("directory")?;
            call.start(this.attach_client(directory), Value::from)
        }
        "Node.drain" => {
            let this: Node = given.next("this")?;
            call.start(this.drain(), |()| Value::Nothing)
        }
        "Node.forget_group" => {
            let this: Node = given.next("this")?;
            let group_id = given.next("group_id")?;
            call.start(this.forget_group(group_id), |()| Value::Nothing)
        }
        "Node.close" => {
            let this: Node = given.next("this")?;
            call.start(this.close(), |()| Value::Nothing)
        }
        "Group.wait_ready" => {
            let this: Group = given.next("this")?;
            call.start(this.wait_ready(), |()| Value::Nothing)
        }
        "Group.read_index" => {
            let this: Group = given.next("this")?;
            call.start(this.read_index(), |it| Value::Id(it.into()))
        }
        "Group.query" => {
            let this: Group = given.next("this")?;
            let data = given.next("data")?;
            let options = given.next("options")?;
            call.start(this.query(data, options), Value::from)
        }
        "Group.wait_for_room" => {
            let this: Group = given.next("this")?;
            call.start(this.wait_for_room(), |()| Value::Nothing)
        }
        "Group.change_membership" => {
            let this: Group = given.next("this")?;
            let changes = given.next("changes")?;
            call.start(this.change_membership(changes), |it| Value::Id(it.into()))
        }
        "Group.transfer_leadership" => {
            let this: Group = given.next("this")?;
            let to = given.next("to")?;
            call.start(this.transfer_leadership(to), |()| Value::Nothing)
        }
        "Group.take_snapshot" => {
            let this: Group = given.next("this")?;
            call.start(this.take_snapshot(), |it| Value::Id(it.into()))
        }
        "Group.backup" => {
            let this: Group = given.next("this")?;
            let archive = given.next("archive")?;
            call.start(this.backup(archive), Value::from)
        }
        "Group.stop" => {
            let this: Group = given.next("this")?;
            call.start(this.stop(), |()| Value::Nothing)
        }
        "Events.ready" => {
            let this: Events = given.next("this")?;
            call.start(this.ready(), |()| Value::Nothing)
        }
        "Client.propose" => {
            let this: Client = given.next("this")?;
            let group_id = given.next("group_id")?;
            let data = given.next("data")?;
            let options = given.next("options")?;
            call.start(this.propose(group_id, data, options), Value::from)
        }
        "Client.propose_in" => {
            let this: Client = given.next("this")?;
            let group_id = given.next("group_id")?;
            let formation = given.next("formation")?;
            let data = given.next("data")?;
            call.start(this.propose_in(group_id, formation, data), Value::from)
        }
        "Client.query" => {
            let this: Client = given.next("this")?;
            let group_id = given.next("group_id")?;
            let data = given.next("data")?;
            let options = given.next("options")?;
            call.start(this.query(group_id, data, options), Value::from)
        }
        "Client.change_membership" => {
            let this: Client = given.next("this")?;
            let group_id = given.next("group_id")?;
            let changes = given.next("changes")?;
            call.start(this.change_membership(group_id, changes), |()| Value::Nothing)
        }
        "Client.close" => {
            let this: Client = given.next("this")?;
            call.start(this.close(), |()| Value::Nothing)
        }
        "QueryWatch.ready" => {
            let this: QueryWatch = given.next("this")?;
            call.start(this.ready(), |()| Value::Nothing)
        }
        "Storage.put" => {
            let this: Storage = given.next("this")?;
            let name = given.next("name")?;
            let content = given.next("content")?;
            call.start(this.put(name, content), |()| Value::Nothing)
        }
        "Storage.get" => {
            let this: Storage = given.next("this")?;
            let name = given.next("name")?;
            call.start(this.get(name), |it| it.map_or(Value::Nothing, Value::Bytes))
        }
        "Storage.remove" => {
            let this: Storage = given.next("this")?;
            let name = given.next("name")?;
            call.start(this.remove(name), |()| Value::Nothing)
        }
        "Storage.list" => {
            let this: Storage = given.next("this")?;
            let prefix = given.next("prefix")?;
            call.start(this.list(prefix), |it| {
                Value::List(it.into_iter().map(Value::Text).collect())
            })
        }
        "Storage.sync" => {
            let this: Storage = given.next("this")?;
            call.start(this.sync(), |()| Value::Nothing)
        }
        "Store.wait_ready" => {
            let this: Store = given.next("this")?;
            call.start(this.wait_ready(), |()| Value::Nothing)
        }
        "Store.get" => {
            let this: Store = given.next("this")?;
            let key = given.next("key")?;
            call.start(this.get(key), |it| it.map_or(Value::Nothing, Value::from))
        }
        "Store.range" => {
            let this: Store = given.next("this")?;
            let range = given.next("range")?;
            let options = given.next("options")?;
            call.start(this.range(range, options), Value::from)
        }
        "Store.put" => {
            let this: Store = given.next("this")?;
            let key = given.next("key")?;
            let value = given.next("value")?;
            let options = given.next("options")?;
            call.start(this.put(key, value, options), |it| Value::Id(it.into()))
        }
        "Store.delete" => {
            let this: Store = given.next("this")?;
            let key = given.next("key")?;
            let options = given.next("options")?;
            call.start(this.delete(key, options), Value::Flag)
        }
        "Store.delete_range" => {
            let this: Store = given.next("this")?;
            let range = given.next("range")?;
            let options = given.next("options")?;
            call.start(this.delete_range(range, options), |it| Value::Number(it.into()))
        }
        "Store.compare_and_set" => {
            let this: Store = given.next("this")?;
            let key = given.next("key")?;
            let expected = given.next("expected")?;
            let value = given.next("value")?;
            let options = given.next("options")?;
            call.start(this.compare_and_set(key, expected, value, options), Value::Flag)
        }
        "Store.increment" => {
            let this: Store = given.next("this")?;
            let key = given.next("key")?;
            let amount = given.next("amount")?;
            let options = given.next("options")?;
            call.start(this.increment(key, amount, options), |it| Value::Id(it.into()))
        }
        "Store.txn" => {
            let this: Store = given.next("this")?;
            let txn = given.next("txn")?;
            call.start(this.txn(txn), Value::from)
        }
        "Store.revision" => {
            let this: Store = given.next("this")?;
            call.start(this.revision(), |it| Value::Id(it.into()))
        }
        "Store.watch" => {
            let this: Store = given.next("this")?;
            let range = given.next("range")?;
            let options = given.next("options")?;
            call.start(this.watch(range, options), Value::from)
        }
        "Store.changes" => {
            let this: Store = given.next("this")?;
            let range = given.next("range")?;
            let after = given.next("after")?;
            let wait = given.next("wait")?;
            call.start(this.changes(range, after, wait), Value::from)
        }
        "Store.compact" => {
            let this: Store = given.next("this")?;
            let revision = given.next("revision")?;
            call.start(this.compact(revision), |()| Value::Nothing)
        }
        "Store.lease" => {
            let this: Store = given.next("this")?;
            let ttl = given.next("ttl")?;
            let options = given.next("options")?;
            call.start(this.lease(ttl, options), Value::from)
        }
        "Store.renew_lease" => {
            let this: Store = given.next("this")?;
            let lease = given.next("lease")?;
            call.start(this.renew_lease(lease), Value::Duration)
        }
        "Store.revoke_lease" => {
            let this: Store = given.next("this")?;
            let lease = given.next("lease")?;
            call.start(this.revoke_lease(lease), |it| Value::Id(it.into()))
        }
        "Store.lease_info" => {
            let this: Store = given.next("this")?;
            let lease = given.next("lease")?;
            call.start(this.lease_info(lease), |it| it.map_or(Value::Nothing, Value::from))
        }
        "Store.leases" => {
            let this: Store = given.next("this")?;
            call.start(this.leases(), |it| {
                Value::List(it.into_iter().map(|it| Value::Id(it.into())).collect())
            })
        }
        "Store.lock" => {
            let this: Store = given.next("this")?;
            let name = given.next("name")?;
            let options = given.next("options")?;
            call.start(this.lock(name, options), Value::from)
        }
        "Store.try_lock" => {
            let this: Store = given.next("this")?;
            let name = given.next("name")?;
            let options = given.next("options")?;
            call.start(this.try_lock(name, options), |it| it.map_or(Value::Nothing, Value::from))
        }
        "Store.holder" => {
            let this: Store = given.next("this")?;
            let name = given.next("name")?;
            call.start(this.holder(name), |it| it.map_or(Value::Nothing, Value::from))
        }
        "Store.status" => {
            let this: Store = given.next("this")?;
            call.start(this.status(), Value::from)
        }
        "Store.set_limits" => {
            let this: Store = given.next("this")?;
            let changes = given.next("changes")?;
            call.start(this.set_limits(changes), |()| Value::Nothing)
        }
        "Store.ready" => {
            let this: Store = given.next("this")?;
            call.start(this.ready(), Value::Flag)
        }
        "Store.health" => {
            let this: Store = given.next("this")?;
            call.start(this.health(), Value::from)
        }
        "Store.metrics" => {
            let this: Store = given.next("this")?;
            call.start(this.metrics(), Value::Text)
        }
        "Store.close" => {
            let this: Store = given.next("this")?;
            call.start(this.close(), |()| Value::Nothing)
        }
        "Watch.ready" => {
            let this: Watch = given.next("this")?;
            call.start(this.ready(), |()| Value::Nothing)
        }
        "Lease.renew" => {
            let this: Lease = given.next("this")?;
            call.start(this.renew(), |()| Value::Nothing)
        }
        "Lease.revoke" => {
            let this: Lease = given.next("this")?;
            call.start(this.revoke(), |()| Value::Nothing)
        }
        "Lease.lost" => {
            let this: Lease = given.next("this")?;
            call.start(this.lost(), |()| Value::Nothing)
        }
        "Lock.unlock" => {
            let this: Lock = given.next("this")?;
            call.start(this.unlock(), Value::Flag)
        }
        "Lock.lost" => {
            let this: Lock = given.next("this")?;
            call.start(this.lost(), |()| Value::Nothing)
        }
        "Catalog.wait_ready" => {
            let this: Catalog = given.next("this")?;
            call.start(this.wait_ready(), |()| Value::Nothing)
        }
        "Catalog.create_group" => {
            let this: Catalog = given.next("this")?;
            let spec = given.next("spec")?;
            call.start(this.create_group(spec), Value::from)
        }
        "Catalog.move_replica" => {
            let this: Catalog = given.next("this")?;
            let group_id = given.next("group_id")?;
            let from_node = given.next("from_node")?;
            let to_node = given.next("to_node")?;
            call.start(this.move_replica(group_id, from_node, to_node), Value::from)
        }
        "Catalog.set_members" => {
            let this: Catalog = given.next("this")?;
            let group_id = given.next("group_id")?;
            let members = given.next("members")?;
            call.start(this.set_members(group_id, members), Value::from)
        }
        "Catalog.delete_group" => {
            let this: Catalog = given.next("this")?;
            let group_id = given.next("group_id")?;
            call.start(this.delete_group(group_id), |()| Value::Nothing)
        }
        "Catalog.list_groups" => {
            let this: Catalog = given.next("this")?;
            call.start(this.list_groups(), |it| {
                Value::List(it.into_iter().map(Value::from).collect())
            })
        }
        "Cluster.open" => {
            let this: Cluster = given.next("this")?;
            let node_id = given.next("node_id")?;
            call.start(this.open(node_id), Value::from)
        }
        "Cluster.wait_ready" => {
            let this: Cluster = given.next("this")?;
            call.start(this.wait_ready(), |()| Value::Nothing)
        }
        "Cluster.leader" => {
            let this: Cluster = given.next("this")?;
            let group_id = given.next("group_id")?;
            call.start(this.leader(group_id), |it| Value::Id(it.into()))
        }
        _ => Err(unknown_call(name)),
    }
}

impl Class for Runtime {
    const NAME: &str = "Runtime";
}

impl Class for Node {
    const NAME: &str = "Node";
}

impl Class for Group {
    const NAME: &str = "Group";
}

impl Class for Events {
    const NAME: &str = "Events";
}

impl From<Change> for Value {
    fn from(value: Change) -> Value {
        encode("Change", &value.0)
    }
}

impl FromArgument for Change {
    fn from_argument(argument: Argument) -> Result<Change, Refusal> {
        decode("Change", argument).map(Change)
    }
}

impl Class for Client {
    const NAME: &str = "Client";
}

impl Class for QueryWatch {
    const NAME: &str = "QueryWatch";
}

impl Class for Store {
    const NAME: &str = "Store";
}

impl Class for Watch {
    const NAME: &str = "Watch";
}

impl From<Compare> for Value {
    fn from(value: Compare) -> Value {
        encode("Compare", &value.0)
    }
}

impl FromArgument for Compare {
    fn from_argument(argument: Argument) -> Result<Compare, Refusal> {
        decode("Compare", argument).map(Compare)
    }
}

impl From<Operation> for Value {
    fn from(value: Operation) -> Value {
        encode("Operation", &value.0)
    }
}

impl FromArgument for Operation {
    fn from_argument(argument: Argument) -> Result<Operation, Refusal> {
        decode("Operation", argument).map(Operation)
    }
}

impl Class for Lease {
    const NAME: &str = "Lease";
}

impl Class for Lock {
    const NAME: &str = "Lock";
}

impl Class for Catalog {
    const NAME: &str = "Catalog";
}

impl Class for Cluster {
    const NAME: &str = "Cluster";
}
