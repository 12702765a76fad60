//! The replicated state alone: what no timing of a cluster can change. This file is compiled twice,
//! so that each test runs in memory and on disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::Outcome;
use crate::disk::MemoryDisk;
use crate::os::lock::RwLock;
use crate::store::command::MACHINE_VERSION;
use crate::store::{Compare, Cursor, EventKind, EventPage, Item, KeyRange, LimitChanges};
use crate::store::{Operation, Page, Query};
use crate::types::ids::Uuid;

fn is_on_disk() -> bool {
    module_path!().ends_with("on_disk")
}

pub(super) fn file_on(disk: &MemoryDisk) -> StoreFile {
    StoreFile::new(Arc::new(disk.clone()), (1, Uuid([1; 16])), 1, 1 << 20)
}

/// A state, and the index of its last entry.
pub(super) struct Log {
    pub state: RwLock<StoreState>,
    pub index: Index,
}

impl Default for Log {
    fn default() -> Log {
        if is_on_disk() {
            return Log::open(&MemoryDisk::new()).unwrap();
        }
        Log::in_memory()
    }
}

fn restore(snapshot: &[u8]) -> Result<StoreState> {
    if is_on_disk() {
        return file_on(&MemoryDisk::new()).restore(snapshot, 0, || ());
    }
    StoreState::restore(snapshot)
}

impl Log {
    pub fn in_memory() -> Log {
        Log { state: RwLock::new(StoreState::default()), index: 0 }
    }

    pub fn open(disk: &MemoryDisk) -> Result<Log> {
        file_on(disk).open().map(|(state, index)| Log { state: RwLock::new(state), index })
    }

    pub fn apply_data(&mut self, data: &[u8]) -> Bytes {
        self.apply_in(MACHINE_VERSION, data)
    }

    fn apply_in(&mut self, machine_version: u64, data: &[u8]) -> Bytes {
        self.index += 1;
        let entry = AppliedEntry::new(self.index, Bytes::copy_from_slice(data));
        let mut state = self.state.write();
        let result = state.apply(&AppliedEntry { machine_version, ..entry });
        state.take_lease_changes();
        result
    }

    pub fn sweep(&self) {
        self.state.write().keyspace.sweep(usize::MAX, 0);
    }

    fn versions(&self) -> Vec<Bytes> {
        let state = self.state.read();
        let versions = state.keyspace.versions(b"", 0);
        versions.map(|record| Bytes::copy_from_slice(record.key())).collect()
    }

    pub fn apply(&mut self, command: Command) -> Result<Response> {
        Response::decode(&self.apply_data(&command.encode()?))
    }

    pub fn txn(&mut self, txn: impl Into<Txn>) -> Result<Response> {
        self.apply(Command::Txn { txn: txn.into(), applied_index: self.index })
    }

    fn grant(&mut self, is_lock: bool) -> Result<LeaseId> {
        match self.apply(Command::Grant { ttl_ms: 1000, is_lock })? {
            Response::Granted(id) => Ok(id),
            other => panic!("{other:?}"),
        }
    }

    fn form(&mut self, formation: u8, has_predecessor: bool, unix_time_us: u64) {
        let formation = [formation; 16];
        self.apply(Command::Form { formation, has_predecessor, unix_time_us }).unwrap();
    }

    pub fn status(&self) -> StoreStatus {
        self.state.read().status()
    }

    pub fn items_at(&self, revision: Revision) -> Vec<Item> {
        let state = self.state.read();
        let [mut reversed, items] = [true, false].map(|reverse| {
            let query = Query::new(KeyRange::all()).with_revision(revision).with_reverse(reverse);
            let mut scan = state.keyspace.begin_scan(&query, usize::MAX).unwrap();
            while !state.keyspace.continue_scan(&mut scan, 3) {}
            scan.page.items
        });
        reversed.reverse();
        assert_eq!(reversed, items);
        items
    }

    fn changes(&self, after: Revision) -> Result<EventPage> {
        self.part(&KeyRange::all(), Cursor::after(after), usize::MAX)
    }

    fn part(&self, range: &KeyRange, from: Cursor, examined_max: usize) -> Result<EventPage> {
        let read = HistoryRead { range: range.clone(), from, examined_max };
        self.state.read().keyspace.read_history(&read)
    }

    fn prepare(&self) -> StateSnapshot {
        StateSnapshot::of(&self.state.read())
    }

    fn save(&self, snapshot: StateSnapshot) -> Vec<u8> {
        let mut bytes = Vec::new();
        snapshot.write(&self.state, &mut bytes).unwrap();
        bytes
    }

    pub fn bytes(&self) -> Vec<u8> {
        self.save(self.prepare())
    }

    fn restored(&self) -> Log {
        Log { state: RwLock::new(restore(&self.bytes()).unwrap()), index: self.index }
    }
}

pub(super) struct Random(pub u64);

impl Random {
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) % bound
    }

    fn operation(&mut self, leases: u64) -> Operation {
        let key = format!("{}{}", self.below(3), self.below(4));
        match self.below(12) {
            0 => Operation::Delete(KeyRange::prefix(&key[..1])),
            1 | 2 => Operation::delete(key),
            3 => Operation::increment(key, 1),
            4 => Operation::get(key),
            5 => Operation::put_with_lease(key, "7", self.below(leases + 1)),
            6 => Operation::put_with_ttl(key, "", Duration::from_secs(1)),
            7 => {
                let query = Query::new(KeyRange::prefix(&key[..1])).with_limit(2);
                Operation::Get(query.with_reverse(true))
            }
            _ => Operation::put(key, "x".repeat(self.below(700) as usize)),
        }
    }

    /// It may be invalid.
    pub fn command(&mut self, log: &Log) -> Command {
        let status = log.status();
        let leases = log.state.read().leases.last_id();
        match self.below(24) {
            0 => Command::Grant { ttl_ms: 1000, is_lock: false },
            1 => Command::Revoke(self.below(leases + 1)),
            2 => Command::Renew(vec![self.below(leases + 1)]),
            3 => Command::Compact(status.revision.saturating_sub(self.below(8))),
            4 => Command::ExpireKeys(log.index.saturating_sub(self.below(40))),
            23 => {
                let after = log.state.read().clock.last().index + self.below(2);
                Command::Tick { after, elapsed_ms: self.below(500) }
            }
            kind => {
                let operations: Vec<_> =
                    (0..=self.below(3)).map(|_| self.operation(leases)).collect();
                let txn = Txn::new().when([Compare::exists("00")]).then(operations);
                let mut txn = txn.otherwise([self.operation(leases)]);
                txn.idempotency_key = (kind < 8).then(|| self.below(50).to_string().into());
                Command::Txn { txn, applied_index: log.index }
            }
        }
    }
}

/// One member is in memory and never sweeps, one always does, and one is restored from its snapshot
/// all the time.
#[test]
fn members_answer_alike_however_they_have_swept_and_restored() {
    for seed in 1..=if is_on_disk() { 2 } else { 6 } {
        let mut random = Random(seed);
        let mut logs = [Log::in_memory(), Log::default(), Log::default()];
        let limits = Limits { quota_bytes: 9000, idempotency_bytes_max: 1024, ..Limits::default() };
        for log in logs.iter_mut() {
            let _ = log.apply(Command::SetLimits(limits.into()));
        }
        let mut past = BTreeMap::new();
        let mut pinned = None;
        let mut refusals = Vec::new();
        for step in 0..700 {
            let Ok(data) = random.command(&logs[0]).encode() else { continue };
            let before = StoreStatus { applied_index: logs[0].index + 1, ..logs[0].status() };
            let results = logs.each_mut().map(|log| log.apply_data(&data));
            let at = format!("seed {seed}, step {step}");
            assert!(results.iter().all(|result| *result == results[0]), "{at}");
            if let Err(refusal) = Response::decode(&results[0]) {
                assert_eq!(logs[0].status(), before, "{at}");
                refusals.push(refusal.code);
            }
            logs[1].sweep();
            if !is_on_disk() || step % 16 == 0 {
                logs[2] = logs[2].restored();
            }

            let status = logs[0].status();
            let oldest = status.compacted_revision.max(1);
            let items = logs[0].items_at(0);
            assert_eq!(*past.entry(status.revision).or_insert(items.clone()), items, "{at}");
            for log in &logs {
                assert_eq!((log.status(), log.bytes()), (status, logs[0].bytes()), "{at}");
                assert_eq!(&log.items_at(oldest), past.get(&oldest).unwrap_or(&vec![]), "{at}");
                assert_eq!(log.changes(oldest - 1).unwrap(), logs[0].changes(oldest - 1).unwrap());
            }
            if step % 50 == 0
                && let Some((snapshot, expected)) =
                    pinned.replace((logs[1].prepare(), logs[1].bytes()))
            {
                assert_eq!(logs[1].save(snapshot), expected, "{at}");
            }
        }
        for code in [Code::QuotaExceeded, Code::LeaseLost, Code::InvalidArgument] {
            assert!(refusals.contains(&code), "seed {seed} never met {code}");
        }
    }
}

#[test]
fn no_bytes_make_apply_fail_and_no_part_of_a_snapshot_is_accepted() {
    let mut random = Random(1);
    let mut log = Log::default();
    for _ in 0..20_000 {
        let Ok(data) = random.command(&log).encode() else { continue };
        let mut data = data.to_vec();
        let position = random.below(data.len() as u64) as usize;
        match random.below(3) {
            0 => data.truncate(position),
            1 => data[position] = random.below(256) as u8,
            _ => drop(data.splice(position..position, [0xff; 9])),
        }
        let refusal = Response::decode(&log.apply_data(&data)).err();
        assert_ne!(refusal.map(|error| error.code), Some(Code::NewerFormat));
    }
    log.apply(Command::Compact(log.status().revision)).ok();
    let bytes = log.bytes();
    assert!(
        (0..bytes.len())
            .step_by(if is_on_disk() { 997 } else { 7 })
            .all(|length| restore(&bytes[..length]).is_err())
    );
}

#[test]
fn a_sweep_frees_what_was_compacted() {
    let mut log = Log::default();
    for number in 0..100 {
        log.txn(Operation::put(format!("{}", number % 10), "v")).unwrap();
    }
    log.txn(Operation::Delete(KeyRange::all())).unwrap();
    log.txn(Operation::put("last", "v")).unwrap();
    log.apply(Command::Compact(log.status().revision)).unwrap();
    log.sweep();
    assert_eq!(log.versions(), ["last"]);
}

#[test]
fn a_slow_snapshot_keeps_the_versions_that_it_writes_and_no_others() {
    let mut log = Log::default();
    log.txn(Operation::put("k", "saved")).unwrap();
    let snapshot = log.prepare();
    let expected = log.bytes();
    for number in 0..100 {
        log.txn(Operation::put("k", "later")).unwrap();
        log.txn(Operation::put(format!("{number}"), "later")).unwrap();
        log.txn(Operation::Delete(KeyRange::all())).unwrap();
    }
    let versions = |log: &mut Log| {
        log.txn(Operation::put("last", "")).unwrap();
        log.apply(Command::Compact(log.status().revision)).unwrap();
        log.sweep();
        log.versions().iter().filter(|key| **key != "last").count()
    };
    assert_eq!((versions(&mut log), log.items_at(0).len()), (2, 1));
    assert_eq!(log.save(snapshot), expected);
    assert_eq!(versions(&mut log), 0);
}

#[test]
fn a_read_examines_what_it_returns_and_neither_the_rest_nor_deleted_keys() {
    let mut log = Log::default();
    for key in 0..3000_u16 {
        log.txn(Operation::put(key.to_be_bytes(), "v")).unwrap();
    }
    log.txn(Operation::Delete(KeyRange::between([0], 1000_u16.to_be_bytes()))).unwrap();
    let first = Query::new(KeyRange::all()).with_limit(10);
    // With the keys that each examines, and its count. The eleventh shows that there are more.
    let cases = [
        (first.clone(), 11, 10),
        (first.clone().with_keys_only(true), 11, 10),
        (first.clone().with_revision(2001), 11, 10),
        (first.clone().with_count(true), 2000, 2000),
        (first.with_count(true).with_revision(3001), 3000, 3000),
    ];
    for log in [log.restored(), log] {
        let keyspace = &log.state.read().keyspace;
        for (query, examined, count) in &cases {
            let mut scan = keyspace.begin_scan(query, usize::MAX).unwrap();
            assert!(keyspace.continue_scan(&mut scan, *examined), "{query:?}");
            let Page { items, more, .. } = &scan.page;
            assert_eq!((items.len(), *more, scan.page.count), (10, true, *count), "{query:?}");
        }
    }
}

#[test]
fn the_keys_beyond_a_limit_count_toward_the_reads_of_a_transaction_only_if_they_are_counted() {
    let mut log = Log::default();
    for key in 0..8000_u16 {
        log.txn(Operation::put(key.to_be_bytes(), "")).unwrap();
    }
    let reads = |count| {
        let first = Query::new(KeyRange::all()).with_limit(1).with_count(count);
        Txn::new().then(vec![Operation::Get(first); 128])
    };
    log.txn(reads(false)).unwrap();
    assert_eq!(log.txn(reads(true)).unwrap_err().code, Code::TooLarge);
}

/// etcd #18089 and #19179.
#[test]
fn the_transaction_of_a_reader_cannot_pass_over_absent_keys_without_end() {
    let mut log = Log::default();
    for high in 0..100 {
        log.txn(Txn::new().then((0..100).map(|low| Operation::put([high, low], "")))).unwrap();
    }
    let read = |count| {
        let get = Operation::Get(Query::new(KeyRange::all()).with_revision(1));
        let command = Command::Txn { txn: Txn::new().then(vec![get; count]), applied_index: 0 };
        let state = log.state.read();
        let mut read = state.begin_read(&command.encode().unwrap())?;
        while !read.is_complete() {
            read.step(&state.keyspace)?;
        }
        Ok::<_, Error>(read.result)
    };
    read(2).unwrap();
    assert_eq!(read(128).unwrap_err().code, Code::TooLarge);
}

#[test]
fn the_transaction_of_a_reader_sees_one_revision_while_writes_go_on_between_its_steps() {
    let mut log = Log::default();
    for high in 0..30 {
        log.txn(Txn::new().then((0..100).map(|low| Operation::put([high, low], "old")))).unwrap();
    }
    let count = Query::new(KeyRange::all()).with_limit(1).with_count(true);
    let txn = Txn::new().then([Operation::Get(count), Operation::get([29, 99])]);
    let expected = log.txn(txn.clone()).unwrap();
    let command = Command::Txn { txn, applied_index: 0 }.encode().unwrap();
    let mut read = log.state.read().begin_read(&command).unwrap();
    let mut steps = 0;
    while !read.is_complete() {
        log.txn(Operation::Delete(KeyRange::prefix([29 - steps]))).unwrap();
        log.apply(Command::Compact(log.status().revision)).unwrap();
        log.sweep();
        read.step(&log.state.read().keyspace).unwrap();
        steps += 1;
    }
    assert!(steps > 3);
    assert_eq!(Response::Txn(read.result), expected);
}

#[test]
fn a_deletion_at_the_compacted_revision_is_still_an_event_also_after_a_restore() {
    let mut log = Log::default();
    log.txn(Operation::put("k", "v")).unwrap();
    log.txn(Operation::delete("k")).unwrap();
    log.apply(Command::Compact(3)).unwrap();
    log.sweep();
    for log in [log.restored(), log] {
        let [event] = &log.changes(2).unwrap().events[..] else { panic!("there is one event") };
        assert_eq!(event.kind, EventKind::Delete);
        assert_eq!(event.previous.as_ref().unwrap().value, "v");
        assert_eq!(log.changes(1).unwrap_err().code, Code::Compacted);
    }
}

#[test]
fn a_large_revision_is_read_in_limited_parts_also_if_another_member_continues() {
    let mut log = Log::default();
    for key in 0..2500_u16 {
        log.txn(Operation::put(key.to_be_bytes(), vec![0; if key < 5 { 600_000 } else { 0 }]))
            .unwrap();
    }
    log.txn(Operation::Delete(KeyRange::all())).unwrap();
    log.txn(Operation::put("later", "")).unwrap();
    let mut cursor = Cursor::after(2501);
    let mut parts = Vec::new();
    let mut keys = Vec::new();
    for log in [&log, &log.restored()].into_iter().cycle().take(6) {
        let EventPage { events, next } = log.part(&KeyRange::all(), cursor, usize::MAX).unwrap();
        parts.push((events.len(), next.revision));
        keys.extend(events.into_iter().map(|event| event.item.key));
        cursor = next;
    }
    assert_eq!(parts, [(2, 2501), (2, 2501), (1000, 2501), (1000, 2501), (496, 2502), (1, 2503)]);
    assert!(keys.is_sorted_by(|one, next| one < next));

    let one_key = log.part(&KeyRange::key([0, 0]), Cursor::after(2501), 1).unwrap();
    assert_eq!((one_key.events.len(), one_key.next), (1, Cursor::after(2502)));
}

/// etcd #15247.
#[test]
fn the_expiry_of_a_deposed_leader_does_not_end_a_lease_that_was_renewed_since() {
    let mut log = Log::default();
    let id = log.grant(false).unwrap();
    let late = Command::Expire(vec![(id, log.index)]);
    log.apply(Command::Renew(vec![id])).unwrap();
    let current = Command::Expire(vec![(id, log.index)]);
    for (expire, leases) in [(late, 1), (current, 0)] {
        log.apply(expire).unwrap();
        assert_eq!((log.status().leases, log.status().revision), (leases, 1));
    }
}

#[test]
fn an_attempt_that_outlives_its_idempotency_key_has_no_effect() {
    let mut log = Log::default();
    let txn = Txn::from(Operation::increment("n", 1)).with_idempotency_key("once");
    let attempt = Command::Txn { txn, applied_index: 0 };
    log.apply(attempt.clone()).unwrap();
    log.apply(Command::ExpireKeys(log.index)).unwrap();
    let error = log.restored().apply(attempt).unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::OutcomeLost, Outcome::Unknown));
}

#[test]
fn a_full_table_refuses_new_idempotency_keys_and_evicts_none() {
    let mut log = Log::default();
    let limits = Limits { idempotency_bytes_max: 1024, ..Limits::default() };
    log.apply(Command::SetLimits(limits.into())).unwrap();
    let add = |key: u8| Txn::from(Operation::increment("n", 1)).with_idempotency_key([key]);
    let results: Vec<_> = (0..8).map(|key| log.txn(add(key)).map_err(|error| error.code)).collect();
    assert_eq!(results[6..], [Err(Code::QuotaExceeded), Err(Code::QuotaExceeded)]);
    assert_eq!(log.txn(add(0)).map_err(|error| error.code), results[0]);
    assert_eq!(log.items_at(0)[0].value, "6");
}

#[test]
fn a_formation_with_a_predecessor_begins_once_even_if_the_clock_is_behind() {
    let mut log = Log::default();
    log.form(1, false, 5000);
    let old = log.grant(true).unwrap();
    log.txn(Operation::put_with_lease("k", "v", old)).unwrap();
    assert_eq!(log.status().revision, 2);

    log.form(2, true, 0);
    let formed = log.status();
    assert_eq!((formed.keys, log.changes(3).unwrap_err().code), (0, Code::Compacted));
    assert_eq!(log.restored().grant(true).unwrap_err().code, Code::Busy);
    let new = log.grant(false).unwrap();
    log.form(2, true, 9000);
    assert!(new > old && log.state.read().leases.get(new).is_some());
    assert_eq!(log.status().revision, formed.revision);
}

#[test]
fn a_full_store_accepts_a_transaction_that_deletes_more_than_it_puts() {
    let mut log = Log::default();
    log.txn(Operation::put("mail", [0; 5000])).unwrap();
    log.txn(Operation::put("note", "")).unwrap();
    log.apply(Command::SetLimits(Limits { quota_bytes: 4096, ..Limits::default() }.into()))
        .unwrap();
    let replace = |key, bytes| {
        Txn::new().then([Operation::delete(key), Operation::put("sent", vec![0; bytes])])
    };
    assert_eq!(log.txn(replace("note", 1)).unwrap_err().code, Code::QuotaExceeded);
    log.txn(replace("mail", 1)).unwrap();
}

#[test]
fn the_lease_of_a_put_with_a_ttl_ends_with_its_key_and_deletes_it() {
    let mut log = Log::default();
    let put = |key| Operation::put_with_ttl(key, "v", Duration::from_secs(1));
    for _ in 0..3 {
        log.txn(Txn::new().then([put("a"), put("b"), put("c")])).unwrap();
    }
    log.txn(Txn::new().then([put("d"), Operation::increment("a", 1)])).unwrap_err();
    assert_eq!(log.status().leases, 3);
    log.txn(Txn::new().then([Operation::delete("a"), Operation::put("b", "")])).unwrap();
    let mut log = log.restored();
    assert_eq!(log.status().leases, 1);
    let lease = log.items_at(0)[1].lease;
    log.apply(Command::Expire(vec![(lease, 3)])).unwrap();
    assert_eq!((log.status().leases, log.items_at(0).len()), (0, 1));
}

#[test]
fn the_limit_on_operations_can_be_raised_and_survives_a_snapshot() {
    let mut log = Log::default();
    let puts =
        |count: u16| Txn::new().then((0..count).map(|it| Operation::put(it.to_be_bytes(), "")));
    assert!(log.txn(puts(129)).unwrap_err().message.contains("raise `operations_max`"));
    let raised = LimitChanges { operations_max: Some(5000), ..LimitChanges::default() };
    log.apply(Command::SetLimits(raised)).unwrap();
    let mut log = log.restored();
    assert_eq!(log.txn(puts(5001)).unwrap_err().code, Code::TooLarge);
    let twice = puts(4000).then([Operation::Delete(KeyRange::prefix([7]))]);
    assert_eq!(log.txn(twice).unwrap_err().code, Code::InvalidArgument);
    log.txn(puts(5000)).unwrap();
    // A refusal undoes more changes than one step of a deletion makes.
    let refused =
        [Operation::Delete(KeyRange::between([0], [99])), Operation::put_with_lease([99], "", 7)];
    let before = log.items_at(0);
    assert_eq!(log.txn(Txn::new().then(refused)).unwrap_err().code, Code::LeaseLost);
    assert_eq!((before.len(), log.items_at(0)), (5000, before));
}

#[test]
fn what_an_older_member_cannot_read_has_no_effect_under_its_version() {
    let mut log = Log::default();
    let txn = |operation: Operation| Command::Txn { txn: operation.into(), applied_index: 0 };
    for command in [
        txn(Operation::put_with_ttl("k", "v", Duration::from_secs(1))),
        txn(Operation::Get(Query::new(KeyRange::all()).with_reverse(true))),
        Command::SetLimits(LimitChanges { operations_max: Some(200), ..LimitChanges::default() }),
    ] {
        let result = log.apply_in(0, &command.encode().unwrap());
        assert_eq!(Response::decode(&result).unwrap_err().code, Code::Unsupported);
    }
    let local = txn(Operation::Get(Query::new(KeyRange::key("k")).with_local(true)));
    assert_eq!(local.encode().unwrap(), b"\xf7\x02\0\0\x01\0\0\x01k\0\0\0\0\x01\0\0\0"[..]);
}
