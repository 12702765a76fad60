use std::sync::Arc;

use libraft::store::*;
use libraft::{Code, DirectoryStorage, GroupOptions, Node, Outcome};

use super::*;
use crate::support::{Behaviour, recorder};

#[test]
fn what_one_member_writes_the_others_read_also_after_a_restart() {
    let folder = Folder::new();
    let stores = three(&folder);
    assert_eq!(stores[0].revision().wait().unwrap(), 1);
    assert_eq!(put(&stores[0], "a", "1"), 2);
    assert_eq!(stores[1].increment("a", 41).wait().unwrap(), 42);
    assert!(!stores[2].compare_and_set("a", Some(b"1"), "no").wait().unwrap());
    assert!(stores[2].compare_and_set("b", None, "yes").wait().unwrap());
    stores[0].group().unwrap().take_snapshot().wait().unwrap();
    assert!(stores[0].delete("b").wait().unwrap());
    for store in stores.iter() {
        store.close().wait().unwrap();
    }
    assert_eq!(stores[0].get("a").wait().unwrap_err().code, Code::Closed);

    folder.expect_elections();
    for store in &three(&folder) {
        assert_eq!((text(store, "a"), text(store, "b")), (Some("42".into()), None));
        let past = store.range(Query::new(KeyRange::all()).with_revision(4)).wait().unwrap();
        assert_eq!((past.count, past.revision), (2, 5));
    }
}

#[test]
fn a_long_read_sees_one_revision_while_keys_are_written_and_compacted() {
    let folder = Folder::new();
    let store = alone(&folder);
    let key = |number| format!("k/{number:05}");
    for start in (0..12_800).step_by(128) {
        let puts = (start..start + 128).map(|number| Operation::put(key(number), "0"));
        store.txn(Txn::new().then(puts)).wait().unwrap();
    }
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for _ in 0..200 {
                let both = [0, 12_799].map(|number| Operation::increment(key(number), 1));
                let revision = store.txn(Txn::new().then(both)).wait().unwrap().revision;
                store.compact(revision).wait().unwrap();
            }
        });
        while !writer.is_finished() {
            let items = store.range(KeyRange::prefix("k/")).wait().unwrap().items;
            assert_eq!((items.len(), &items[0].value), (12_800, &items[12_799].value));
        }
    });
}

#[test]
fn a_repetition_through_another_member_returns_the_first_result_until_the_key_expires() {
    let folder = Folder::new();
    let stores = three(&folder);
    let charge = |amount| Txn::from(Operation::increment("n", amount)).with_idempotency_key("r1");
    let first = stores[0].txn(charge(5)).wait().unwrap();
    assert_eq!(stores[1].txn(charge(5)).wait().unwrap(), first);
    assert_eq!(stores[2].txn(charge(6)).wait().unwrap_err().code, Code::IdempotencyConflict);

    limit(&stores[0], |limits| limits.idempotency_window_ms = 100);
    let is_empty = || (stores[1].status().wait().unwrap().idempotency_keys == 0).then_some(());
    eventually("the expiry of the key", is_empty);
    stores[1].txn(charge(6)).wait().unwrap();
    assert_eq!(text(&stores[2], "n").unwrap(), "11");
}

#[test]
fn bad_input_gets_an_error_that_names_it_and_changes_nothing() {
    let folder = Folder::new();
    let store = alone(&folder);
    put(&store, "text", "abc");
    let large = vec![0; VALUE_BYTES_MAX];
    let txn = |operations: Vec<Operation>| store.txn(Txn::new().then(operations)).wait().map(drop);
    let first = || Operation::put("first", "");
    let future = || Query::new(KeyRange::all()).with_revision(9);
    let cases = [
        (txn(vec![Operation::put("", "v")]), Code::InvalidArgument, "the key is empty"),
        (store.get("").wait().map(drop), Code::InvalidArgument, "the key is empty"),
        (txn(vec![Operation::put([7; 8193], "")]), Code::TooLarge, "8193 bytes"),
        (txn(vec![Operation::put("k", [&large[..], b"x"].concat())]), Code::TooLarge, "for 'k'"),
        (txn(["a", "b"].map(|k| Operation::put(k, &large)).into()), Code::TooLarge, "split it"),
        (txn(vec![Operation::get("k"); 129]), Code::TooLarge, "129 operations"),
        (txn(vec![first(), Operation::delete("first")]), Code::InvalidArgument, "'first' twice"),
        (txn(vec![first(), Operation::increment("text", 1)]), Code::InvalidArgument, "'abc'"),
        (txn(vec![first(), Operation::put_with_lease("k", "", 7)]), Code::LeaseLost, "lease 7"),
        (txn(vec![first(), Operation::Get(future())]), Code::FutureRevision, "revision 9"),
        (store.range(future()).wait().map(drop), Code::FutureRevision, "is at 2"),
        (store.range(KeyRange::between("b", "a")).wait().map(drop), Code::InvalidArgument, "swap"),
        (store.compact(9).wait(), Code::FutureRevision, "revision 9"),
    ];
    for (result, code, words) in cases {
        let error = result.unwrap_err();
        assert_eq!((error.code, error.outcome), (code, Outcome::Rejected), "{error}");
        assert!(error.message.contains(words), "{error}");
    }
    let refusal = store.group().unwrap().propose("no command").wait().unwrap().result;
    assert!(Response::decode(&refusal).unwrap_err().message.contains("not a command"));
    let page = store.range(KeyRange::all()).wait().unwrap();
    assert_eq!((page.count, page.revision), (1, 2));
}

#[test]
fn a_full_store_refuses_puts_and_accepts_them_again_after_deletes() {
    let folder = Folder::new();
    let store = alone(&folder);
    limit(&store, |limits| limits.quota_bytes = 100_000);
    let fill = |number: u64| store.put(format!("k/{number}"), [0; 9_000]).wait();
    let refused = (0..).find_map(|number| fill(number).err().map(|error| (number, error.code)));
    assert_eq!(refused, Some((10, Code::QuotaExceeded)));
    eventually("the problem", || (problems(&store) == [ProblemKind::StoreFull]).then_some(()));
    assert!(store.ready().wait().unwrap(), "it serves reads and deletions");
    let metrics = store.metrics().wait().unwrap();
    let counts = |it: &str| it.contains("failures_total") && it.contains("QUOTA_EXCEEDED\"} 1");
    assert!(metrics.lines().any(counts), "{metrics}");
    limit(&store, |limits| limits.quota_bytes = 200_000);
    eventually("its end", || problems(&store).is_empty().then_some(()));
    limit(&store, |limits| limits.quota_bytes = 100_000);
    assert_eq!(store.delete_range(KeyRange::prefix("k/")).wait().unwrap(), 10);
    eventually("a compaction", || fill(0).ok());
    assert!(
        store
            .metrics()
            .wait()
            .unwrap()
            .contains("libraft_store_keys{cluster=\"tests\",group=\"1\"} 1\n")
    );
}

#[test]
fn a_range_in_reverse_begins_with_its_last_key() {
    let folder = Folder::new();
    let store = alone(&folder);
    let revisions = ["a", "k/1", "k/2", "k/3", "z"].map(|key| put(&store, key, ""));
    store.delete("k/2").wait().unwrap();
    let query = Query::new(KeyRange::prefix("k/")).with_reverse(true).with_limit(2);
    let keys = |query: Query| {
        let page = store.range(query).wait().unwrap();
        (Vec::from_iter(page.items.into_iter().map(|item| item.key)), page.more)
    };
    assert_eq!(keys(query.clone()), (vec!["k/3".into(), "k/1".into()], false));
    assert_eq!(keys(query.with_revision(revisions[4])), (vec!["k/3".into(), "k/2".into()], true));
}

#[test]
fn a_transaction_has_more_operations_on_every_member_once_the_limit_is_raised() {
    let folder = Folder::new();
    let stores = three(&folder);
    let large = Txn::new().then((0..1000).map(|number| Operation::put(format!("{number}"), "")));
    let error = stores[1].txn(large.clone()).wait().unwrap_err();
    assert!(error.message.contains("raise `operations_max`"), "{error}");
    limit(&stores[0], |limits| limits.operations_max = 1000);
    stores[1].txn(large).wait().unwrap();
    assert_eq!(stores[2].range(KeyRange::all()).wait().unwrap().count, 1000);
}

#[test]
fn old_history_is_compacted_without_a_call() {
    let folder = Folder::new();
    let store = alone(&folder);
    limit(&store, |limits| limits.history_ms = 50);
    let old = Query::new(KeyRange::all()).with_revision(put(&store, "k", "old"));
    put(&store, "k", "new");
    let error = eventually("a compaction", || store.range(old.clone()).wait().err());
    assert_eq!(error.code, Code::Compacted);
}

#[test]
fn far_more_writes_than_the_group_admits_wait_their_turn() {
    let folder = Folder::new();
    let store = alone(&folder);
    let calls: Vec<_> = (0..20_000).map(|_| store.increment("n", 1).submit().unwrap()).collect();
    assert_eq!(calls.into_iter().map(|call| call.wait().unwrap()).max(), Some(20_000));
}

#[test]
fn a_member_that_restarts_without_a_quorum_serves_local_reads_only() {
    let folder = Folder::new();
    let stores = three(&folder);
    put(&stores[0], "k", "v");
    stores[0].group().unwrap().take_snapshot().wait().unwrap();
    for store in stores.iter() {
        store.close().wait().unwrap();
    }

    let store = open(&folder, 1, 3);
    assert_eq!(store.range(Query::new(KeyRange::all()).with_local(true)).wait().unwrap().count, 1);
    let error = store.wait_ready(Duration::from_millis(50)).wait().unwrap_err();
    assert!(error.retriable(), "{error}");
}

#[test]
fn a_store_shares_a_node_with_other_groups_and_closes_alone() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let other = GroupOptions { group_id: 2, ..options_of_any_group(&folder, 1) };
    let other = node.start_group(other, recorder(Behaviour::default()).0).unwrap();
    for expected in 1..=2 {
        let store = Store::start(&node, options(&folder, 1)).unwrap();
        assert_eq!(store.increment("starts", 1).wait().unwrap(), expected);
        store.close().wait().unwrap();
    }
    other.propose("still there").wait().unwrap();
}

#[test]
fn after_a_restore_leases_have_ended_watches_fail_and_tokens_are_higher() {
    let folder = Folder::new();
    let later = Folder::new();
    let store = alone(&folder);
    let archive = Arc::new(DirectoryStorage::at(folder.node(9)).unwrap());
    let lease = store.lease(LONG_TTL, Renewal::Automatic).wait().unwrap();
    store.put_with_lease("service", "here", lease.id()).wait().unwrap();
    let backed_up = put(&store, "kept", "yes");
    store.group().unwrap().backup(archive.clone()).wait().unwrap();
    let old = store.lock("job", LockOptions::default()).wait().unwrap();

    let options = GroupOptions { restore_from: Some(archive), ..options(&later, 1) };
    let restored = Store::open(node_options(&later, 1), options).unwrap();
    let local = restored.range(Query::new(KeyRange::all()).with_local(true)).wait().unwrap();
    assert_eq!(local.items.iter().map(|item| &item.key).collect::<Vec<_>>(), ["kept"]);
    let error = restored.watch_after(KeyRange::all(), backed_up).next().unwrap().unwrap_err();
    assert_eq!(error.code, Code::Compacted);

    let error = restored.try_lock("job", LockOptions::default()).wait().unwrap_err();
    assert!(error.retriable() && error.message.contains("60000 ms"), "{error}");
    let [barrier] = restored.leases().wait().unwrap()[..] else { panic!("one lease bars locks") };
    eventually("the problem", || {
        (problems(&restored) == [ProblemKind::LocksWithheld]).then_some(())
    });
    restored.revoke_lease(barrier).wait().unwrap();
    eventually("its end", || problems(&restored).is_empty().then_some(()));
    let new = restored.lock("job", LockOptions::default()).wait().unwrap();
    assert!(new.token() > old.token() && new.lease_id() > old.lease_id());
}

#[test]
fn a_write_on_a_member_that_has_long_had_no_leader_certainly_has_no_effect() {
    let folder = Folder::new();
    folder.expect_elections();
    let brief = GroupOptions { proposal_timeout_ms: 1_000, ..options(&folder, 2) };
    let store = Store::open(node_options(&folder, 1), brief).unwrap();
    let other = open(&folder, 2, 2);
    store.wait_ready(TIMEOUT).wait().unwrap();
    other.close().wait().unwrap();
    let keyed = || Txn::from(Operation::put("k", "v")).with_idempotency_key("once");
    let outcome = |store: &Store| store.txn(keyed()).wait().unwrap_err().outcome;
    eventually("a rejection", || (outcome(&store) == libraft::Outcome::Rejected).then_some(()));
    assert_eq!(store.put("k", "v").wait().unwrap_err().outcome, libraft::Outcome::Rejected);
}

#[test]
fn the_writes_that_wait_for_a_leader_are_limited() {
    let folder = Folder::new();
    let small = GroupOptions { pending_bytes_max: 8 << 20, ..options(&folder, 2) };
    let store = Store::open(node_options(&folder, 1), small).unwrap();
    let put = |_| store.put("k", vec![0; 1 << 20]).submit().unwrap();
    let _waiting: Vec<_> = (0..16).map(put).collect();
    assert_eq!(put(16).wait().unwrap_err().code, Code::Busy);
}

#[test]
fn keyed_writes_that_wait_for_a_quorum_are_limited_like_others() {
    let folder = Folder::new();
    let options = GroupOptions { pending_bytes_max: 8 << 20, ..options(&folder, 3) };
    let store = Store::open(node_options(&folder, 1), options).unwrap();
    let write = |number: u8| {
        let put = Txn::from(Operation::put("k", vec![0; 1 << 20]));
        store.txn(put.with_idempotency_key([number])).submit().unwrap()
    };
    let mut writes: Vec<_> = (0..20).map(write).collect();
    assert_eq!(writes.pop().unwrap().wait().unwrap_err().code, Code::Busy);
}

#[test]
fn the_status_right_after_a_restart_is_not_that_of_an_empty_store() {
    let folder = Folder::new();
    folder.expect_elections();
    for keys in 0..5 {
        let store = alone(&folder);
        assert_eq!(store.status().wait().unwrap().keys, keys);
        put(&store, &format!("{keys}"), "");
        store.close().wait().unwrap();
    }
}

#[test]
fn concurrent_changes_of_different_limits_both_take_effect() {
    let folder = Folder::new();
    let store = alone(&folder);
    let mut quota = LimitChanges::default();
    let mut history = LimitChanges::default();
    quota.quota_bytes = Some(1 << 20);
    history.history_ms = Some(7);
    let calls = [quota, history].map(|changes| store.set_limits(changes).submit().unwrap());
    for call in calls {
        call.wait().unwrap();
    }
    let limits = store.status().wait().unwrap().limits;
    assert_eq!((limits.quota_bytes, limits.history_ms), (1 << 20, 7));
}
