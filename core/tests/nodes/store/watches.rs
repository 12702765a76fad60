use std::sync::mpsc;

use libraft::Code;
use libraft::store::*;

use super::*;

fn revisions(watch: &mut Watch, count: usize) -> Vec<Revision> {
    watch.take(count).map(|event| event.unwrap().item.mod_revision).collect()
}

fn wait_for_watchers(store: &Store, count: u64) {
    eventually("the wait", || (store.status().wait().unwrap().watchers == count).then_some(()));
}

#[test]
fn a_watch_has_every_change_of_its_range_and_resumes_on_another_member() {
    let folder = Folder::new();
    let stores = three(&folder);
    put(&stores[0], "w/a", "before");
    let mut watch = stores[1].watch(KeyRange::prefix("w/")).wait().unwrap();
    put(&stores[0], "w/a", "1");
    put(&stores[0], "x", "other");
    let event = watch.next().unwrap().unwrap();
    assert_eq!((event.kind, &event.item.value[..]), (EventKind::Put, &b"1"[..]));
    assert_eq!(event.previous.unwrap().value, "before");

    stores[0].delete("w/a").wait().unwrap();
    let event = stores[2].watch_after(KeyRange::prefix("w/"), watch.revision()).next().unwrap();
    let Event { kind, item, previous, .. } = event.unwrap();
    assert_eq!(
        (kind, item.mod_revision, previous.unwrap().value),
        (EventKind::Delete, 5, "1".into())
    );
}

/// etcd #17529, and #15220: an empty result must not claim a revision whose events are to come.
#[test]
fn under_load_no_event_is_lost_and_progress_never_overtakes_one() {
    let folder = Folder::new();
    let store = alone(&folder);
    let key = |number: u64| if number % 7 == 0 { "watched" } else { "other" };
    let calls: Vec<_> = (0..14_000).map(|n| store.increment(key(n), 1).submit().unwrap()).collect();
    let mut after = 1;
    let mut versions = Vec::new();
    while after < 14_001 {
        let wait = Duration::from_micros(after % 300);
        let changes = store.changes(KeyRange::key("watched"), after, wait).wait().unwrap();
        versions.extend(changes.events.iter().map(|event| event.item.version));
        after = changes.revision;
    }
    assert_eq!(versions, (1..=2_000).collect::<Vec<_>>());
    drop(calls);
}

#[test]
fn a_watcher_that_takes_its_time_holds_up_no_write() {
    let folder = Folder::new();
    let store = alone(&folder);
    put(&store, "k", "");
    let (entered, has_entered) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    let watcher = move |_| {
        entered.send(()).unwrap();
        released.recv().unwrap_err();
    };
    store.changes(KeyRange::all(), 2, TIMEOUT).on_complete_quick(watcher).unwrap();
    wait_for_watchers(&store, 1);
    let _first = store.put("k", "wakes it").submit().unwrap();
    has_entered.recv_timeout(TIMEOUT).unwrap();
    let second = store.put("k", "passes it").submit().unwrap().wait_timeout(TIMEOUT);
    drop(release);
    assert_eq!(second.map(Result::unwrap), Some(4));
}

#[test]
fn a_large_revision_is_one_result_of_changes_and_a_watch_passes_it_only_at_its_end() {
    let folder = Folder::new();
    let owner = alone(&folder);
    let worker = alone(&folder);
    let key = |number: usize| format!("k/{number:04}");
    for first in (0..3000).step_by(100) {
        let puts = (first..first + 100).map(|number| Operation::put(key(number), [0; 1000]));
        owner.txn(Txn::new().then(puts)).wait().unwrap();
    }
    let before = put(&owner, "l", "");
    let middle = KeyRange::between(key(200), key(1700));
    let woken = worker.changes(middle.clone(), before, TIMEOUT).submit().unwrap();
    wait_for_watchers(&owner, 1);
    owner.delete_range(KeyRange::all()).wait().unwrap();
    let deleted = |changes: Changes| {
        assert_eq!(changes.revision, before + 1);
        assert!(
            changes.events.iter().map(|it| &it.item.key).eq(&Vec::from_iter((200..1700).map(key)))
        );
    };
    deleted(woken.wait().unwrap());
    for store in [&owner, &worker] {
        deleted(store.changes(middle.clone(), before, Duration::ZERO).wait().unwrap());
    }

    let mut watch = worker.watch_after(KeyRange::prefix("k/"), before);
    for number in 0..3000 {
        assert_eq!(watch.revision(), before);
        assert_eq!(watch.next().unwrap().unwrap().item.key, key(number));
        if number == 1500 {
            owner.close().wait().unwrap();
        }
    }
    assert_eq!(watch.revision(), before + 1);
}

/// etcd #20221, and #15271: a member that is behind must not send older events.
#[test]
fn a_watch_after_a_future_revision_waits_for_it() {
    let folder = Folder::new();
    let store = alone(&folder);
    put(&store, "k", "2");
    let changes = store.changes(KeyRange::all(), 4, Duration::ZERO).wait().unwrap();
    assert_eq!((changes.events.len(), changes.revision), (0, 4));
    let waiting = store.changes(KeyRange::all(), 4, TIMEOUT).submit().unwrap();
    wait_for_watchers(&store, 1);
    for value in ["3", "4", "5"] {
        put(&store, "k", value);
    }
    assert_eq!(waiting.wait().unwrap().events[0].item.value, "5");
}

#[test]
fn a_slow_watcher_is_told_of_the_compaction_and_a_waiting_one_is_not_affected() {
    let folder = Folder::new();
    let store = alone(&folder);
    let mut waiting = store.watch(KeyRange::key("quiet")).wait().unwrap();
    assert!(waiting.next_timeout(Duration::ZERO).is_none());
    wait_for_watchers(&store, 1);
    let mut slow = store.watch(KeyRange::key("busy")).wait().unwrap();
    put(&store, "busy", "1");
    store.compact(put(&store, "busy", "2")).wait().unwrap();

    assert_eq!(slow.next().unwrap().unwrap_err().code, Code::Compacted);
    assert!(slow.next().is_none());
    let revision = put(&store, "quiet", "now");
    assert_eq!(revisions(&mut waiting, 1), [revision]);
}

#[test]
fn each_kind_of_range_wakes_for_its_own_keys_only() {
    let folder = Folder::new();
    let store = alone(&folder);
    let cases = [
        (KeyRange::key("ab"), "ab"),
        (KeyRange::prefix("ab"), "abc"),
        (KeyRange::prefix("a"), "aa"),
        (KeyRange::between("abd", "abf"), "abe"),
        (KeyRange::starting_at("b"), "c"),
        (KeyRange::all(), "0"),
    ];
    let wait = |(range, _): &(KeyRange, _)| store.changes(range.clone(), 1, TIMEOUT).submit();
    let waits: Vec<_> = cases.iter().map(wait).collect();
    for (position, key) in ["0", "aa", "abc", "ab", "abe", "c"].into_iter().enumerate() {
        wait_for_watchers(&store, (cases.len() - position) as u64);
        put(&store, key, "");
    }
    for (wait, (_, key)) in waits.into_iter().zip(cases) {
        assert_eq!(wait.unwrap().wait().unwrap().events[0].item.key, key);
    }
}

#[test]
fn a_member_that_has_lost_its_group_says_so_and_the_watch_continues_later() {
    let folder = Folder::new();
    folder.expect_elections();
    let [one, two, three] = three(&folder);
    let mut watch = one.watch(KeyRange::all()).wait().unwrap();
    for store in &[two, three] {
        store.close().wait().unwrap();
    }
    let error = watch.next().unwrap().unwrap_err();
    assert_eq!((error.code, error.retriable()), (Code::NoLeader, true));

    let two = open(&folder, 2, 3);
    let put = Txn::from(Operation::put("k", "v")).with_idempotency_key("once");
    let revision = two.txn(put).wait().unwrap().revision;
    let event = eventually("the event", || watch.next().unwrap().ok());
    assert_eq!(event.item.mod_revision, revision);
}

#[test]
fn a_member_that_catches_up_by_snapshot_has_the_history() {
    let folder = Folder::new();
    let mut stores = three(&folder);
    let absent = (leader(&stores) + 1) % 3;
    stores[absent].close().wait().unwrap();
    let one = &stores[(absent + 1) % 3];
    let other = &stores[(absent + 2) % 3];
    let written: Vec<_> = (0..50).map(|number| put(one, &format!("k{}", number % 3), "")).collect();
    for store in [one, other] {
        store.group().unwrap().take_snapshot().wait().unwrap();
    }
    stores[absent] = open(&folder, absent as u64 + 1, 3);
    assert_eq!(revisions(&mut stores[absent].watch_after(KeyRange::all(), 1), 50), written);
}

#[test]
fn cancelling_and_closing_end_a_wait() {
    let folder = Folder::new();
    let store = alone(&folder);
    let wait = || store.changes(KeyRange::all(), 1, Duration::MAX);
    let (cancellable, canceller) = wait().cancellable();
    let cancelled = cancellable.submit().unwrap();
    let closed = wait().submit().unwrap();
    wait_for_watchers(&store, 2);
    canceller.cancel();
    assert_eq!(cancelled.wait().unwrap_err().code, Code::Cancelled);
    wait_for_watchers(&store, 1);
    store.close().wait().unwrap();
    assert_eq!(closed.wait().unwrap_err().code, Code::Closed);
}

#[test]
fn a_quiet_watch_continues_after_an_outage_although_other_keys_were_compacted() {
    let folder = Folder::new();
    folder.expect_elections();
    let [one, two, three] = three(&folder);
    let mut watch = one.watch(KeyRange::key("quiet")).wait().unwrap();
    assert!(watch.next_timeout(Duration::ZERO).is_none());
    wait_for_watchers(&one, 1);
    let newest = (0..5).map(|_| eventually("a write", || one.put("busy", "").wait().ok())).max();
    eventually("a compaction", || one.compact(newest?).wait().ok());

    for store in &[two, three] {
        store.close().wait().unwrap();
    }
    assert_eq!(watch.next().unwrap().unwrap_err().code, Code::NoLeader);
    assert!(Some(watch.revision()) >= newest);
    let _two = open(&folder, 2, 3);
    eventually("a write", || one.put("quiet", "now").wait().ok());
    assert_eq!(eventually("the event", || watch.next().unwrap().ok()).item.value, "now");
}
