//! The leader's draft of an object, and the effects that it leaves.

use std::collections::BTreeMap;

use libraft::Bytes;
use libraft::internals::lock::Mutex;
use libraft::machine::{Alarm, AppliedEntry, Batch};
use libraft_shared::objects::{Class, Draft, ObjectMachine, Outcome, Record, SharedObject, Step};

const TABLE: &[u8] = b"t";

fn record(identity: u64, value: Vec<u8>) -> Record {
    Record { identity: identity.to_string().into(), key: Bytes::new(), value: value.into() }
}

fn records(draft: &Draft) -> BTreeMap<Bytes, Bytes> {
    let all = std::iter::successors(draft.next(TABLE, None, false), |(position, _)| {
        draft.next(TABLE, Some(*position), false)
    });
    all.map(|(_, it)| (it.identity.clone(), it.value.clone())).collect()
}

/// Runs `count` commands, whose changes stay if `command` returns true. Returns their effect.
fn evaluate(
    machine: &mut ObjectMachine,
    count: usize,
    mut command: impl FnMut(&mut Draft) -> bool,
) -> Bytes {
    let requests = vec![Bytes::from("call"); count];
    machine.begin_batch(Batch { requests, index: 1, term: 1, machine_version: 0, time_ms: 0 });
    while let Some(step) = machine.next_step() {
        let stays = matches!(step, Step::Prepare { .. }) || command(machine.draft().unwrap());
        machine.end_step(if stays { Outcome::Returned } else { Outcome::Raised }(Bytes::new()));
    }
    machine.end_batch().effect
}

#[test]
fn each_command_sees_and_leaves_only_the_changes_of_those_that_have_returned() {
    let mut seed = 1u64;
    let mut below = |limit: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) % limit
    };
    let mut machine = ObjectMachine::new(Class::default(), Alarm::new());
    let mut expected = BTreeMap::new();
    for _ in 0..30 {
        let effect = evaluate(&mut machine, 20, |draft| {
            assert_eq!(records(draft), expected);
            for _ in 0..below(4) {
                // Values of one letter share heads and tails of any length.
                let mut value = vec![b'a'; 1 + below(900) as usize];
                let changed = below(value.len() as u64) as usize;
                value[changed] = b'b';
                match below(10) {
                    0 => draft.replace(TABLE, vec![record(below(8), value)]),
                    1 | 2 => drop(draft.remove(TABLE, &record(below(8), value).identity)),
                    _ => drop(draft.put(TABLE, record(below(8), value))),
                }
            }
            let stays = below(3) > 0;
            if stays {
                expected = records(draft);
            }
            stays
        });
        machine.apply([(1, &effect[..])]).unwrap();
    }
}

#[test]
fn an_effect_is_brief_unless_it_may_touch_many_bytes() {
    let object =
        SharedObject(Mutex::new(ObjectMachine::new(Class::default(), Alarm::new())).into());
    let is_brief = |command: &dyn Fn(&mut Draft)| {
        let data = evaluate(&mut object.0.lock(), 1, |draft| {
            command(draft);
            true
        });
        let entry = AppliedEntry { is_effect: true, ..AppliedEntry::new(1, data.clone()) };
        let is_brief = object.is_brief(&[entry]);
        object.0.lock().apply([(1, &data[..])]).unwrap();
        is_brief
    };
    let put =
        |identity, bytes| move |it: &mut Draft| _ = it.put(TABLE, record(identity, vec![0; bytes]));
    assert!(!is_brief(&put(1, 10)), "the state begins");
    assert!(is_brief(&put(1, 11)) && is_brief(&put(2, 10)));
    assert!(!is_brief(&put(3, 100_000)));
    assert!(!is_brief(&put(3, 100_001)), "one more byte copies the record");
    assert!(!is_brief(&|draft| draft.replace(TABLE, Vec::new())));
    assert!(!object.is_brief(&[AppliedEntry::new(1, "")]), "a command");
}

#[test]
fn an_effect_has_one_update_of_a_record_however_often_a_command_assigns_it() {
    let mut machine = ObjectMachine::new(Class::default(), Alarm::new());
    let effect = evaluate(&mut machine, 1, |draft| {
        for number in 0..10_000u32 {
            draft.put(TABLE, record(1, number.to_string().into()));
        }
        true
    });
    assert!(effect.len() < 100, "{} bytes", effect.len());
}
