use std::time::Instant;

use libraft::Code;
use libraft::store::*;

use super::*;

const SHORT_TTL: Duration = Duration::from_secs(2);

fn register(store: &Store, key: &str, ttl: Duration, renewal: Renewal) -> Lease {
    let lease = store.lease(ttl, renewal).wait().unwrap();
    store.put_with_lease(key, "here", lease.id()).wait().unwrap();
    lease
}

#[test]
fn a_lease_that_is_not_renewed_is_lost_before_its_keys_are_deleted() {
    let folder = Folder::new();
    folder.expect_elections();
    let stores = three(&folder);
    let lease = register(&stores[0], "service", SHORT_TTL, Renewal::Manual);
    let mut watch = stores[1].watch_after(KeyRange::key("service"), 2);
    let deleted = eventually("the expiry", || watch.next().unwrap().ok());
    assert_eq!((deleted.kind, lease.valid_for()), (EventKind::Delete, Duration::ZERO));
    lease.lost().wait().unwrap();
    assert_eq!(lease.renew().wait().unwrap_err().code, Code::LeaseLost);
}

#[test]
fn automatic_renewals_keep_a_lease_for_longer_than_one_that_was_dropped() {
    let folder = Folder::new();
    folder.expect_elections();
    let store = alone(&folder);
    let kept = register(&store, "kept", 2 * SHORT_TTL, Renewal::Automatic);
    drop(register(&store, "dropped", 3 * SHORT_TTL, Renewal::Automatic));
    eventually("the expiry", || text(&store, "dropped").is_none().then_some(()));
    assert!(text(&store, "kept").is_some() && !kept.valid_for().is_zero());
}

#[test]
fn a_key_with_a_ttl_expires_unless_it_is_put_again_and_leaves_no_lease() {
    let folder = Folder::new();
    folder.expect_elections();
    let store = alone(&folder);
    store.put_with_ttl("extended", "", SHORT_TTL).wait().unwrap();
    store.put_with_ttl("extended", "", LONG_TTL).wait().unwrap();
    store.put_with_ttl("brief", "", SHORT_TTL).wait().unwrap();
    eventually("the expiry", || text(&store, "brief").is_none().then_some(()));
    assert_eq!(store.leases().wait().unwrap().len(), 1);
    assert!(store.delete("extended").wait().unwrap());
    assert!(store.leases().wait().unwrap().is_empty());
}

#[test]
fn a_revocation_deletes_all_keys_in_one_revision() {
    let folder = Folder::new();
    let store = alone(&folder);
    let lease = register(&store, "b", LONG_TTL, Renewal::Manual);
    store.put_with_lease("a", "", lease.id()).wait().unwrap();
    store.put_with_lease("detached", "", lease.id()).wait().unwrap();
    let before = put(&store, "detached", "");
    lease.renew().wait().unwrap();
    assert_eq!(store.renew_lease(lease.id()).wait().unwrap(), LONG_TTL);
    assert_eq!(store.lease_info(lease.id()).wait().unwrap().unwrap().keys, ["a", "b"]);

    lease.revoke().wait().unwrap();
    lease.revoke().wait().unwrap();
    let changes = store.changes(KeyRange::all(), before, TIMEOUT).wait().unwrap();
    assert_eq!((changes.events.len(), changes.revision), (2, before + 1));
    assert_eq!(store.renew_lease(lease.id()).wait().unwrap_err().code, Code::LeaseLost);
    assert!(store.leases().wait().unwrap().is_empty());
}

#[test]
fn a_holder_that_is_cut_off_learns_of_the_loss_without_the_network() {
    let folder = Folder::new();
    let [one, two, three] = three(&folder);
    let lease = one.lease(SHORT_TTL, Renewal::Automatic).wait().unwrap();
    for store in &[two, three] {
        store.close().wait().unwrap();
    }
    lease.lost().wait().unwrap();
    assert_eq!(lease.valid_for(), Duration::ZERO);
}

/// Each run is far shorter than the TTL, as when a server recycles the worker that runs the node.
#[test]
fn leases_idempotency_keys_and_history_expire_although_the_node_keeps_restarting() {
    let folder = Folder::new();
    folder.expect_elections();
    let store = alone(&folder);
    let ttl_ms = SHORT_TTL.as_millis() as u64;
    limit(&store, |limits| {
        limits.history_ms = ttl_ms;
        limits.idempotency_window_ms = ttl_ms;
    });
    let txn = Txn::new().then([Operation::put("key", "")]).with_idempotency_key("once");
    store.txn(txn).wait().unwrap();
    let lease = register(&store, "abandoned", SHORT_TTL, Renewal::Manual);
    let valid_until = Instant::now() + lease.valid_for();
    store.close().wait().unwrap();

    eventually("the expiry", || {
        let store = alone(&folder);
        let revision = store.revision().wait().unwrap();
        store.changes(KeyRange::all(), revision, SHORT_TTL / 8).wait().unwrap();
        let status = store.status().wait().unwrap();
        assert!(status.leases == 1 || Instant::now() >= valid_until);
        store.close().wait().unwrap();
        (status.leases + status.idempotency_keys == 0 && status.compacted_revision > 0)
            .then_some(())
    });
}

#[test]
fn more_leases_expire_together_than_fit_into_one_proposal() {
    let folder = Folder::new();
    folder.expect_elections();
    let open = |proposal_bytes_max| {
        let options = GroupOptions { proposal_bytes_max, ..options(&folder, 1) };
        Store::open(node_options(&folder, 1), options)
    };
    assert_eq!(open(4095).unwrap_err().code, Code::InvalidArgument);
    let store = open(4096).unwrap();
    let grant = |_| store.lease(SHORT_TTL, Renewal::Automatic).submit().unwrap();
    let leases: Vec<_> = (0..1500).map(grant).collect();
    let _held: Vec<_> = leases.into_iter().map(|lease| lease.wait()).collect();
    store.close().wait().unwrap();
    // After a restart they are all due at the same time.
    let store = open(4096).unwrap();
    eventually("the expiry", || store.leases().wait().unwrap().is_empty().then_some(()));
}
