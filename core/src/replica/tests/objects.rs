//! What a replica does for the library's own state machines that evaluate.

use bytes::Bytes;

use super::world::*;
use crate::machine::standing::{ClassFit, EVALUATES_FROM_LEVEL, Standing};
use crate::machine::{Evaluation, MachineKind};
use crate::replica::*;
use crate::types::error::{Code, Outcome};
use crate::types::ids::NodeId;
use crate::types::status::Role;

const ALL: &[NodeId] = &[1, 2, 3];

fn formed(level_of_third: u32) -> World {
    formed_as(MachineKind::InMemory, level_of_third)
}

fn formed_as(machine_kind: MachineKind, level_of_third: u32) -> World {
    let mut world = World::default();
    for &node_id in ALL {
        let mut options = options(node_id, ALL);
        options.evaluates_from = Some(EVALUATES_FROM_LEVEL);
        options.machine_kind = machine_kind;
        options.group_mut().retained_entries = 100;
        if node_id == 3 {
            options.feature_level = level_of_third;
        }
        world.add(options).unwrap();
        set_fit(&mut world, node_id, ClassFit::Fits);
    }
    world.settle();
    world.elect(1);
    world
}

fn set_fit(world: &mut World, node_id: NodeId, fit: ClassFit) {
    world.node_mut(node_id).standing = Some(Standing { fit, ..Standing::default() });
}

fn ask(world: &mut World, node_id: NodeId, text: &'static str, key: Option<u128>) -> u64 {
    let payload = Payload::from(Bytes::from(text)).with_key(key.map(EntryKey::given).map(Box::new));
    let call = world.call(node_id);
    let proposals = vec![(payload, call)];
    let event = ReplicaEvent::Propose { proposals, timeout_ticks: 1_000, expected_term: None };
    world.step(node_id, event);
    call
}

#[test]
fn proposals_are_commands_below_level_3_and_requests_from_then_on() {
    let mut world = formed(2);
    set_fit(&mut world, 1, ClassFit::Differs("it counts only with effects".into()));
    ask(&mut world, 2, "a", None);
    world.run(&[ALL], 40);
    assert_eq!(world.status(1).role, Role::Leader);
    set_fit(&mut world, 1, ClassFit::Fits);
    world.crash(3);
    world.node_mut(3).options.feature_level = 3;
    world.restart(3).unwrap();
    world.run(&[ALL], 40);
    ask(&mut world, 2, "b", None);
    world.settle();
    assert_eq!(world.applied(3), ["a", "b@1"]);
}

#[test]
fn the_log_of_a_state_on_disk_keeps_no_command_once_the_level_has_risen() {
    let mut world = formed_as(MachineKind::OnDisk, 2);
    let call = ask(&mut world, 2, "a", None);
    world.run(&[ALL], 5);
    let index = world.outcome(call).as_ref().unwrap().index;
    for node_id in ALL {
        world.sync_machine(*node_id);
    }
    assert!(world.status(1).first_index <= index);
    world.crash(3);
    world.node_mut(3).options.feature_level = 3;
    world.restart(3).unwrap();
    world.run(&[ALL], 60);
    assert!(ALL.iter().all(|node_id| world.status(*node_id).first_index > index));
}

#[test]
fn a_refusal_is_a_rejection_and_leaves_its_key_free() {
    let mut world = formed(3);
    let refused = ask(&mut world, 2, "no", Some(1));
    world.settle();
    assert_eq!(world.code(refused), (Code::EntryRefused, Outcome::Rejected));
    ask(&mut world, 2, "a", Some(1));
    world.settle();
    assert_eq!(world.applied(3), ["a@0"]);
}

#[test]
fn an_effect_may_answer_no_request_and_the_same_requests_come_again() {
    let mut world = formed(3);
    let first = ask(&mut world, 1, "first", None);
    let calls = ["a", "b"].map(|text| ask(&mut world, 1, text, None));
    let has_both = |world: &World| {
        let work = world.node(1).work.front();
        matches!(work, Some(MachineWork::Evaluate { batch }) if batch.requests.len() == 2)
    };
    world.run_until(has_both);
    world.node_mut(1).work.pop_front();
    world.step(1, ReplicaEvent::Evaluated { result: Ok(Evaluation::new(Vec::new(), "part")) });
    world.settle();
    assert!(world.has_succeeded(first) && calls.iter().all(|call| world.has_succeeded(*call)));
    assert_eq!(world.applied(3), ["first@0", "part", "a@2,b@2"]);
}

#[test]
fn a_class_that_migrates_evaluates_only_when_none_that_fits_answers() {
    let mut world = formed(3);
    world.run(&[ALL], 3);
    set_fit(&mut world, 1, ClassFit::Migrates);
    set_fit(&mut world, 2, ClassFit::Migrates);
    world.drain(1);
    ask(&mut world, 1, "a", None);
    assert!(world.node(1).work.is_empty());
    world.run(&[ALL], 40);
    assert_eq!(world.status(3).role, Role::Leader);
    world.crash(3);
    ask(&mut world, 1, "b", Some(1));
    world.run(&[&[1, 2]], 80);
    assert_eq!(world.applied(2), ["a@0", "b@1"]);
}

#[test]
fn a_class_that_differs_hands_over() {
    let mut world = formed(3);
    set_fit(&mut world, 1, ClassFit::Differs("why".into()));
    world.run(&[ALL], 40);
    assert_eq!(world.status(1).role, Role::Follower);
}

#[test]
fn a_conversion_has_no_timeout_and_a_snapshot_follows_it() {
    let mut world = formed(3);
    set_fit(&mut world, 1, ClassFit::Converts);
    let call = ask(&mut world, 1, "a", None);
    for _ in 0..200 {
        world.step(1, ReplicaEvent::EvaluationObserved);
    }
    world.settle();
    let snapshot_index = world.outcome(call).as_ref().unwrap().index;
    world.node_mut(1).standing = Some(Standing { snapshot_index, ..Standing::default() });
    world.run(&[ALL], 3);
    assert_eq!(world.status(1).first_index, snapshot_index + 1);
}
