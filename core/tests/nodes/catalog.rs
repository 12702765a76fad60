//! Tests of groups that a catalog creates, moves and deletes. The simulator has their faults.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use libraft::catalog::{CatalogGroup, DeferredFactory, GroupSpec};
use libraft::machine::{MachineError, MachineKind, MachineResult, Reply};
use libraft::{
    Catalog, Change, Code, Group, GroupId, GroupOptions, InitialMember, Machine, Member,
    MemberRole, Node, NodeId, NodeOptions, NodeStatus, Outcome, Role, stopped,
};

use crate::support::{
    Behaviour, Folder, Messages, Probe, TIMEOUT, change, eventually, group_options, node_options,
    propose, read, recorder, status, take_snapshot,
};

mod clients;
mod ids;
mod recovery;

const CATALOG: GroupId = 1;
const ROOM: GroupId = 7;
const OTHER: GroupId = 1000;

/// What the program of a node has been asked for.
#[derive(Default)]
struct Program {
    probes: Mutex<BTreeMap<GroupId, Probe>>,
    deleted: Mutex<Vec<CatalogGroup>>,
    refuses_start: AtomicBool,
    /// How many starts have begun. They hang while `starting` is locked.
    starts: AtomicUsize,
    starting: Mutex<()>,
    /// If so, `open` of the state machines fails once `opening` is unlocked.
    refuses_opening: AtomicBool,
    opening: Mutex<()>,
    refuses_deletion: AtomicBool,
    abandons_next_deletion: AtomicBool,
    /// Deletions hang while this is locked.
    deleting: Mutex<()>,
    restores_only_the_room: AtomicBool,
    /// Applies hang while this is locked.
    applying: Mutex<()>,
    saving: Mutex<()>,
    /// Each start applies this to its options.
    adjust_options: Mutex<Option<fn(&mut GroupOptions)>>,
}

struct Factory(Arc<Program>);

impl Factory {
    fn start(&self, group: &CatalogGroup) -> MachineResult<(GroupOptions, Machine)> {
        self.0.starts.fetch_add(1, Ordering::SeqCst);
        drop(self.0.starting.lock());
        if self.0.refuses_start.load(Ordering::SeqCst) {
            return Err(MachineError::new("the volume is not mounted"));
        }
        let mut behaviour = Behaviour::default();
        let program = self.0.clone();
        behaviour.before_apply = Some(Box::new(move || {
            drop(program.applying.lock());
            Ok(())
        }));
        let program = self.0.clone();
        behaviour.before_save = Some(Arc::new(Mutex::new(Box::new(move || {
            drop(program.saving.lock());
            Ok(())
        }))));
        if self.0.restores_only_the_room.load(Ordering::SeqCst) && group.group_id != ROOM {
            behaviour.before_restore = Some(Box::new(|| Err(MachineError::new("a bad format"))));
        }
        if self.0.refuses_opening.load(Ordering::SeqCst) {
            let program = self.0.clone();
            behaviour.kind = MachineKind::OnDisk;
            behaviour.before_open = Some(Box::new(move || {
                drop(program.opening.lock());
                Err(MachineError::new("the database is locked"))
            }));
        }
        let (machine, probe) = recorder(behaviour);
        self.0.probes.lock().unwrap().insert(group.group_id, probe);
        let group_id = group.group_id;
        let proposal_timeout_ms = 10 * TIMEOUT.as_millis() as u64;
        let mut options = GroupOptions { group_id, proposal_timeout_ms, ..group_options(&[]) };
        if let Some(adjust) = *self.0.adjust_options.lock().unwrap() {
            adjust(&mut options);
        }
        Ok((options, machine))
    }

    fn delete(&self, group: &CatalogGroup) -> MachineResult<()> {
        drop(self.0.deleting.lock());
        if self.0.refuses_deletion.load(Ordering::SeqCst) {
            return Err(MachineError::new("the volume is read-only"));
        }
        self.0.deleted.lock().unwrap().push(group.clone());
        Ok(())
    }
}

impl DeferredFactory for Factory {
    fn request_start(&self, group: CatalogGroup, reply: Reply<(GroupOptions, Machine)>) {
        reply.send(self.start(&group));
    }

    fn request_delete(&self, group: CatalogGroup, reply: Reply<()>) {
        if self.0.abandons_next_deletion.swap(false, Ordering::SeqCst) {
            std::thread::spawn(|| reply.send(Err(MachineError::new("the request has timed out"))));
        } else {
            reply.send(self.delete(&group));
        }
    }
}

struct Host {
    node: Node,
    catalog: Catalog,
    program: Arc<Program>,
}

impl Host {
    /// Nodes 1 to 3 are the voters of the catalog.
    fn open(folder: &Folder, node_id: NodeId) -> Host {
        Host::open_with(folder, node_options(folder, node_id))
    }

    fn open_with(folder: &Folder, options: NodeOptions) -> Host {
        Host::run(folder, options, Arc::default())
    }

    fn run(folder: &Folder, options: NodeOptions, program: Arc<Program>) -> Host {
        let node = Node::open(options).unwrap();
        let voters = [1, 2, 3].map(|id| InitialMember::new(id, folder.address(id)));
        let catalog = Catalog::start(&node, group_options(&voters), Factory(program.clone()));
        Host { catalog: catalog.unwrap(), node, program }
    }

    /// The calls of the new catalog outlast the test, unless they end for another reason.
    fn restart_catalog_without_timeout(&self, folder: &Folder) -> Catalog {
        self.catalog.group().stop().wait().unwrap();
        let voters = [1, 2, 3].map(|id| InitialMember::new(id, folder.address(id)));
        let proposal_timeout_ms = 10 * TIMEOUT.as_millis() as u64;
        let options = GroupOptions { proposal_timeout_ms, ..group_options(&voters) };
        Catalog::start(&self.node, options, Factory(self.program.clone())).unwrap()
    }

    fn close(self) {
        self.node.close().wait().unwrap();
    }

    fn room(&self) -> Group {
        eventually("the start of the group", || self.node.group(ROOM))
    }

    fn texts(&self) -> Vec<String> {
        eventually("a read", || read(&self.room()).ok());
        self.program.probes.lock().unwrap()[&ROOM].texts()
    }

    /// Until the result is dropped, as many deletions hang as a node runs at a time.
    fn occupy(&self) -> MutexGuard<'_, ()> {
        let hanging = self.program.deleting.lock().unwrap();
        let node_id = self.node.status().unwrap().node_id;
        for group_id in 100..132 {
            self.catalog.create_group(GroupSpec::new(group_id, [node_id])).wait().unwrap();
            self.catalog.delete_group(group_id).on_complete(drop).unwrap();
            eventually("its deletion", || self.node.group(group_id).is_none().then_some(()));
        }
        hanging
    }

    fn wait_for_replay_of_room(&self) {
        let line = "libraft_catalog_groups{cluster=\"tests\",catalog=\"1\"} 1";
        eventually("the replay", || self.node.metrics().unwrap().contains(line).then_some(()));
    }

    fn deletions(&self) -> usize {
        self.program.deleted.lock().unwrap().len()
    }

    fn wait_for_problem(&self, text: &str) {
        let problems = || self.node.health().unwrap().messages();
        eventually(text, || problems().iter().any(|problem| problem.contains(text)).then_some(()));
    }

    fn wait_healthy(&self) {
        eventually("good health", || self.node.health().unwrap().healthy.then_some(()));
    }
}

fn hosts(folder: &Folder, count: u64) -> Vec<Host> {
    folder.expect_elections();
    let hosts: Vec<Host> = (1..=count).map(|node_id| Host::open(folder, node_id)).collect();
    hosts[0].catalog.wait_ready(TIMEOUT).wait().unwrap();
    for node_id in 4..=count {
        add_learner(folder, &hosts[1], node_id);
    }
    for host in &hosts {
        host.catalog.wait_ready(TIMEOUT).wait().unwrap();
    }
    hosts
}

fn add_learner(folder: &Folder, member: &Host, node_id: NodeId) {
    let add = vec![Change::add_learner(node_id, folder.address(node_id))];
    eventually("a new learner", || change(member.catalog.group(), add.clone()).ok());
}

fn create(host: &Host, members: &[NodeId]) -> CatalogGroup {
    host.catalog.create_group(GroupSpec::new(ROOM, members.to_vec())).wait().unwrap()
}

fn voters(group: &Group) -> Vec<NodeId> {
    let members = group.members().unwrap();
    assert!(members.iter().all(|member| member.role == MemberRole::Voter), "{members:?}");
    let mut voters: Vec<NodeId> = members.iter().map(|member| member.node_id).collect();
    voters.sort_unstable();
    voters
}

#[test]
fn a_group_is_created_while_a_member_is_down_which_starts_it_when_it_returns() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    hosts.remove(0).close();
    let spec = GroupSpec::new(ROOM, [3, 1, 2]).with_data("lobby");
    let created = hosts[0].catalog.create_group(spec).wait().unwrap();
    assert_eq!((&created.members[..], &created.data[..]), (&[1, 2, 3][..], &b"lobby"[..]));
    // A key needs feature level 2, which the absent member cannot report.
    let keyed = libraft::ProposeOptions::new().with_idempotent(true);
    let room = hosts[0].node.group(ROOM).unwrap();
    room.propose_with("hello", keyed).timeout(TIMEOUT).wait().unwrap();

    let returned = Host::open(&folder, 1);
    assert_eq!(returned.texts(), ["hello"]);
    assert_eq!(returned.catalog.list_groups().wait().unwrap(), [created]);
    let ids: Vec<GroupId> = returned.node.groups().unwrap().iter().map(Group::group_id).collect();
    assert_eq!(ids, [CATALOG, ROOM]);
}

#[test]
fn options_for_backups_that_no_restore_could_use_are_refused() {
    fn archive() -> Option<Arc<dyn libraft::Storage>> {
        Some(crate::backups::open_archive(env!("CARGO_TARGET_TMPDIR").as_ref()))
    }
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    *hosts[0].program.adjust_options.lock().unwrap() = Some(|it| it.backup_to = archive());
    hosts[0].catalog.create_group(GroupSpec::new(ROOM, [1])).on_complete(drop).unwrap();
    hosts[0].wait_for_problem("with `backup_to`, but the catalog has none");

    let node = Node::open(node_options(&folder, 4)).unwrap();
    let options = GroupOptions { restore_from: archive(), ..group_options(&[]) };
    let refusal = Catalog::start(&node, options, Factory(Arc::default())).unwrap_err();
    assert!(refusal.message.contains("`raftctl restore --all`"), "{refusal}");
}

#[test]
fn members_publish_their_texts_although_a_founder_has_never_run() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    hosts.remove(2).close();
    for host in &hosts {
        *host.program.adjust_options.lock().unwrap() = Some(|it| it.member_text = "url".into());
    }
    create(&hosts[0], &[1, 2, 3]);
    let texts = || hosts[0].room().members().unwrap().into_iter().map(|it| it.text);
    eventually("the texts", || texts().eq(["url", "url", ""]).then_some(()));
}

#[test]
fn a_group_sleeps_while_its_next_version_waits_for_a_member_that_is_down() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    let newer = || {
        let adjust_options =
            Mutex::new(Some((|it| it.machine_version = 2) as fn(&mut GroupOptions)));
        Arc::new(Program { adjust_options, ..Program::default() })
    };
    let reopen = |node_id| Host::run(&folder, node_options(&folder, node_id), newer());
    let wait_for_versions = |host: &Host, wanted: [u64; 3]| {
        let versions = || host.room().members().unwrap().into_iter().map(|it| it.machine_version);
        eventually("the introductions", || versions().eq(wanted).then_some(()));
    };
    for host in hosts.drain(..) {
        host.close();
    }
    let [first, second] = [1, 2].map(reopen);
    create(&first, &[1, 2, 3]);
    wait_for_versions(&first, [2, 2, 0]);
    second.close();
    let _third = reopen(3);
    wait_for_versions(&first, [2, 2, 2]);
    let sleeping = || first.node.status().unwrap().sleeping_groups;
    eventually("the sleep of both groups", || (sleeping() == 2).then_some(()));

    let _second = reopen(2);
    eventually("the rise", || (status(&first.room()).machine_version == 2).then_some(()));
}

#[test]
fn the_target_of_a_move_answers_for_its_health_once_it_votes_although_the_move_is_not_complete() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 5);
    create(&hosts[0], &[1, 2, 4]);
    hosts.remove(3).close();
    let catalog = &hosts[0].catalog;
    let target = &hosts[3];
    let _starting = hosts[2].program.starting.lock().unwrap();
    catalog.move_replica(ROOM, 4, 3).on_complete(drop).unwrap();
    eventually("the move", || catalog.list_groups().wait().ok()?.pop().filter(|it| !it.settled));
    // A move back waits for node 4.
    catalog.set_members(ROOM, [1, 4, 5]).on_complete(drop).unwrap();
    let votes = || matches!(status(&target.room()).role, Role::Follower | Role::Leader);
    eventually("its vote", || votes().then_some(()));
    let _applying = target.program.applying.lock().unwrap();
    target.room().propose("held").on_complete(drop).unwrap();
    target.wait_for_problem("has applied nothing");
}

#[test]
fn a_group_cannot_refuse_the_emptied_nodes_that_its_catalog_takes_back() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    *hosts[0].program.adjust_options.lock().unwrap() = Some(|it| it.refuse_emptied_nodes = true);
    create(&hosts[1], &[1, 2, 3]);
    hosts[0].wait_for_problem("set that option for the catalog's own group");
}

#[test]
fn a_replica_that_is_on_its_way_to_a_node_does_not_fail_its_health_until_the_move_is_given_up() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 4);
    create(&hosts[0], &[1]);
    propose(&hosts[0].room(), "hello").unwrap();
    let _saving = hosts[0].program.saving.lock().unwrap();
    hosts[0].catalog.move_replica(ROOM, 1, 4).on_complete(drop).unwrap();
    let arriving = hosts[3].room();
    hosts[3].wait_healthy();
    assert!(!status(&arriving).healthy);
    // A repeated call changes nothing.
    hosts[3].catalog.set_members(ROOM, [4]).on_complete(drop).unwrap();
    eventually("a list", || hosts[3].catalog.list_groups().wait().ok());
    hosts[3].wait_healthy();

    let _starting = hosts[2].program.starting.lock().unwrap();
    hosts[0].catalog.move_replica(ROOM, 4, 3).on_complete(drop).unwrap();
    hosts[3].wait_for_problem("group 7");
}

#[test]
fn a_new_group_fails_the_health_of_its_nodes_only_if_it_is_slow_to_form() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let _starting = hosts[1].program.starting.lock().unwrap();
    let mut group_ids = 100..;
    // A trial fails if the host stalls for as long as a group may take.
    let group_id = eventually("a healthy node with a group that forms", || {
        let group_id = group_ids.next()?;
        let spec = GroupSpec::new(group_id, [1, 2]);
        hosts[0].catalog.create_group(spec).on_complete(drop).unwrap();
        eventually("its start", || hosts[0].node.group(group_id));
        let problems = hosts[0].node.health().unwrap().messages();
        let own = format!("{group_id}:");
        problems.iter().all(|problem| !problem.contains(&own)).then_some(group_id)
    });
    hosts[0].wait_for_problem(&format!("group {group_id}:"));
}

#[test]
fn a_group_that_is_being_deleted_does_not_fail_the_health_of_its_node() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let mut group_ids = 100..;
    // A trial fails if the host stalls for as long as a deletion may take.
    eventually("a healthy node with a replica that is stopping", || {
        let host = &hosts[0];
        let group_id = group_ids.next()?;
        host.catalog.create_group(GroupSpec::new(group_id, [1])).wait().unwrap();
        let group = host.node.group(group_id)?;
        let _applying = host.program.applying.lock();
        let index = status(&group).last_index;
        group.propose("held").on_complete(drop).unwrap();
        eventually("the commit", || (status(&group).commit_index > index).then_some(()));
        host.catalog.delete_group(group_id).on_complete(drop).unwrap();
        eventually("the stop", || status(&group).failure);
        let is_healthy = host.node.health().unwrap().healthy;
        (is_healthy && host.node.group(group_id).is_some()).then_some(())
    });
}

#[test]
fn a_move_that_waits_for_a_node_gives_no_advice_for_a_change_by_hand() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    for host in &hosts {
        *host.program.adjust_options.lock().unwrap() = Some(|it| it.proposal_timeout_ms = 2_000);
    }
    create(&hosts[0], &[1, 2, 3]);
    hosts.remove(2).close();
    hosts[0].catalog.set_members(ROOM, [1, 3]).on_complete(drop).unwrap();
    let problem = || Some(hosts[0].catalog.list_groups().wait().ok()?.pop()?.problem);
    let problem = eventually("a report", || problem().filter(|it| it.contains("must be ready")));
    assert!(!problem.contains("force") && !problem.contains("not pending"), "{problem}");
}

#[test]
fn bad_calls_are_refused_and_change_nothing() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let catalog = &hosts[2].catalog;
    let created = create(&hosts[0], &[1, 2]);
    let refused = |spec| catalog.create_group(spec).wait().unwrap_err().code;
    assert_eq!(refused(GroupSpec::new(ROOM, [3])), Code::GroupExists);
    assert_eq!(refused(GroupSpec::new(CATALOG, [3])), Code::GroupExists);
    assert_eq!(refused(GroupSpec::new(0, [3])), Code::InvalidArgument);
    assert_eq!(refused(GroupSpec::new(8, []).with_voters(4)), Code::InvalidArgument);
    assert_eq!(refused(GroupSpec::new(8, [1, 1])), Code::InvalidArgument);
    assert_eq!(refused(GroupSpec::new(8, [1, 9])), Code::UnknownMember);
    assert_eq!(refused(GroupSpec::new(8, [1]).with_data(vec![0; 4097])), Code::TooLarge);
    let unmoved = |id, from, to| catalog.move_replica(id, from, to).wait().unwrap_err().code;
    assert_eq!(unmoved(8, 1, 3), Code::GroupNotFound);
    assert_eq!(unmoved(ROOM, 1, 2), Code::MembershipInvalid);
    assert_eq!(unmoved(ROOM, 1, 9), Code::UnknownMember);
    assert_eq!(unmoved(ROOM, 9, 2), Code::UnknownMember);
    assert_eq!(unmoved(ROOM, 3, 9), Code::UnknownMember);
    assert_eq!(catalog.delete_group(8).wait().unwrap_err().code, Code::GroupNotFound);
    for host in &hosts[..2] {
        let by_hand = change(&host.room(), vec![Change::remove(2)]).unwrap_err();
        assert!(by_hand.message.contains("move_replica"), "{by_hand}");
    }
    let host_of_a_replica = change(catalog.group(), vec![Change::remove(2)]).unwrap_err();
    assert!(host_of_a_replica.message.contains("move them first"), "{host_of_a_replica}");
    propose(catalog.group(), "not a command").unwrap();
    let second = Catalog::start(&hosts[0].node, GroupOptions::new(2), Factory(Arc::default()));
    assert_eq!(second.unwrap_err().code, Code::GroupExists);
    assert_eq!(catalog.list_groups().wait().unwrap(), [created]);
}

#[test]
fn a_command_of_a_newer_version_stops_the_catalog_instead_of_being_skipped() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let error = propose(hosts[0].catalog.group(), "cat\x01\x7f").unwrap_err();
    assert!(error.message.contains("a newer libraft"), "{error}");
}

#[test]
fn a_replica_moves_away_and_back_and_its_old_node_deletes_it() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 4);
    let of_catalog = hosts[0].node.status().unwrap().snapshot_bytes;
    create(&hosts[3], &[1, 2, 3]);
    propose(&hosts[0].room(), "before").unwrap();
    take_snapshot(&hosts[0].room()).unwrap();

    let moved = hosts[1].catalog.move_replica(ROOM, 1, 4).wait().unwrap();
    assert_eq!((moved.members, moved.leaving, moved.settled), (vec![2, 3, 4], vec![], true));
    assert_eq!(hosts[3].program.probes.lock().unwrap()[&ROOM].texts(), ["before"]);
    hosts[1].catalog.move_replica(ROOM, 1, 4).wait().expect("the call may be repeated");
    eventually("the deletion", || (hosts[0].deletions() == 1).then_some(()));
    assert!(hosts[0].node.group(ROOM).is_none());
    assert_eq!(hosts[0].node.status().unwrap().snapshot_bytes, of_catalog);
    hosts[0].wait_healthy();

    propose(&hosts[3].room(), "away").unwrap();
    hosts[0].catalog.set_members(ROOM, [1]).wait().unwrap();
    assert_eq!(
        (hosts[0].texts(), voters(&hosts[0].room())),
        (vec!["before".into(), "away".into()], vec![1])
    );
}

#[test]
fn a_planned_move_leaves_no_write_with_an_unknown_outcome() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 4);
    for group_id in 10..16 {
        hosts[0].catalog.create_group(GroupSpec::new(group_id, [1, 2, 3])).wait().unwrap();
        // Leaders and followers move alike.
        let old = group_id % 3 + 1;
        let group = eventually("its start", || hosts[old as usize - 1].node.group(group_id));
        let moved = hosts[0].catalog.move_replica(group_id, old, 4).submit().unwrap();
        let mut applied = 0;
        let error = loop {
            match group.propose("x").wait() {
                Ok(_) => applied += 1,
                Err(error) => break error,
            }
        };
        assert_eq!(error.outcome, Outcome::Rejected, "{error}");
        assert_ne!(error.code, Code::Busy, "{error}");
        moved.wait().unwrap();
        eventually("a read", || read(&hosts[3].node.group(group_id)?).ok());
        assert_eq!(hosts[3].program.probes.lock().unwrap()[&group_id].texts().len(), applied);
    }
}

#[test]
fn a_restarted_node_keeps_a_replica_that_was_once_moved_away() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    propose(&hosts[0].room(), "kept").unwrap();
    hosts[0].catalog.move_replica(ROOM, 1, 2).wait().unwrap();
    hosts[0].catalog.move_replica(ROOM, 2, 1).wait().unwrap();
    for host in hosts.drain(..) {
        host.close();
    }

    // The catalog has no majority now.
    let alone = Host::open(&folder, 1);
    assert_eq!((alone.texts(), alone.deletions()), (vec!["kept".to_string()], 0));
    let problems = alone.node.health().unwrap().messages();
    assert!(problems.iter().any(|problem| problem.contains("has not caught up")), "{problems:?}");
}

#[test]
fn a_move_to_a_node_that_is_down_goes_on_without_its_caller() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    create(&hosts[0], &[1, 2]);
    propose(&hosts[0].room(), "moved").unwrap();
    hosts.remove(3).close();
    let error = hosts[2].catalog.move_replica(ROOM, 1, 4).wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::Timeout, Outcome::Unknown));
    assert!(error.message.contains("nodes [4]"), "{error}");
    hosts.remove(2).close();
    assert_eq!(hosts[0].deletions(), 0);

    assert_eq!(Host::open(&folder, 4).wait_for_texts(&hosts[0]), ["moved"]);
}

#[test]
fn a_move_no_longer_blames_a_node_that_was_down_once_it_waits_for_something_else() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    create(&hosts[0], &[1]);
    hosts.remove(3).close();
    let _saving = hosts[0].program.saving.lock().unwrap();
    hosts[0].catalog.move_replica(ROOM, 1, 4).wait().unwrap_err();
    let listed = || hosts[0].catalog.list_groups().wait().ok()?.pop();
    assert_ne!(eventually("the list", listed).problem, "");
    let _returned = Host::open(&folder, 4);
    assert!(!eventually("a report", || listed().filter(|it| it.problem.is_empty())).settled);
}

#[test]
fn groups_that_a_node_cannot_restore_do_not_hold_up_the_move_of_another_to_it() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    hosts[1].program.restores_only_the_room.store(true, Ordering::SeqCst);
    create(&hosts[0], &[1]);
    propose(&hosts[0].room(), "moved").unwrap();
    // More than a node moves at a time. Their changes do not time out before the test does.
    for group_id in 100..140 {
        hosts[0].catalog.create_group(GroupSpec::new(group_id, vec![1])).wait().unwrap();
        hosts[0].catalog.move_replica(group_id, 1, 2).on_complete(drop).unwrap();
    }
    let has_failed = |group: &&Group| status(group).failure.is_some();
    let failures = || hosts[1].node.groups().unwrap().iter().filter(has_failed).count();
    eventually("an attempt to move each", || (failures() == 40).then_some(()));
    hosts[0].catalog.move_replica(ROOM, 1, 2).wait().unwrap();
    assert_eq!(hosts[1].texts(), ["moved"]);
}

impl Host {
    /// The state of the room here, once it has been deleted on `old`.
    fn wait_for_texts(&self, old: &Host) -> Vec<String> {
        eventually("the end of the move", || (old.deletions() == 1).then_some(()));
        self.texts()
    }
}

#[test]
fn a_deleted_group_is_not_revived_by_a_member_that_was_down_and_its_id_starts_empty() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    let first = create(&hosts[0], &[1, 2, 3]);
    propose(&hosts[2].room(), "old").unwrap();
    for host in &hosts {
        read(&host.room()).unwrap();
        take_snapshot(&host.room()).unwrap();
    }
    hosts.remove(2).close();

    hosts[0].catalog.delete_group(ROOM).wait().unwrap();
    for host in &hosts {
        assert!(host.node.group(ROOM).is_none());
        assert_eq!((host.deletions(), host.node.status().unwrap().snapshot_bytes), (1, 0));
    }
    assert!(create(&hosts[1], &[1, 2, 3]).generation > first.generation);
    propose(&hosts[1].room(), "new").unwrap();

    let returned = Host::open(&folder, 3);
    assert_eq!(returned.wait_for_texts(&returned), ["new"]);
    assert_eq!(returned.program.deleted.lock().unwrap()[0].generation, first.generation);
    assert_eq!(hosts[0].texts(), ["new"]);
}

#[test]
fn an_id_does_not_start_until_its_state_is_deleted_even_after_a_restart() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[1, 2, 3]);
    hosts[2].program.refuses_deletion.store(true, Ordering::SeqCst);
    hosts[0].catalog.set_members(ROOM, [1, 2]).wait().unwrap();
    hosts[2].wait_for_problem("the volume is read-only");
    let moving = hosts[0].catalog.set_members(ROOM, [1, 2, 3]).submit().unwrap();
    eventually("the new record", || {
        let groups = hosts[2].catalog.list_groups().wait().ok()?;
        (groups[0].members.len() == 3).then_some(())
    });
    assert!(hosts[2].node.group(ROOM).is_none());

    hosts.remove(2).close();
    let restarted = Host::open(&folder, 3);
    drop(moving);
    assert!(restarted.texts().is_empty());
    assert_eq!(restarted.deletions(), 1);
}

#[test]
fn a_founder_that_has_joined_through_start_group_does_not_found_the_group_after_forgetting_it() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    hosts[2].program.refuses_start.store(true, Ordering::SeqCst);
    create(&hosts[0], &[1, 2, 3]);
    let options = GroupOptions { group_id: ROOM, ..group_options(&[]) };
    let by_hand = hosts[2].node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    eventually("a write", || propose(&by_hand, "acknowledged").ok());
    hosts.pop().unwrap().close();
    for host in hosts.iter() {
        host.room().stop().wait().unwrap();
    }
    stopped::forget_group(&node_options(&folder, 3), ROOM, true).unwrap();

    let emptied = Host::open(&folder, 3);
    emptied.wait_for_problem("group 7: this node waits to be added");
    assert!(emptied.room().members().unwrap().is_empty());
}

/// Moves the room from node 1 to node 3, whose program has started that id itself.
fn move_to_a_replica_from_start_group(hosts: &[Host]) -> Group {
    create(&hosts[0], &[1]);
    propose(&hosts[0].room(), "moved").unwrap();
    let options = GroupOptions { group_id: ROOM, ..group_options(&[]) };
    let by_hand = hosts[2].node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    hosts[0].catalog.move_replica(ROOM, 1, 3).on_complete(drop).unwrap();
    eventually("the move", || (status(&by_hand).role == Role::Leader).then_some(()));
    eventually("a write", || propose(&by_hand, "by hand").ok());
    hosts[2].wait_for_problem("#id_in_use");
    by_hand
}

#[test]
fn the_catalog_resumes_a_replica_that_has_joined_its_group_through_start_group() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    move_to_a_replica_from_start_group(&hosts);
    hosts.pop().unwrap().close();

    let restarted = Host::open(&folder, 3);
    assert_eq!(restarted.texts()[..2], ["moved", "by hand"]);
    restarted.wait_healthy();
}

#[test]
fn a_deletion_ends_a_replica_that_has_joined_its_group_through_start_group() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let by_hand = move_to_a_replica_from_start_group(&hosts);

    hosts[0].catalog.delete_group(ROOM).wait().unwrap();
    assert_eq!(propose(&by_hand, "too late").unwrap_err().code, Code::Stopped);
    assert_eq!(hosts[2].deletions(), 1);
    create(&hosts[2], &[3]);
    assert!(hosts[2].texts().is_empty());
}

#[test]
fn a_deleted_replica_from_start_group_stops_although_the_callbacks_of_other_groups_hang() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    move_to_a_replica_from_start_group(&hosts);
    let _hanging = hosts[2].occupy();

    hosts[0].catalog.delete_group(ROOM).on_complete(drop).unwrap();
    eventually("the stop", || hosts[2].node.group(ROOM).is_none().then_some(()));
}

#[test]
fn a_stopped_replica_that_the_program_starts_again_itself_fails_the_health() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    hosts[0].wait_healthy();
    hosts[0].room().stop().wait().unwrap();
    let options = GroupOptions { group_id: ROOM, ..group_options(&[]) };
    let by_hand = hosts[0].node.start_group(options, recorder(Behaviour::default()).0).unwrap();
    eventually("a write", || propose(&by_hand, "by hand").ok());
    hosts[0].wait_for_problem("#id_in_use");
}

#[test]
fn a_deletion_is_not_repeated_because_its_report_has_failed() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    let host = hosts.remove(0);
    let others = hosts;
    let deleting = host.program.deleting.lock().unwrap();
    host.catalog.delete_group(ROOM).on_complete(drop).unwrap();
    eventually("the eviction", || host.node.group(ROOM).is_none().then_some(()));
    for host in others {
        host.close();
    }
    while host.catalog.group().read_index().on_complete(drop).is_ok() {}
    drop(deleting);
    host.wait_for_problem("group 7: ");
    let _others = [2, 3].map(|node_id| Host::open(&folder, node_id));
    host.wait_healthy();
    assert_eq!(host.deletions(), 1);
}

#[test]
fn a_deletion_that_fails_asynchronously_bars_the_id_even_if_its_node_is_emptied() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[2], &[1, 2, 3]);
    hosts[2].program.abandons_next_deletion.store(true, Ordering::SeqCst);
    let _deleting = hosts[2].catalog.delete_group(ROOM).submit().unwrap();
    let problems = || hosts[2].node.health().unwrap().messages().into_iter();
    eventually("the next attempt", || problems().find(|it| it.contains("restart the process")));
    assert_eq!(hosts[2].deletions(), 0);
    let line = "libraft_catalog_barred_groups{cluster=\"tests\",catalog=\"1\"} 1";
    let reports = hosts.iter().map(|host| host.node.metrics().unwrap().contains(line));
    assert!(reports.eq([false, false, true]));
    hosts[2].catalog.create_group(GroupSpec::new(OTHER, [3])).wait().unwrap();
    hosts.pop().unwrap().close();
    std::fs::remove_dir_all(folder.node(3)).unwrap();

    let mut by_another_path = node_options(&folder, 3);
    by_another_path.directory = folder.node(1).join("..").join(folder.node(3).file_name().unwrap());
    let emptied = Host::open_with(&folder, by_another_path);
    let options = GroupOptions { group_id: ROOM, ..group_options(&[]) };
    let started = emptied.node.start_group(options, recorder(Behaviour::default()).0);
    assert!(started.is_err_and(|error| error.message.contains("restart the process")));
}

#[test]
fn an_emptied_node_is_not_ready_until_it_has_its_state_and_its_vote_in_every_group() {
    // Without a key, an operator vouches for the node once, in the catalog.
    for folder in [Folder::with_key(), Folder::new()] {
        let mut hosts = hosts(&folder, 3);
        create(&hosts[0], &[1, 2, 3]);
        propose(&hosts[0].room(), "kept").unwrap();
        // More than a node starts at a time.
        let specs = (100..140).map(|group_id| GroupSpec::new(group_id, [1, 2, 3]));
        let created = Vec::from_iter(specs.map(|it| hosts[0].catalog.create_group(it).submit()));
        for call in created {
            call.unwrap().wait().unwrap();
        }
        let old = hosts[2].node.status().unwrap().incarnation;
        hosts.remove(2).close();
        std::fs::remove_dir_all(folder.node(3)).unwrap();

        let emptied = Host::open(&folder, 3);
        if node_options(&folder, 3).cluster_key.is_empty() {
            let replace = vec![Change::add_voter(3, folder.address(3)), Change::remove(3).of(old)];
            eventually("the replacement", || {
                change(hosts[0].catalog.group(), replace.clone()).ok()
            });
        }
        eventually("readiness", || emptied.node.ready().unwrap().then_some(()));
        for group_id in (100..140).chain([CATALOG, ROOM]) {
            let group = emptied.node.group(group_id).expect("a ready node runs its groups");
            let members = group.members().unwrap();
            let own = status(&group).raft_id;
            assert!(members.iter().any(|it| it.raft_id == own && it.role == MemberRole::Voter));
        }
        assert_eq!(emptied.texts(), ["kept"]);
    }
}

/// Returns the new host of that node, which is back in the catalog as a learner.
fn empty_the_last(folder: &Folder, hosts: &mut Vec<Host>, refuses_start: bool) -> Host {
    let lost = hosts.pop().unwrap();
    let NodeStatus { node_id, incarnation, .. } = lost.node.status().unwrap();
    lost.close();
    std::fs::remove_dir_all(folder.node(node_id)).unwrap();
    let host = Host::open(folder, node_id);
    host.program.refuses_start.store(refuses_start, Ordering::SeqCst);
    let add = Change::add_learner(node_id, folder.address(node_id));
    let steps = vec![add, Change::remove(node_id).of(incarnation)];
    eventually("its return", || change(hosts[0].catalog.group(), steps.clone()).ok());
    eventually("a start", || (host.program.starts.load(Ordering::SeqCst) > 0).then_some(()));
    host
}

#[test]
fn two_emptied_voters_return_jointly_if_neither_alone_leads_to_a_majority_that_is_ready() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 5);
    create(&hosts[0], &[1, 2, 3, 4, 5]);
    let room = hosts[0].room();
    eventually("its leadership", || {
        let leader = hosts.iter().map(Host::room).find(|it| status(it).role == Role::Leader)?;
        leader.transfer_leadership(1).wait().ok()
    });
    let stuck = [1, 2].map(|position| hosts[position].program.clone());
    let _hanging = stuck.each_ref().map(|program| program.applying.lock().unwrap());
    propose(&room, "kept").unwrap();
    let is_stuck = |it: &&Member| [2, 3].contains(&it.node_id) && !it.problem.is_empty();
    eventually("the reports", || {
        (room.members().unwrap().iter().filter(is_stuck).count() == 2).then_some(())
    });

    let refusing = [(); 2].map(|()| empty_the_last(&folder, &mut hosts, true));
    for host in refusing.iter() {
        host.program.refuses_start.store(false, Ordering::SeqCst);
    }
    for host in refusing.iter() {
        host.wait_healthy();
    }
}

#[test]
fn an_emptied_voter_returns_although_another_one_cannot() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 5);
    create(&hosts[0], &[1, 2, 3, 4, 5]);
    propose(&hosts[0].room(), "kept").unwrap();
    let broken = empty_the_last(&folder, &mut hosts, true);
    let emptied = empty_the_last(&folder, &mut hosts, false);
    emptied.wait_healthy();
    hosts.pop().unwrap().close();
    assert_eq!(emptied.texts(), ["kept"], "nodes 1, 2 and 4 are a majority");
    broken.close();
}

#[test]
fn a_node_that_is_added_to_the_catalog_again_is_not_ready_until_its_groups_run() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 4);
    let catalog = hosts[0].catalog.group();
    let returned = &hosts[3];
    create(returned, &[4]);
    let remove = Change { force: true, ..Change::remove(4) };
    eventually("its removal", || change(catalog, vec![remove.clone()]).ok());
    eventually("the stop of the replica", || returned.node.group(ROOM).is_none().then_some(()));

    let hanging = returned.program.starting.lock().unwrap();
    let add = vec![Change::add_learner(4, folder.address(4))];
    eventually("its return", || change(catalog, add.clone()).ok());
    eventually("a start", || (returned.program.starts.load(Ordering::SeqCst) > 1).then_some(()));
    let problems = returned.node.health().unwrap().messages();
    assert!(problems.iter().any(|it| it.contains("still starting them")), "{problems:?}");
    drop(hanging);
    returned.catalog.wait_ready(TIMEOUT).wait().unwrap();
    assert!(returned.node.group(ROOM).is_some());
}

#[test]
fn a_directory_that_was_away_during_a_deletion_stops_its_replica_and_keeps_the_data() {
    let folder = Folder::with_key();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[3]);
    propose(&hosts[2].room(), "old").unwrap();
    hosts.remove(2).close();
    let mounted = folder.node(3);
    let away = folder.node(30);
    std::fs::rename(&mounted, &away).unwrap();
    let empty = Host::open(&folder, 3);
    empty.catalog.wait_ready(TIMEOUT).wait().unwrap();
    empty.catalog.delete_group(ROOM).wait().unwrap();
    empty.close();
    std::fs::remove_dir_all(&mounted).unwrap();
    std::fs::rename(&away, &mounted).unwrap();

    let back = Host::open(&folder, 3);
    eventually("the report", || {
        let problems = back.node.health().unwrap().messages();
        problems.iter().find(|problem| problem.contains("has not given it")).map(drop)
    });
    assert!(back.node.group(ROOM).is_none());
    let refusal = back.catalog.create_group(GroupSpec::new(ROOM, [1])).wait().unwrap_err();
    assert!(refusal.message.contains("is on node 3, as generation"), "{refusal}");
    // Nor does another generation delete it.
    back.close();
    eventually("the id", || hosts[0].catalog.create_group(GroupSpec::new(ROOM, 1..=3)).wait().ok());
    let back = Host::open(&folder, 3);
    back.catalog.wait_ready(TIMEOUT).wait().unwrap();
    back.catalog.delete_group(ROOM).wait().unwrap();
    assert_eq!(back.deletions(), 0);
    let (machine, probe) = recorder(Behaviour::default());
    read(&back.node.start_group(GroupOptions::new(ROOM), machine).unwrap()).unwrap();
    assert_eq!(probe.texts(), ["old"]);
}

#[test]
fn a_group_that_is_created_on_a_node_that_was_just_emptied_forms() {
    let folder = Folder::with_key();
    let mut hosts = hosts(&folder, 3);
    hosts.remove(2).close();
    std::fs::remove_dir_all(folder.node(3)).unwrap();
    let emptied = Host::open(&folder, 3);
    create(&hosts[0], &[1, 3]);
    propose(&emptied.room(), "formed").unwrap();
}

#[test]
fn a_new_start_of_the_catalog_starts_a_group_that_was_stopped() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[1, 2, 3]);
    let host = &mut hosts[0];
    propose(&host.room(), "entry").unwrap();
    host.room().stop().wait().unwrap();
    host.catalog.group().stop().wait().unwrap();
    let start = || Catalog::start(&host.node, group_options(&[]), Factory(host.program.clone()));
    host.catalog = eventually("the end of the earlier catalog", || start().ok());
    assert_eq!(host.texts(), ["entry"]);
}

#[test]
fn a_repeated_deletion_ends_only_when_the_state_is_deleted() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1, 2, 3]);
    let catalog = &hosts[0].catalog;
    let slow = &hosts[2];
    slow.program.refuses_deletion.store(true, Ordering::SeqCst);
    let _first = catalog.delete_group(ROOM).submit().unwrap();
    eventually("the record", || catalog.list_groups().wait().ok()?.is_empty().then_some(()));
    let program = slow.program.clone();
    let (sender, ended) = std::sync::mpsc::channel();
    let repeated = catalog.delete_group(ROOM).on_complete(move |result| {
        sender.send((result.unwrap_err().code, program.deleted.lock().unwrap().len())).unwrap();
    });
    repeated.unwrap();
    catalog.list_groups().wait().unwrap();
    slow.program.refuses_deletion.store(false, Ordering::SeqCst);
    assert_eq!(ended.recv().unwrap(), (Code::GroupNotFound, 1));
}

#[test]
fn a_creation_reports_a_state_machine_that_fails_to_open_only_on_its_own_node() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let opening = hosts[0].program.opening.lock().unwrap();
    hosts[0].program.refuses_opening.store(true, Ordering::SeqCst);
    let creation = hosts[0].catalog.create_group(GroupSpec::new(ROOM, 1..=3)).submit().unwrap();
    let listed = || hosts[0].catalog.list_groups().wait().ok()?.pop();
    eventually("the others form it", || listed().filter(|it| it.settled));
    drop(opening);
    let error = creation.wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::OpenFailed, Outcome::Unknown), "{error}");
    let repeat = || hosts[0].catalog.create_group(GroupSpec::new(ROOM, 1..=3)).wait().unwrap_err();
    assert_eq!(repeat().code, Code::OpenFailed);
    hosts[0].room().stop().wait().unwrap();
    assert_eq!(repeat().code, Code::OpenFailed);
}

#[test]
fn a_creation_fails_if_its_replica_is_stopped_before_it_has_opened() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let opening = hosts[0].program.opening.lock().unwrap();
    hosts[0].program.refuses_opening.store(true, Ordering::SeqCst);
    let creation = hosts[0].catalog.create_group(GroupSpec::new(ROOM, 1..=3)).submit().unwrap();
    hosts[0].room().stop().on_complete(drop).unwrap();
    let ended = creation.wait();
    drop(opening);
    let error = ended.unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::Stopped, Outcome::Unknown), "{error}");
}

#[test]
fn a_creation_fails_if_the_catalog_stops_before_its_node_has_started_the_replica() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let catalog = &hosts[0].catalog;
    let hanging = hosts[0].occupy();
    let creation = catalog.create_group(GroupSpec::new(ROOM, 1..=3)).submit().unwrap();
    let listed = || catalog.list_groups().wait().ok()?.pop();
    eventually("the others form it", || listed().filter(|it| it.settled));
    catalog.group().stop().wait().unwrap();
    let ended = creation.wait();
    drop(hanging);
    assert_eq!(ended.unwrap_err().outcome, Outcome::Unknown);
}

#[test]
fn a_creation_waits_for_the_opening_of_a_replica_that_is_busy() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let host = &hosts[0];
    let program = &hosts[0].program;
    let opening = program.opening.lock().unwrap();
    program.refuses_opening.store(true, Ordering::SeqCst);
    let spec = GroupSpec::new(ROOM, 1..=3);
    hosts[1].catalog.create_group(spec.clone()).wait().unwrap();
    let room = host.room();
    while room.read_index().on_complete(drop).is_ok() {}
    let repeated = host.catalog.create_group(spec).submit().unwrap();
    host.catalog.list_groups().wait().unwrap();
    drop(opening);
    assert_eq!(repeated.wait().unwrap_err().code, Code::OpenFailed);
}

#[test]
fn a_creation_does_not_wait_for_a_group_whose_state_machines_have_failed_to_open() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    for it in hosts.iter() {
        it.program.refuses_opening.store(true, Ordering::SeqCst);
    }
    let catalog = hosts[0].restart_catalog_without_timeout(&folder);
    let (sender, ended) = std::sync::mpsc::channel();
    let creation = catalog.create_group(GroupSpec::new(ROOM, 1..=3));
    creation
        .on_complete(move |result| {
            let _ = sender.send(result);
        })
        .unwrap();
    assert_eq!(ended.recv_timeout(TIMEOUT).unwrap().unwrap_err().code, Code::OpenFailed);
}

#[test]
fn a_repeated_creation_of_a_stopped_group_does_not_wait_for_the_other_groups_of_its_node() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 3);
    create(&hosts[0], &[1, 2, 3]);
    hosts[0].catalog.create_group(GroupSpec::new(OTHER, [1])).wait().unwrap();
    hosts.remove(0).close();
    hosts[0].catalog.delete_group(OTHER).wait().unwrap();
    let program = Arc::<Program>::default();
    let deleting = program.deleting.lock().unwrap();
    let returned = Host::run(&folder, node_options(&folder, 1), program.clone());
    returned.texts();
    returned.room().stop().wait().unwrap();
    let repeated = returned.catalog.create_group(GroupSpec::new(ROOM, 1..=3)).wait();
    drop(deleting);
    assert_eq!(repeated.unwrap_err().code, Code::GroupExists);
}

#[test]
fn a_repeated_creation_ends_only_when_the_group_runs() {
    repeat_a_creation_while_starts_fail(3);
}

#[test]
fn a_repeated_creation_waits_for_its_own_node_although_the_group_has_settled() {
    repeat_a_creation_while_starts_fail(1);
}

fn repeat_a_creation_while_starts_fail(failing: usize) {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    let refuse = |refuses| {
        for it in &hosts[..failing] {
            it.program.refuses_start.store(refuses, Ordering::SeqCst);
        }
    };
    let catalog = &hosts[0].catalog;
    let spec = GroupSpec::new(ROOM, 1..=3);
    refuse(true);
    let _first = catalog.create_group(spec.clone()).submit().unwrap();
    let listed = || catalog.list_groups().wait().ok()?.pop();
    eventually("the record", || listed().filter(|it| it.settled || failing == 3));
    let node = hosts[0].node.clone();
    let (sender, ended) = std::sync::mpsc::channel();
    let repeated = catalog.create_group(spec).on_complete(move |result| {
        sender.send((result.unwrap_err().code, node.group(ROOM).is_some())).unwrap();
    });
    repeated.unwrap();
    catalog.list_groups().wait().unwrap();
    refuse(false);
    assert_eq!(ended.recv().unwrap(), (Code::GroupExists, true));
}

#[test]
fn a_repeated_creation_does_not_wait_for_a_move() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    hosts[0].program.refuses_start.store(true, Ordering::SeqCst);
    create(&hosts[1], &[1, 2, 3]);
    hosts.pop().unwrap().close();
    let catalog = &hosts[0].catalog;
    let _moving = catalog.move_replica(ROOM, 3, 4).submit().unwrap();
    eventually("the move", || catalog.list_groups().wait().ok()?.pop().filter(|it| !it.settled));
    let repeated = catalog.create_group(GroupSpec::new(ROOM, 1..=3)).wait();
    assert_eq!(repeated.unwrap_err().code, Code::GroupExists);
}

#[test]
fn a_move_ends_the_wait_of_a_repeated_creation() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    hosts[0].program.refuses_start.store(true, Ordering::SeqCst);
    create(&hosts[1], &[1, 2, 3]);
    hosts.pop().unwrap().close();
    let catalog = &hosts[0].catalog;
    let repeated = catalog.create_group(GroupSpec::new(ROOM, 1..=3)).submit().unwrap();
    catalog.list_groups().wait().unwrap();
    let _moving = catalog.move_replica(ROOM, 3, 4).submit().unwrap();
    assert_eq!(repeated.wait().unwrap_err().code, Code::GroupExists);
}

#[test]
fn a_node_that_was_removed_before_it_learned_of_a_deletion_stops_its_replica() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    create(&hosts[3], &[4]);
    hosts.pop().unwrap().close();
    let catalog = &hosts[0].catalog;
    catalog.delete_group(ROOM).wait().unwrap();
    eventually("its removal", || change(catalog.group(), vec![Change::remove(4)]).ok());
    let removed = Host::open(&folder, 4);
    eventually("the news", || removed.catalog.group().status().unwrap().failure);
    eventually("the stop of the replica", || removed.node.group(ROOM).is_none().then_some(()));

    // It remembers that, also if no member can tell it again.
    removed.close();
    for host in hosts {
        host.close();
    }
    let removed = Host::open(&folder, 4);
    removed.wait_for_replay_of_room();
    // This timer fires after the one at which a member resumes its replicas.
    let NodeOptions { tick_ms, election_ticks, .. } = node_options(&folder, 4);
    let patience = Duration::from_millis(3 * election_ticks * tick_ms);
    let scheduler = removed.node.scheduler().unwrap();
    scheduler.spawn(scheduler.sleep(patience)).wait().unwrap();
    let hosts = [1, 2, 3].map(|node_id| Host::open(&folder, node_id));
    let catalog = &hosts[0].catalog;
    let add = vec![Change::add_learner(4, folder.address(4))];
    eventually("its return", || change(catalog.group(), add.clone()).ok());
    eventually("the deletion of the state", || (removed.deletions() == 1).then_some(()));
    assert!(removed.program.probes.lock().unwrap().is_empty(), "the deleted group was started");
}

#[test]
fn a_removed_node_stops_its_replicas_although_its_callbacks_hang() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 4);
    let catalog = &hosts[0].catalog;
    let removed = &hosts[3];
    create(removed, &[4]);
    let _hanging = removed.occupy();
    let remove = Change { force: true, ..Change::remove(4) };
    eventually("its removal", || change(catalog.group(), vec![remove.clone()]).ok());
    eventually("the stop of the replica", || removed.node.group(ROOM).is_none().then_some(()));
}

#[test]
fn a_deleted_group_stops_although_the_callbacks_of_other_groups_hang() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    let room = hosts[0].room();
    let _hanging = hosts[0].occupy();
    hosts[1].catalog.delete_group(ROOM).on_complete(drop).unwrap();
    assert_eq!(eventually("a refusal", || propose(&room, "late").err()).code, Code::Stopped);
}

#[test]
fn a_leader_moves_its_group_although_the_callbacks_of_other_groups_hang() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    propose(&hosts[0].room(), "moved").unwrap();
    let _hanging = hosts[0].occupy();
    hosts[1].catalog.move_replica(ROOM, 1, 2).wait().unwrap();
    assert_eq!(hosts[1].texts(), ["moved"]);
}

#[test]
fn a_deletion_in_the_replayed_log_stops_its_replica_although_the_catalog_has_no_majority() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    let late = hosts.pop().unwrap();
    create(&late, &[4]);
    late.catalog.create_group(GroupSpec::new(OTHER, [4])).wait().unwrap();
    let hanging = late.occupy();
    // The replay begins with this state, which has the group.
    take_snapshot(late.catalog.group()).unwrap();
    late.catalog.delete_group(ROOM).on_complete(drop).unwrap();
    eventually("the deletion", || {
        late.catalog.list_groups().wait().ok().filter(|it| it.len() == 1)
    });
    late.catalog.group().stop().wait().unwrap();
    for host in hosts {
        host.close();
    }
    drop(hanging);
    late.close();

    let late = Host::open(&folder, 4);
    eventually("a read of the other group", || read(&late.node.group(OTHER)?).ok());
    eventually("the end of the replica", || late.node.group(ROOM).is_none().then_some(()));
}

#[test]
fn a_restarted_node_does_not_resume_a_group_that_was_deleted_while_it_was_down() {
    let folder = Folder::new();
    let mut hosts = hosts(&folder, 4);
    create(&hosts[3], &[4]);
    hosts.pop().unwrap().close();
    hosts[0].catalog.delete_group(ROOM).wait().unwrap();
    for host in hosts {
        host.close();
    }

    // It waits for the catalog for three of these timeouts.
    let options = NodeOptions { election_ticks: 2000, ..node_options(&folder, 4) };
    let returned = Host::open_with(&folder, options);
    returned.wait_for_replay_of_room();
    let _voters = [1, 2, 3].map(|node_id| Host::open(&folder, node_id));
    eventually("the deletion", || (returned.deletions() == 1).then_some(()));
    assert_eq!(returned.program.starts.load(Ordering::SeqCst), 0);
}

#[test]
fn a_group_that_is_stopped_on_all_of_its_members_fails_their_health() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1]);
    hosts[0].wait_healthy();
    hosts[0].room().stop().wait().unwrap();
    let problems = || hosts[0].node.health().unwrap().messages();
    eventually("a problem", || problems().into_iter().find(|it| it.contains("is stopped")));
}

#[test]
fn both_of_two_overlapping_deletions_end_only_when_the_state_is_deleted() {
    let folder = Folder::new();
    let hosts = hosts(&folder, 3);
    create(&hosts[0], &[1, 2, 3]);
    let catalog = &hosts[0].catalog;
    let slow = &hosts[2];
    let (sender, ended) = std::sync::mpsc::channel();
    slow.program.refuses_deletion.store(true, Ordering::SeqCst);
    for (program, sender) in vec![(slow.program.clone(), sender); 2] {
        let count = move |_| sender.send(program.deleted.lock().unwrap().len()).unwrap();
        catalog.delete_group(ROOM).on_complete(count).unwrap();
    }
    eventually("the record", || catalog.list_groups().wait().ok()?.is_empty().then_some(()));
    slow.program.refuses_deletion.store(false, Ordering::SeqCst);
    assert_eq!(Vec::from_iter(ended), [1, 1]);
}
