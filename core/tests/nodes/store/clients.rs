//! Clients of other hosts: how they move between members, and what their keys allow.

use std::collections::VecDeque;

use ClientRole::{Admin, Read, Write};
use libraft::internals::control::{
    ArchiveCall, ControlRequest, ControlSession, Endpoints, GroupCommand,
};
use libraft::store::{KeyRange, LimitChanges, LockOptions, Operation, Query, Renewal, Txn};
use libraft::{Change, ClientRole, Code, generate_client_key, generate_cluster_key};
use libraft::{NodeOptions, Pending, Result};

use super::*;
use crate::support::proxy::Proxy;

fn serving(folder: &Folder, node_id: u64, count: u64, clients_max: u64) -> Store {
    let node = NodeOptions { clients_max, ..node_options(folder, node_id) };
    Store::open(node, options(folder, count)).unwrap()
}

fn members(folder: &Folder, count: u64) -> Vec<Store> {
    let stores = Vec::from_iter((1..=count).map(|node_id| serving(folder, node_id, count, 10)));
    for store in stores.iter() {
        store.wait_ready(TIMEOUT).wait().unwrap();
    }
    stores
}

fn key_for(folder: &Folder, role: ClientRole, valid_for: Duration) -> String {
    let cluster_key = node_options(folder, 1).cluster_key;
    generate_client_key(&cluster_key, "tests", "web", role, valid_for).unwrap()
}

fn connect(folder: &Folder, address: &str, role: ClientRole) -> Store {
    Store::connect([address], &key_for(folder, role, 60 * TIMEOUT), 1).unwrap()
}

/// The client has a lock and a watch through its first member, which `fail` takes from it.
fn continues_elsewhere(client: &Store, other: &Store, fail: impl FnOnce()) {
    let mut watch = client.watch(KeyRange::prefix("k/")).wait().unwrap();
    let lock = client.lock("job", LockOptions::default().with_ttl(LONG_TTL)).wait().unwrap();
    let lease = client.lease(LONG_TTL, Renewal::Manual).wait().unwrap();
    let mut next = || watch.next_timeout(TIMEOUT).unwrap().unwrap().item.key;
    put(client, "k/1", "");
    assert_eq!(next(), "k/1");
    fail();
    put(other, "k/2", "");
    assert_eq!(next(), "k/2");
    lease.renew().timeout(TIMEOUT).wait().unwrap();
    put(client, "k/3", "");
    assert_eq!(next(), "k/3");
    assert!(lock.unlock().wait().unwrap());
}

#[test]
fn a_client_that_was_given_one_address_outlasts_that_member() {
    let folder = Folder::with_key();
    let stores = members(&folder, 3);
    let client = connect(&folder, &folder.address(1), Write);
    continues_elsewhere(&client, &stores[1], || stores[0].close().wait().unwrap());
}

#[test]
fn a_client_leaves_a_member_that_is_removed() {
    let folder = Folder::with_key();
    let stores = members(&folder, 3);
    let leads = leader(&stores);
    let removed = (leads as u64 + 1) % 3 + 1;
    let client = connect(&folder, &folder.address(removed), Write);
    let group = stores[leads].group().unwrap();
    let remove = || {
        crate::support::change(&group, vec![Change::remove(removed)]).unwrap();
    };
    continues_elsewhere(&client, &stores[leads], remove);
}

#[test]
fn no_write_without_a_key_fails_while_its_member_is_removed() {
    for is_leader in [false, true] {
        let folder = Folder::with_key();
        folder.expect_elections();
        let stores = members(&folder, 3);
        let leads = leader(&stores);
        let removed = if is_leader { leads } else { (leads + 1) % 3 };
        let other = &stores[(removed + 1) % 3];
        let node_id = removed as u64 + 1;
        let client = connect(&folder, &folder.address(node_id), Write);
        let increment = || client.txn(Txn::from(Operation::increment("n", 1))).timeout(TIMEOUT);
        increment().wait().unwrap();
        let group = other.group().unwrap();
        let mut removal = group.change_membership(vec![Change::remove(node_id)]).submit().unwrap();
        let mut writes = VecDeque::from([(); 8].map(|()| increment().submit().unwrap()));
        let mut count = 1;
        let mut result = None;
        while let Some(write) = writes.pop_front() {
            write.wait().unwrap();
            count += 1;
            result = result.or_else(|| removal.wait_timeout(Duration::ZERO));
            if result.is_none() {
                writes.push_back(increment().submit().unwrap());
            }
        }
        result.unwrap().unwrap();
        assert_eq!(text(other, "n"), Some(count.to_string()));
    }
}

#[test]
fn a_client_leaves_a_node_that_hangs_and_repeats_only_a_write_with_a_key() {
    let folder = Folder::with_key();
    let stores = members(&folder, 3);
    let proxy = Proxy::holding(&folder.address(9), &folder.address(1), 50_000);
    let client = connect(&folder, &proxy.address, Write);
    continues_elsewhere(&client, &stores[1], || {
        // Its first part stalls the connection.
        let once = client.put("once", vec![0; 500_000]).timeout(TIMEOUT).submit().unwrap();
        let keyed = Txn::from(Operation::increment("n", 1)).with_idempotency_key("first");
        client.txn(keyed).timeout(TIMEOUT).wait().unwrap();
        assert_eq!(once.wait().unwrap_err().outcome, libraft::Outcome::Unknown);
    });
    assert_eq!((text(&stores[1], "n").as_deref(), text(&stores[1], "once")), (Some("1"), None));
    proxy.release();
}

#[test]
fn the_calls_that_keep_or_end_a_lease_overtake_the_writes_that_wait_to_be_sent() {
    let folder = Folder::new();
    let _stores = members(&folder, 1);
    let proxy = Proxy::holding(&folder.address(9), &folder.address(1), 50_000);
    let client = Store::connect([&proxy.address], "", 1).unwrap();
    let lease = client.lease(LONG_TTL, Renewal::Manual).wait().unwrap();
    // More than the sockets hold.
    let upload = [(); 20].map(|()| client.put("row", vec![0; 1_000_000]).submit().unwrap());
    let queued = Operation::put_with_lease("queued", "", lease.id());
    let queued = client.txn(Txn::from(queued)).submit().unwrap();
    let revocation = lease.revoke().submit().unwrap();
    proxy.release();
    revocation.wait().unwrap();
    assert_eq!(queued.wait().unwrap_err().code, Code::LeaseLost);
    drop(upload);
}

#[test]
fn a_watch_outlasts_an_outage_that_is_longer_than_the_timeout_of_calls() {
    let folder = Folder::new();
    let stores = members(&folder, 1);
    let client = Store::connect([folder.address(1)], "", 1).unwrap();
    let mut watch = client.watch(KeyRange::key("k")).wait().unwrap();
    stores[0].close().wait().unwrap();
    assert!(watch.next_timeout(Duration::from_secs(12)).is_none());
    let stores = members(&folder, 1);
    put(&stores[0], "k", "back");
    assert_eq!(watch.next_timeout(TIMEOUT).unwrap().unwrap().item.value, "back");
}

#[test]
fn each_role_may_do_what_the_lower_ones_may_and_nothing_of_the_higher_ones() {
    let folder = Folder::with_key();
    let stores = members(&folder, 1);
    let lease = stores[0].lease(LONG_TTL, Renewal::Manual).wait().unwrap();
    for role in [Read, Write, Admin] {
        let check = |needed: ClientRole, what: &str, result: Result<()>| {
            let is_refused = result.is_err_and(|error| error.code == Code::PermissionDenied);
            assert_eq!(is_refused, role < needed, "{role:?}: {what}");
        };
        fn end<T: Send + 'static>(call: Pending<'_, T>) -> Result<()> {
            call.wait().map(drop)
        }
        let client = connect(&folder, &folder.address(1), role);
        let get = || Txn::from(Operation::get("a"));
        let mut hidden_put = get();
        hidden_put.otherwise.push(Operation::put("a", ""));
        check(Read, "get", end(client.get("a")));
        check(Read, "a txn that reads", end(client.txn(get())));
        check(Read, "leases", end(client.leases()));
        check(Read, "health", end(client.health()));
        check(Write, "a txn with a key", end(client.txn(get().with_idempotency_key("a"))));
        check(Write, "a txn that may write", end(client.txn(hidden_put)));
        check(Write, "put", end(client.put("a", "")));
        check(Write, "lease", end(client.lease(LONG_TTL, Renewal::Manual)));
        check(Write, "renew", end(client.renew_lease(lease.id())));
        check(Write, "revoke", end(client.revoke_lease(u64::MAX)));
        check(Admin, "compact", end(client.compact(1)));
        check(Admin, "limits", end(client.set_limits(LimitChanges::default())));

        let endpoints = Endpoints::new(vec![folder.address(1)], &key_for(&folder, role, TIMEOUT));
        let session = ControlSession::dial(endpoints.unwrap()).unwrap();
        for (needed, request) in [
            (Read, ControlRequest::Summary),
            (Read, ControlRequest::ToLeader(1, GroupCommand::View)),
            (Admin, ControlRequest::ToLeader(1, GroupCommand::Transfer(1))),
            (Admin, ControlRequest::Change { group_id: 1, steps: vec![Change::remove(7)] }),
            (Admin, ControlRequest::Undrain),
            (Admin, ControlRequest::Snapshot(1)),
            (Admin, ControlRequest::Archive { group_id: None, call: ArchiveCall::Sync }),
        ] {
            check(needed, &format!("{request:?}"), session.ask(request).map(drop));
        }
        let directory = Some(folder.node(9).display().to_string());
        let written = session.ask(ControlRequest::Backup { group_id: 1, directory });
        assert_eq!(written.unwrap_err().code, Code::PermissionDenied);
    }
}

#[test]
fn a_node_serves_only_as_many_clients_as_it_is_told_to_and_only_its_own() {
    let folder = Folder::with_key();
    let dial = |key: &str| ControlSession::dial(Endpoints::new(vec![folder.address(1)], key)?);
    let refusal = |key: &str| dial(key).map(drop).unwrap_err();
    let key = key_for(&folder, Write, TIMEOUT);
    let store = serving(&folder, 1, 1, 0);
    assert!(
        Store::connect([folder.address(1)], &key, 1).unwrap_err().message.contains("clients_max")
    );
    store.close().wait().unwrap();

    let store = serving(&folder, 1, 1, 1);
    let first = dial(&key).unwrap();
    assert_eq!(Store::connect([folder.address(1)], &key, 1).unwrap_err().code, Code::Busy);
    let line = "libraft_connected_clients{cluster=\"tests\"} 1\n";
    eventually("the metric", || store.metrics().wait().unwrap().contains(line).then_some(()));
    dial(&key_for(&folder, Admin, TIMEOUT)).unwrap().ask(ControlRequest::Undrain).unwrap();
    drop(first);
    eventually("room for another", || dial(&key).ok());

    let own = node_options(&folder, 1).cluster_key;
    let key_of =
        |key: &str, cluster| generate_client_key(key, cluster, "a", Admin, TIMEOUT).unwrap();
    // It trusts the node, which does not trust it.
    let foreign = key_of(&format!("{} {own}", generate_cluster_key().unwrap()), "tests");
    for key in [&foreign, &key_of(&own, "other"), ""] {
        assert_eq!(refusal(key).code, Code::HandshakeRefused, "{}", refusal(key));
    }
    for key in [&own, &key[..key.len() - 2]] {
        let error = refusal(key);
        assert!(error.code == Code::InvalidArgument && !error.message.contains(&key[30..50]));
    }
}

#[test]
fn the_long_reads_of_a_writer_do_not_wait_for_those_of_a_reader() {
    const SCANS: usize = 500;
    let folder = Folder::with_key();
    let store = serving(&folder, 1, 1, 10);
    for high in 0..200 {
        let puts = (0..100).map(|low| Operation::put([high, low], ""));
        store.txn(Txn::new().then(puts)).wait().unwrap();
    }
    let [reader, writer] = [Read, Write].map(|role| connect(&folder, &folder.address(1), role));
    let (sender, scanned) = std::sync::mpsc::channel();
    for _ in 0..SCANS {
        let sender = sender.clone();
        let query = Query::new(KeyRange::all()).with_limit(1);
        let scan = reader.range(query.with_count(true)).timeout(TIMEOUT);
        scan.on_complete(move |_| sender.send(()).unwrap_or(())).unwrap();
    }
    // The node has queued the scans once it answers a later request of the same client.
    reader.get([0, 0]).timeout(TIMEOUT).wait().unwrap();

    // A lock with many contenders reads like this.
    writer.range(KeyRange::prefix([0])).timeout(TIMEOUT).wait().unwrap();
    let scanned = scanned.try_iter().count();
    assert!(scanned < SCANS / 2, "the writer has waited for {scanned} scans");
}

#[test]
fn a_key_that_expires_ends_its_connection() {
    let folder = Folder::with_key();
    let _stores = members(&folder, 1);
    let (key, session) = eventually("a connection before the expiry", || {
        let key = key_for(&folder, Read, Duration::from_secs(2));
        let endpoints = Endpoints::new(vec![folder.address(1)], &key).ok()?;
        Some((key, ControlSession::dial(endpoints).ok()?))
    });
    eventually("the expiry", || session.ask(ControlRequest::Ping).err());
    assert!(Store::connect([folder.address(1)], &key, 1).unwrap_err().message.contains("expired"));
}

#[test]
fn a_silent_client_loses_its_place_when_its_key_expires_or_is_revoked() {
    let folder = Folder::with_key();
    let node = NodeOptions { clients_max: 2, ..node_options(&folder, 1) };
    let node = libraft::Node::open(node).unwrap();
    let dial = |valid_for| {
        let key = key_for(&folder, Read, valid_for);
        ControlSession::dial(Endpoints::new(vec![folder.address(1)], &key)?)
    };
    let lasting = dial(60 * TIMEOUT).unwrap();
    let expiring = eventually("a connection in time", || dial(Duration::from_secs(2)).ok());
    eventually("the expiry", || expiring.has_ended().then_some(()));
    let successor = eventually("its place", || dial(60 * TIMEOUT).ok());
    assert!(!lasting.has_ended());
    let new = libraft::Credentials::ClusterKey(generate_cluster_key().unwrap());
    node.set_credentials(&new).unwrap();
    eventually("the revocation", || (lasting.has_ended() && successor.has_ended()).then_some(()));
}

#[test]
fn a_client_of_plain_nodes_needs_no_key_and_moves_large_values() {
    let folder = Folder::new();
    let _stores = members(&folder, 1);
    let client = Store::connect([folder.address(1)], "", 1).unwrap();
    let value = "x".repeat(1_000_000);
    put(&client, "large", &value);
    assert_eq!(text(&client, "large"), Some(value));
    assert_eq!(Store::connect([folder.address(1)], "", 2).unwrap_err().code, Code::GroupNotFound);
}

#[test]
fn a_burst_of_writes_and_reads_passes_through_tls() {
    let folder = Folder::with_key();
    let _stores = members(&folder, 1);
    let client = connect(&folder, &folder.address(1), Write);
    let value = vec![7; 300_000];
    let put = |key: u8| client.put([key], &value).timeout(TIMEOUT).submit().unwrap();
    for write in Vec::from_iter((1..=50).map(put)) {
        write.wait().unwrap();
    }
    let get = |key: u8| client.get([key]).timeout(TIMEOUT).submit().unwrap();
    for read in Vec::from_iter((1..=50).map(get)) {
        assert!(read.wait().unwrap().unwrap().value == value);
    }
}
