//! Tests of the planner, on inventories that are made up. The incarnation of a node's first
//! directory, and its raft id, are its node id.

use std::collections::BTreeMap;

use super::inventory::{StoredGroup, StoredReplica};
use super::plan::{RecoveryAction, RecoveryStep};
use super::{Inventory, Plan, plan};
use crate::catalog::rebuild::{CatalogListing, CatalogReplay, ListedGroup};
use crate::replica::{ConfiguredRole, MemberRecord, Membership};
use crate::types::charter::{Generation, generation_of, with_generation};
use crate::types::error::Code;
use crate::types::ids::{GroupId, Index, NodeId, RaftId, Term, Uuid};
use crate::types::message::PeerIdentity;

const CATALOG: GroupId = 1;
const GROUP: GroupId = 7;
const FIRST: Uuid = Uuid([0x81; 16]);
const SECOND: Uuid = Uuid([0x82; 16]);

fn directory(node_id: NodeId) -> PeerIdentity {
    PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) }
}

fn member(node_id: NodeId, role: ConfiguredRole) -> MemberRecord {
    MemberRecord::new(RaftId::new(node_id), directory(node_id), &format!("host:{node_id}"), role)
}

fn voters(nodes: &[NodeId]) -> Membership {
    let mut membership = Membership::new(RaftId::new(100));
    membership.members = nodes.iter().map(|id| member(*id, ConfiguredRole::Voter)).collect();
    membership
}

fn replica(node_id: NodeId, nodes: &[NodeId], last_entry: (Term, Index)) -> StoredReplica {
    StoredReplica {
        raft_id: RaftId::new(node_id),
        formation: FIRST,
        takes_part: true,
        memberships: vec![voters(nodes).to_bytes()],
        last_entry,
        has_state: true,
        ..StoredReplica::default()
    }
}

fn ordinary(replica: StoredReplica) -> StoredGroup {
    StoredGroup { replica: Some(replica), ..StoredGroup::default() }
}

fn chartered(generation: Generation, replica: StoredReplica) -> StoredGroup {
    let replica = StoredReplica { formation: with_generation(FIRST, generation), ..replica };
    StoredGroup { generation, catalog: CATALOG, data: "held".into(), ..ordinary(replica) }
}

fn catalog(node_id: NodeId, commit: Index, listing: CatalogListing) -> StoredGroup {
    let listing = Some(((1, commit), listing));
    let replica = StoredReplica { listing, ..replica(node_id, &[1, 2, 3], (1, commit)) };
    StoredGroup { catalog: CATALOG, ..ordinary(replica) }
}

fn listing(generation: Generation, nodes: &[NodeId]) -> CatalogListing {
    let members = voters(nodes).members.iter().map(MemberRecord::site).collect();
    let groups = [(GROUP, ListedGroup { generation, data: "listed".into(), members })].into();
    CatalogListing { groups, last_generation: generation, ..CatalogListing::default() }
}

fn node(node_id: NodeId, groups: impl IntoIterator<Item = (GroupId, StoredGroup)>) -> Inventory {
    Inventory {
        cluster: "tests".into(),
        directory: directory(node_id),
        is_marked: false,
        plans: Vec::new(),
        lost: Vec::new(),
        groups: groups.into_iter().collect(),
    }
}

/// A node with only this replica of the group.
fn with(replica: StoredReplica) -> Inventory {
    node(replica.raft_id.raw(), [(GROUP, ordinary(replica))])
}

/// The line of the group in the text of the plan, without the formation.
fn outcome(inventories: &[Inventory], lost: &[NodeId]) -> String {
    let plan = plan(inventories, lost).unwrap();
    let mut text = format!("{plan:#}");
    for decision in &plan.groups {
        if let RecoveryAction::Recovered { succession, .. } = &decision.action {
            text = text.replace(&format!(", as formation {}", succession.formation), "");
        }
    }
    Vec::from_iter(text.lines().filter_map(|line| line.strip_prefix("group 7: "))).join(" / ")
}

fn refusal(inventories: &[Inventory], lost: &[NodeId]) -> Code {
    plan(inventories, lost).unwrap_err().code
}

/// The groups and deletions that the catalog of a plan knows.
fn rebuilt(plan: &Plan) -> CatalogListing {
    let mut replay = CatalogReplay::new(None).unwrap();
    for (it, index) in plan.catalog_entries.iter().zip(2..) {
        replay.apply(index, it).unwrap();
    }
    replay.finish()
}

#[test]
fn a_group_is_kept_only_while_its_survivors_are_a_quorum() {
    let of = |node_id| with(replica(node_id, &[1, 2, 3], (1, 10 - node_id)));
    assert_eq!(outcome(&[of(1), of(2)], &[3]), "kept");
    assert!(plan(&[of(1), of(2)], &[3]).unwrap().steps_of(2).is_empty());
    assert_eq!(outcome(&[of(1), node(2, [])], &[3]), "kept", "node 2 has no log yet");

    let recovered = "recovered from node 1, up to index 9 of term 1";
    assert_eq!(outcome(&[of(1)], &[2, 3]), recovered);
    let emptied = PeerIdentity { node_id: 2, incarnation: Uuid([22; 16]) };
    let emptied = Inventory { directory: emptied, ..node(2, []) };
    assert_eq!(outcome(&[of(1), emptied.clone()], &[2, 3]), recovered);
    assert_eq!(plan(&[of(1), emptied], &[2, 3]).unwrap().lost, [directory(2), directory(3)]);
    let tombstone =
        StoredGroup { forgotten: [(FIRST, RaftId::new(2))].into(), ..StoredGroup::default() };
    assert_eq!(outcome(&[of(1), node(2, [(GROUP, tombstone)])], &[3]), recovered);
    let aside = with(StoredReplica { takes_part: false, ..replica(2, &[1, 2, 3], (1, 8)) });
    assert_eq!(outcome(&[of(1), aside], &[3]), format!("{recovered}; overwritten on node 2"));
}

#[test]
fn a_change_of_members_in_the_longest_log_needs_a_quorum_on_both_sides() {
    let mut joint = voters(&[1, 2, 3, 4, 5]);
    for member in &mut joint.members[..3] {
        member.outgoing = true;
    }
    joint.members[1].role = ConfiguredRole::Leaving as i32;
    joint.members[2].role = ConfiguredRole::Leaving as i32;
    let mut longest = replica(1, &[1, 2, 3], (1, 9));
    longest.memberships.push(joint.to_bytes());
    let of = |node_id| with(replica(node_id, &[1, 2, 3], (1, 8)));

    assert_eq!(outcome(&[with(longest.clone()), of(2), of(4)], &[3, 5]), "kept");
    for (other, lost) in [(2, [3, 4, 5]), (4, [2, 3, 5])] {
        let outcome = outcome(&[with(longest.clone()), of(other)], &lost);
        assert!(outcome.starts_with("recovered from node 1"), "{outcome}");
    }
}

#[test]
fn the_source_has_a_state_the_newest_formation_and_the_highest_term_and_index() {
    let all = [1, 2, 3, 4, 5];
    let lost = [3, 4, 5];
    let source = |first: &StoredReplica, second: &StoredReplica| {
        let plan = plan(&[with(first.clone()), with(second.clone())], &lost).unwrap();
        let RecoveryAction::Recovered { source, succession, .. } = &plan.groups[0].action else {
            return None;
        };
        let other = 3 - source;
        assert!(matches!(&plan.steps_of(*source)[..], [(GROUP, RecoveryStep::Continue(_))]));
        let steps = plan.steps_of(other);
        assert!(
            matches!(steps[..], [(_, RecoveryStep::GiveWay(it))] if it == succession.formation)
        );
        assert_eq!(succession.awaited, [member(other, ConfiguredRole::Voter).site()]);
        assert!([first, second].iter().all(|it| succession.predecessors.contains(&it.formation)));
        Some(*source)
    };
    let long = replica(1, &all, (2, 90));
    let later = replica(2, &all, (3, 10));
    let stateless = |replica: &StoredReplica| StoredReplica { has_state: false, ..replica.clone() };
    assert_eq!(source(&long, &later), Some(2));
    assert_eq!(source(&long, &replica(2, &all, (2, 91))), Some(2));
    assert_eq!(source(&long, &stateless(&later)), Some(1));
    let text = plan(&[with(long.clone()), with(stateless(&later))], &lost).unwrap().to_string();
    assert!(text.contains("Node 2 has later writes but no state: group 7"), "{text}");
    assert_eq!(source(&stateless(&long), &stateless(&later)), None);
    let newer =
        StoredReplica { formation: SECOND, predecessors: vec![FIRST], ..replica(2, &all, (1, 5)) };
    assert_eq!(source(&long, &newer), Some(2));
    assert_eq!(source(&long, &stateless(&newer)), Some(1));
}

#[test]
fn every_member_needs_an_inventory_or_a_name_among_the_lost() {
    let mut membership = voters(&[1, 2, 3]);
    membership.members.push(member(4, ConfiguredRole::Learner));
    let own =
        with(StoredReplica { memberships: vec![membership.to_bytes()], ..replica(1, &[], (1, 9)) });
    let error = plan(std::slice::from_ref(&own), &[2, 3]).unwrap_err();
    assert_eq!(error.code, Code::UnknownMember);
    assert!(error.message.contains("`--lost 2,3,4`"), "{error}");

    let emptied = PeerIdentity { node_id: 4, incarnation: Uuid([44; 16]) };
    let emptied = Inventory { directory: emptied, ..node(4, []) };
    assert_eq!(refusal(&[own.clone(), emptied], &[2, 3]), Code::UnknownMember);
    let later = Inventory { lost: vec![directory(4)], ..own };
    assert_eq!(plan(&[later], &[2, 3]).unwrap().lost, [2, 3, 4].map(directory));

    // It may hold the only replica of a group that the catalog lists.
    let own = node(1, [(CATALOG, catalog(1, 9, listing(5, &[4])))]);
    assert_eq!(refusal(&[own], &[2, 3]), Code::UnknownMember);
}

#[test]
fn a_node_that_has_forgotten_a_group_and_was_then_emptied_can_be_named_as_lost() {
    let mut membership = voters(&[1, 2, 3]);
    membership.members[2].mark_lost();
    let emptied = PeerIdentity { node_id: 3, incarnation: Uuid([33; 16]) };
    membership.members.push(MemberRecord::new(
        RaftId::new(4),
        emptied,
        "",
        ConfiguredRole::Learner,
    ));
    let own = StoredReplica { memberships: vec![membership.to_bytes()], ..replica(1, &[], (1, 9)) };
    let inventories = [with(own), Inventory { directory: emptied, ..node(3, []) }];
    assert_eq!(refusal(&inventories, &[2]), Code::UnknownMember);
    plan(&inventories, &[2, 3]).unwrap();
}

#[test]
fn inventories_that_contradict_each_other_make_no_plan() {
    let of = |node_id| with(replica(node_id, &[1, 2, 3], (1, 9)));
    assert_eq!(refusal(&[], &[1]), Code::InvalidArgument);
    assert_eq!(refusal(&[of(1), of(1)], &[2, 3]), Code::InvalidArgument);
    assert_eq!(refusal(&[of(1), of(2)], &[2, 3]), Code::InvalidArgument);
    let foreign = Inventory { cluster: "other".into(), ..of(2) };
    assert_eq!(refusal(&[of(1), foreign], &[3]), Code::InvalidArgument);
    let recovered = Inventory { lost: vec![directory(2)], ..of(1) };
    assert_eq!(refusal(&[recovered, of(2)], &[3]), Code::WrongIdentity);
    let unrelated = with(StoredReplica { formation: SECOND, ..replica(2, &[1, 2, 3], (1, 9)) });
    assert_eq!(refusal(&[of(1), unrelated], &[3]), Code::GroupExists);
}

#[test]
fn a_marked_directory_survives_only_alone_and_keeps_no_formation() {
    let marked = Inventory { is_marked: true, ..with(replica(1, &[1], (1, 9))) };
    assert_eq!(refusal(&[marked.clone(), node(2, [])], &[]), Code::WrongIdentity);
    assert_eq!(outcome(&[marked], &[]), "recovered from node 1, up to index 9 of term 1");
}

#[test]
fn only_a_known_deletion_of_its_own_generation_evicts_a_replica() {
    let stale = node(2, [(GROUP, chartered(5, replica(2, &[2], (1, 9))))]);
    let beside = |listing, holding: Option<StoredGroup>| {
        let groups = holding.map(|it| (GROUP, it)).into_iter();
        [node(1, groups.chain([(CATALOG, catalog(1, 9, listing))])), stale.clone()]
    };
    let forgetful = CatalogListing { last_generation: 9, ..CatalogListing::default() };
    assert_eq!(outcome(&beside(forgetful.clone(), None), &[3]), "kept");
    let moved = StoredGroup { generation: 5, ..StoredGroup::default() };
    assert_eq!(outcome(&beside(forgetful.clone(), Some(moved.clone())), &[3]), "kept");

    let deleted = beside(listing(5, &[2]), Some(StoredGroup { was_deleted: true, ..moved }));
    assert_eq!(outcome(&deleted, &[3]), "deleted; removed on node 2");
    let CatalogListing { groups, deletions, .. } = rebuilt(&plan(&deleted, &[3]).unwrap());
    assert_eq!((groups, deletions), (BTreeMap::new(), [(GROUP, 5)].into()));
    let noted = CatalogListing { deletions: [(GROUP, 5)].into(), ..forgetful };
    assert_eq!(outcome(&beside(noted, None), &[3]), "deleted; removed on node 2");

    let replaced = CatalogListing { deletions: [(GROUP, 5)].into(), ..listing(6, &[3]) };
    assert_eq!(outcome(&beside(replaced.clone(), None), &[3]), "lost; removed on node 2");
    let newer = beside(replaced, Some(chartered(6, replica(1, &[1], (1, 3)))));
    assert_eq!(outcome(&newer, &[3]), "kept; removed on node 2");
    let later = StoredGroup { generation: 6, was_deleted: true, ..StoredGroup::default() };
    assert_eq!(outcome(&beside(CatalogListing::default(), Some(later)), &[3]), "kept");
}

#[test]
fn two_groups_with_one_id_are_both_named_and_make_no_plan() {
    let first = node(2, [(GROUP, chartered(5, replica(2, &[2], (1, 9))))]);
    let refusal = |listing, holding: Option<StoredGroup>| {
        let groups = holding.map(|it| (GROUP, it)).into_iter();
        let other = node(1, groups.chain([(CATALOG, catalog(1, 9, listing))]));
        let error = plan(&[other, first.clone()], &[3]).unwrap_err();
        assert_eq!(error.code, Code::GroupExists);
        assert!(error.message.contains("generation 5 on the nodes [2]"), "{error}");
        error.message
    };
    let second = chartered(6, replica(1, &[1], (1, 3)));
    assert!(refusal(listing(5, &[2]), Some(second)).contains("generation 6 on the nodes [1]"));
    assert!(refusal(listing(6, &[3]), None).contains("generation 6, which has no replica"));
    let of_program = ordinary(replica(1, &[1], (1, 3)));
    assert!(refusal(listing(5, &[2]), Some(of_program)).contains("itself on the nodes [1]"));
}

#[test]
fn a_directory_that_has_held_a_later_generation_has_no_vote_in_an_earlier_one() {
    let first = node(2, [(GROUP, chartered(5, replica(2, &[1, 2, 3], (1, 9))))]);
    let later = StoredGroup { generation: 6, ..StoredGroup::default() };
    let other = node(1, [(GROUP, later), (CATALOG, catalog(1, 9, listing(5, &[1, 2, 3])))]);
    let inventories = [other, first];
    assert!(outcome(&inventories, &[3]).starts_with("recovered from node 2"));
    let rebuilt = rebuilt(&plan(&inventories, &[3]).unwrap());
    assert_eq!(rebuilt, CatalogListing { last_generation: 6, ..listing(5, &[2, 3]) });
}

#[test]
fn the_records_follow_the_replicas_and_else_the_newest_copy() {
    let moved = chartered(5, replica(1, &[1, 3], (1, 9)));
    let own = node(1, [(CATALOG, catalog(1, 9, listing(5, &[2]))), (GROUP, moved)]);
    let made = plan(&[own], &[2, 3]).unwrap();
    assert_eq!(rebuilt(&made), listing(5, &[1, 3]));
    let RecoveryAction::Recovered { succession, .. } = &made.groups[1].action else {
        panic!("{made:#}")
    };
    assert_eq!(generation_of(succession.formation), 5);
    assert!(matches!(
        made.steps_of(1)[..],
        [(CATALOG, RecoveryStep::Begin(..)), (_, RecoveryStep::Continue(_))]
    ));

    // The newer copy has seen the group come and go, or only come.
    let gone = CatalogListing { last_generation: 5, ..CatalogListing::default() };
    let copy =
        |node_id, commit, listing| node(node_id, [(CATALOG, catalog(node_id, commit, listing))]);
    let records = |commit| {
        let copies = [copy(1, 8, listing(5, &[3])), copy(2, commit, gone.clone())];
        rebuilt(&plan(&copies, &[3]).unwrap())
    };
    assert_eq!((records(9), records(7)), (gone.clone(), listing(5, &[])));
}

#[test]
fn a_plan_depends_only_on_its_input_and_no_two_name_one_formation() {
    let of = |node_id, index| with(replica(node_id, &[1, 2, 3, 4, 5], (1, index)));
    let made = plan(&[of(1, 9), of(2, 9)], &[3, 4, 5]).unwrap();
    assert_eq!(plan(&[of(2, 9), of(1, 9)], &[5, 4, 3, 3]).unwrap(), made);
    let formation = |plan: &Plan| match &plan.groups[0].action {
        RecoveryAction::Recovered { succession, .. } => succession.formation,
        other => panic!("{other:?}"),
    };
    let other = plan(&[of(1, 9), of(2, 8)], &[3, 4, 5]).unwrap();
    assert_ne!(formation(&other), formation(&made));
}

#[test]
fn a_file_that_is_damaged_incomplete_or_of_another_kind_is_refused() {
    let inventory = with(replica(1, &[1, 2, 3], (1, 9)));
    let made = plan(std::slice::from_ref(&inventory), &[2, 3]).unwrap();
    let text = made.encode();
    assert_eq!(Inventory::decode(&inventory.encode()).unwrap(), inventory);
    assert_eq!(Plan::decode(&text.replace('\n', "\r\n")).unwrap(), made);
    assert_eq!(Plan::decode(&inventory.encode()).unwrap_err().code, Code::InvalidArgument);
    assert_eq!(Plan::decode(&text.replacen(" 2", " 3", 1)).unwrap_err().code, Code::NewerFormat);
    for position in text.find('\n').unwrap() + 1..text.trim_end().len() {
        let before = &text[..position];
        let after = &text[position + 1..];
        let other = if text[position..].starts_with('0') { '1' } else { '0' };
        for damaged in [before.to_string(), format!("{before}{other}{after}")] {
            assert_eq!(Plan::decode(&damaged).unwrap_err().code, Code::Corrupted);
        }
    }
}

#[test]
fn the_text_stays_short_for_thousands_of_groups() {
    let group = |id: GroupId| {
        let members: &[NodeId] = if id % 2 == 0 { &[1] } else { &[1, 2, 3] };
        (id, chartered(5, replica(1, members, (1, 9))))
    };
    let groups = (100..3100).map(group).chain([(CATALOG, catalog(1, 9, listing(5, &[2])))]);
    let text = plan(&[node(1, groups)], &[2, 3]).unwrap().to_string();
    assert!(text.lines().count() < 25 && text.lines().all(|line| line.len() < 120), "{text}");
    for part in [
        "Kept as they are: 1500 groups (100, 102, ",
        "From the log of node 1: 1500 groups (101, 103, ",
        "in need of a backup: group 7.",
    ] {
        assert!(text.contains(part), "{text}");
    }
}
