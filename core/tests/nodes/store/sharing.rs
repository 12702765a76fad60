//! Several handles on one directory. The lock and the socket work within a process as they do
//! between processes; the bindings' tests kill real ones.

use std::sync::mpsc;

use libraft::store::*;
use libraft::{Code, Node, NodeOptions};

use super::*;

#[test]
fn when_the_owner_closes_another_takes_over_with_locks_watches_and_keyed_writes() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let worker = alone(&folder);
    let other = alone(&folder);
    assert!(owner.group().is_ok());
    assert_eq!(worker.group().unwrap_err().code, Code::NotFound);
    let lock = worker.lock("job", LockOptions::default().with_ttl(LONG_TTL)).wait().unwrap();
    let watch = other.watch(KeyRange::key("n")).wait().unwrap();

    let add =
        |number| Txn::from(Operation::increment("n", 1)).with_idempotency_key(format!("{number}"));
    let calls: Vec<_> =
        (0..2_000).map(|number| worker.txn(add(number)).submit().unwrap()).collect();
    owner.close().wait().unwrap();
    for call in calls {
        call.wait().unwrap();
    }

    assert_eq!(text(&other, "n").unwrap(), "2000");
    assert!(watch.map(|event| event.unwrap().item.version).take(2_000).eq(1..=2_000));
    assert!(worker.group().is_ok() != other.group().is_ok());
    assert!(lock.unlock().wait().unwrap());
    eventually("health", || other.health().wait().unwrap().healthy.then_some(()));
}

#[test]
fn a_process_that_takes_over_serves_itself_although_it_cannot_create_the_socket() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let worker = alone(&folder);
    worker.put("key", "value").wait().unwrap();
    let socket = folder.node(1).join("control");
    std::fs::remove_file(&socket).unwrap();
    std::fs::create_dir_all(socket.join("obstacle")).unwrap();
    owner.close().wait().unwrap();
    assert_eq!(text(&worker, "key").unwrap(), "value");
    assert!(worker.group().is_ok());
}

#[test]
fn a_directory_is_shared_only_as_the_same_node_and_the_same_store() {
    let folder = Folder::new();
    let attach = |group_id| Store::attach(folder.node(1), group_id);
    assert_eq!(attach(1).unwrap_err().code, Code::Unreachable);
    let _owner = alone(&folder);
    let other = NodeOptions { directory: folder.node(1), ..node_options(&folder, 2) };
    assert_eq!(Store::open(other, options(&folder, 2)).unwrap_err().code, Code::WrongIdentity);
    assert_eq!(attach(2).unwrap_err().code, Code::GroupNotFound);
}

#[test]
fn a_node_that_the_program_has_opened_can_be_attached_to_but_not_shared() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let store = Store::start(&node, options(&folder, 1)).unwrap();
    let attached = Store::attach(folder.node(1), 1).unwrap();
    put(&attached, "k", "v");
    assert_eq!(text(&store, "k").unwrap(), "v");
    let error = Store::open(node_options(&folder, 1), options(&folder, 1)).unwrap_err();
    assert!(error.message.contains("attach instead"), "{error}");
    attached.close().wait().unwrap();
}

#[test]
fn dropping_the_last_handle_releases_the_directory() {
    let folder = Folder::new();
    put(&alone(&folder), "k", "v");
    eventually("the release", || Node::open(node_options(&folder, 1)).ok());
}

#[test]
fn a_large_range_reaches_another_process_whole() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let worker = alone(&folder);
    for number in 0..12 {
        owner.put([b'k', 0xff, number], vec![number; 400_000]).wait().unwrap();
    }
    put(&owner, "l", "beyond the range");
    let all = Query::new(KeyRange::prefix(b"k\xff"));
    let queries = [
        all.clone().with_limit(7),
        all.clone().with_limit(7).with_count(true),
        all.clone().with_limit(12),
        all.clone().with_revision(10),
        all.clone().with_reverse(true),
        all.clone().with_reverse(true).with_limit(7).with_count(true),
        all,
        KeyRange::between("k", b"k\xff\x08").into(),
        KeyRange::all().into(),
    ];
    for query in queries {
        let expected = owner.range(query.clone()).wait().unwrap();
        assert!(worker.range(query.clone()).wait().unwrap() == expected, "{query:?}");
    }
}

#[test]
fn a_store_whose_group_was_stopped_starts_again() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let old = Store::start(&node, options(&folder, 1)).unwrap();
    put(&old, "k", "v");
    old.group().unwrap().stop().wait().unwrap();
    let _new = Store::start(&node, options(&folder, 1)).unwrap();
    assert_eq!(text(&Store::attach(folder.node(1), 1).unwrap(), "k").unwrap(), "v");
}

#[test]
fn the_status_does_not_go_back_while_another_process_takes_over() {
    let folder = Folder::new();
    let mut owner = alone(&folder);
    limit(&owner, |limits| limits.history_ms = 7_000_000);
    let attached = Store::attach(folder.node(1), 1).unwrap();
    attached.revision().wait().unwrap();
    for _ in 0..10 {
        owner.close().wait().unwrap();
        let calls: Vec<_> = (0..20).map(|_| attached.status().submit().unwrap()).collect();
        owner = alone(&folder);
        let mut statuses = calls.into_iter().map(|call| call.wait().unwrap());
        assert!(statuses.all(|it| it.limits.history_ms == 7_000_000));
    }
}

#[test]
fn an_idle_watcher_learns_of_progress_when_another_process_takes_over() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let attached = Store::attach(folder.node(1), 1).unwrap();
    let mut changes = attached.changes(KeyRange::key("idle"), 1, Duration::MAX).submit().unwrap();
    let mut owner = Some(owner);
    // No process runs the node for as long as a wait lasts.
    let progress = eventually("progress", || {
        let store = owner.take().unwrap_or_else(|| alone(&folder));
        put(&store, "other", "");
        let changes = changes.wait_timeout(Duration::from_millis(200));
        store.close().wait().unwrap();
        changes
    });
    assert!(progress.is_ok_and(|changes| changes.events.is_empty() && changes.revision > 1));
}

#[test]
fn a_close_completes_after_the_callbacks_of_all_calls() {
    let folder = Folder::new();
    let node = Node::open(node_options(&folder, 2)).unwrap();
    let started = Store::start(&node, options(&folder, 3)).unwrap();
    let owner = open(&folder, 1, 3);
    let attached = Store::attach(folder.node(1), 1).unwrap();
    // Without a quorum, the calls wait in all the ways that there are.
    for store in [attached, owner, started] {
        let (sender, completed) = mpsc::channel();
        for _ in 0..50 {
            let read = sender.clone();
            let written = sender.clone();
            store.revision().on_complete(move |_| read.send("call").unwrap()).unwrap();
            store.put("k", "v").on_complete(move |_| written.send("call").unwrap()).unwrap();
        }
        store.close().on_complete_quick(move |_| sender.send("close").unwrap()).unwrap();
        assert_eq!(completed.iter().position(|what| what == "close"), Some(100));
    }
}

#[test]
fn a_renewal_waits_until_another_process_has_taken_over() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let attached = Store::attach(folder.node(1), 1).unwrap();
    let lease = attached.lease(LONG_TTL, Renewal::Manual).wait().unwrap();
    owner.close().wait().unwrap();
    let mut renewal = lease.renew().submit().unwrap();
    assert!(renewal.wait_timeout(Duration::from_millis(200)).is_none());
    let _successor = alone(&folder);
    renewal.wait().unwrap();
}

#[test]
fn a_store_opens_while_the_process_that_runs_its_node_is_closing() {
    let folder = Folder::new();
    let mut owner = alone(&folder);
    for _ in 0..20 {
        put(&owner, "k", "v");
        let closing = owner.close().submit().unwrap();
        let successor = alone(&folder);
        closing.wait().unwrap();
        owner = successor;
    }
}

#[test]
#[cfg(unix)]
fn root_does_not_take_over_the_directory_of_another_user() {
    let folder = Folder::new();
    alone(&folder).close().wait().unwrap();
    let is_root = std::os::unix::fs::chown(folder.node(1).join("identity"), Some(1), None).is_ok();
    let error = Store::open(node_options(&folder, 1), options(&folder, 1)).err();
    assert_eq!(error.map(|error| error.code), is_root.then_some(Code::PermissionDenied));
}
