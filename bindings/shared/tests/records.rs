//! The state of a replicated object, whatever its language.

use libraft::Bytes;
use libraft::machine::{Alarm, Batch};
use libraft_shared::objects::{
    Class, Draft, ObjectMachine, Outcome, Record, SNAPSHOT_MAGIC, SnapshotLoader, Step,
};

const TABLE: &[u8] = b".items";

fn machine() -> ObjectMachine {
    ObjectMachine::new(Class { language: "tests".into(), ..Class::default() }, Alarm::new())
}

fn record(key: u8, value: impl Into<Bytes>) -> Record {
    Record { identity: vec![key].into(), key: Bytes::new(), value: value.into() }
}

/// Runs a command, and returns its effect.
fn command(leader: &mut ObjectMachine, mut run: impl FnMut(&mut Draft) -> Outcome) -> Bytes {
    leader.begin_batch(Batch::new(1, ["call"]));
    while let Some(step) = leader.next_step() {
        let outcome = match step {
            Step::Prepare { .. } => Outcome::Returned(Bytes::new()),
            Step::Call { .. } => run(leader.draft().unwrap()),
        };
        leader.end_step(outcome);
    }
    let effect = leader.end_batch().effect;
    leader.apply([(2, &effect[..])]).unwrap();
    effect
}

fn records(machine: &mut ObjectMachine) -> Vec<Record> {
    machine.begin_query(b"{}");
    let draft = machine.draft().unwrap();
    let first = draft.next(TABLE, None, false);
    let all =
        std::iter::successors(first, |(position, _)| draft.next(TABLE, Some(*position), false));
    all.map(|(_, record)| record.clone()).collect()
}

fn restored(snapshot: &[u8], chunk_bytes: usize) -> Option<ObjectMachine> {
    let mut loader = SnapshotLoader::default();
    for chunk in snapshot.strip_prefix(SNAPSHOT_MAGIC)?.chunks(chunk_bytes) {
        loader.push(chunk).ok()?;
    }
    let mut machine = machine();
    machine.restore(loader).ok()?;
    Some(machine)
}

struct Chance(u64);

impl Chance {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % end
    }

    /// Some bytes of `value` are replaced, in up to three places.
    fn edited(&mut self, value: &[u8]) -> Vec<u8> {
        let mut value = value.to_vec();
        for _ in 0..self.below(4) {
            let start = self.below(value.len() + 1);
            let end = value.len().min(start + self.below(60));
            let new = Vec::from_iter((0..self.below(300)).map(|_| self.below(3) as u8));
            value.splice(start..end, new);
        }
        value
    }

    /// Makes one change to the draft, and to the list that stands for its table.
    fn change(&mut self, draft: &mut Draft, list: &mut Vec<Record>) {
        let key = self.below(8) as u8;
        let position = list.iter().position(|record| record.identity[0] == key);
        match (self.below(6), position) {
            (0, Some(position)) => assert!(draft.remove(TABLE, &list.remove(position).identity)),
            (1, Some(position)) => {
                list[position..].rotate_left(1);
                list.truncate(self.below(12));
                draft.replace(TABLE, list.clone());
            }
            (_, Some(position)) => {
                list[position].value = self.edited(&list[position].value).into();
                draft.put(TABLE, list[position].clone());
            }
            (_, None) => {
                list.push(record(key, self.edited(b"")));
                draft.put(TABLE, list[list.len() - 1].clone());
            }
        }
    }
}

#[test]
fn a_follower_and_a_snapshot_have_the_changes_of_the_commands_that_returned() {
    for seed in 0..20 {
        let mut chance = Chance(seed);
        let mut leader = machine();
        let mut follower = machine();
        let mut expected = Vec::new();
        for _ in 0..200 {
            let effect = command(&mut leader, |draft| {
                let mut changed = expected.clone();
                for _ in 0..chance.below(4) {
                    chance.change(draft, &mut changed);
                }
                if chance.below(4) == 0 {
                    return Outcome::Raised(Bytes::new());
                }
                expected = changed;
                Outcome::Returned(Bytes::new())
            });
            follower.apply([(2, &effect[..])]).unwrap();
            assert_eq!(records(&mut follower), expected, "seed {seed}");
            let snapshot = Vec::from_iter(follower.snapshot().flatten());
            assert!(leader.snapshot().flatten().eq(snapshot.iter().copied()), "seed {seed}");
            follower = restored(&snapshot, 1 + chance.below(500)).unwrap();
        }
    }
}

#[test]
fn a_snapshot_does_not_change_and_one_that_is_cut_short_is_refused() {
    let mut leader = machine();
    let put = |value: &'static str| {
        move |draft: &mut Draft| {
            draft.put(TABLE, record(1, value));
            Outcome::Returned(Bytes::new())
        }
    };
    command(&mut leader, put("before"));
    let view = leader.snapshot();
    let effect = command(&mut leader, put("after"));
    let snapshot = Vec::from_iter(view.flatten());
    assert_eq!(records(&mut restored(&snapshot, 7).unwrap()), [record(1, "before")]);
    assert!((0..snapshot.len()).all(|end| restored(&snapshot[..end], 7).is_none()));
    assert!(machine().apply([(2, &effect[..])]).is_err());
}
