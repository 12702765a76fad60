//! The faults and their repairs. A fault of one node hits the leader, where it costs most.

use std::path::Path;
use std::process::Command;

use libraft_processes::disks::DiskFault;
use libraft_processes::machine::POISON;

use crate::deployment::Deployment;
use crate::operator::{Operator, wait_for};

pub struct Scenario {
    /// The name of its page in `docs/runbooks`.
    pub runbook: &'static str,
    pub case: &'static str,
    pub nodes: usize,
    pub run: Run,
}

type Run = fn(&mut Deployment, &mut Operator);

pub const SCENARIOS: [Scenario; 24] = [
    scenario("member-is-down", "a process died", 3, process_died),
    scenario("member-is-down", "a directory was emptied", 3, directory_emptied),
    scenario("member-is-down", "a host is gone", 3, machine_gone),
    scenario("no-leader", "two of three are down", 3, majority_down),
    scenario("majority-is-lost", "three of five", 5, majority_gone),
    scenario("majority-is-lost", "one survivor", 3, one_survivor),
    scenario("majority-is-lost", "two histories", 3, two_histories),
    scenario("disk-is-full", "the leader's", 3, disk_full),
    scenario("disk-is-slow", "it is repaired", 3, disk_slow),
    scenario("disk-is-slow", "it hangs", 3, disk_hangs),
    scenario("node-has-failed", "a sync failed", 3, sync_failed),
    scenario("node-has-failed", "the log was deleted", 3, log_deleted),
    scenario("node-has-failed", "the snapshots were deleted", 3, snapshots_deleted),
    scenario("node-has-failed", "no descriptors", 3, descriptors_used_up),
    scenario("nodes-do-not-connect", "a node has the old key", 3, key_replaced),
    scenario("addresses-have-changed", "the leader's", 3, one_address_changed),
    scenario("addresses-have-changed", "all at once", 3, all_addresses_changed),
    scenario("node-is-refused", "an older copy", 3, rolled_back),
    scenario("node-is-refused", "a wrong mark", 3, wrongly_marked),
    scenario("state-machine-fails", "a new program applies the entry", 3, poison_applied),
    scenario("state-machine-fails", "the entry is skipped", 3, poison_skipped),
    scenario("state-machine-fails", "a state differs", 3, state_differs),
    scenario("state-machine-fails", "results differ", 3, results_differ),
    scenario("member-lags", "its disk stalls", 3, member_lags),
];

const fn scenario(runbook: &'static str, case: &'static str, nodes: usize, run: Run) -> Scenario {
    Scenario { runbook, case, nodes, run }
}

fn process_died(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.kill(leader);
    // A command for the dead leader waits for the election, though not without limit.
    let begun = std::time::Instant::now();
    let said = operator.run(others[0], "transfer 99", "").expect_err("there is no such node");
    assert!(!said.contains("was not asked") || begun.elapsed().as_secs() >= 1, "{said}");
    nodes.wait_for_writes(&others);
    operator.sees_alert(&others, "LibraftNoFailureTolerated");
    operator.sees_alert(&others, "LibraftMemberNotHealthy");
    operator.does("start it");
    nodes.start(leader);
    // A leader that is back before the election does not answer for the group either.
    operator.sees_all_well(&nodes.running());
    let (leader, others) = nodes.roles();
    nodes.kill(leader);
    nodes.start(leader);
    let said = operator.run(others[0], "transfer 99", "").expect_err("there is no such node");
    assert!(!said.contains("still starting") && !said.contains("does not answer"), "{said}");
}

fn directory_emptied(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.destroy(leader);
    nodes.wait_for_writes(&others);
    operator.sees_alert(&others, "LibraftNoFailureTolerated");
    operator.reads(others[0], "members --group 7", "led by node");
    operator.does("start it");
    nodes.start(leader);
    operator.sees_in_log(&others, "a node with an emptied directory is taken back");
}

fn machine_gone(nodes: &mut Deployment, operator: &mut Operator) {
    let (old, others) = nodes.roles();
    nodes.destroy(old);
    nodes.wait_for_writes(&others);
    operator.sees_alert(&others, "LibraftNoFailureTolerated");
    let follower = nodes.roles().1[0];
    let new = nodes.cluster.grow() + 1;
    operator.does("start a new node");
    nodes.start_joining(new);
    let command = format!("replace {old} {new} {}", nodes.address(new));
    change_voters(nodes, operator, follower, &command);
}

/// Stops a node, and starts it empty, as "Empty a member" says.
fn empty(nodes: &mut Deployment, operator: &mut Operator, node: usize) {
    if nodes.running().contains(&node) {
        nodes.kill(node);
    }
    let (leader, _) = nodes.roles();
    operator.reads(leader, "members --group 7", "led by node");
    operator.does("start it empty");
    let directory = nodes.cluster.directory(node - 1);
    std::fs::rename(&directory, directory.with_extension("old")).expect("it is moved away");
    nodes.start(node);
}

fn majority_down(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    for node in [leader, others[0]] {
        nodes.kill(node);
    }
    operator.sees_alert(&[others[1]], "LibraftNoLeader");
    operator.sees_kind(others[1], "no_leader");
    operator.reads(others[1], "events", "leader");
    operator.does("start them");
    nodes.start(others[0]);
    nodes.wait_for_writes(&others);
    nodes.start(leader);
    operator.reads(leader, "status", "LEADER");
}

fn one_survivor(nodes: &mut Deployment, operator: &mut Operator) {
    // The survivor has every acknowledged write, so none may be lost.
    nodes.check();
    operator.types(1, "backup archive", "");
    for node in [2, 3] {
        nodes.destroy(node);
    }
    nodes.stop(1);
    operator.types(1, "recover --lost 2,3 --archive archive", "recover\n");
    for node in [1, 2] {
        nodes.start(node);
        operator.reads(node, "ready", "is ready");
    }
    operator.types(1, "backup archive", "");
    operator.types(1, "backups acknowledge archive --group 7", "");
    let new = nodes.cluster.grow() + 1;
    nodes.start_joining(new);
    change_voters(nodes, operator, 1, &format!("replace 3 {new} {}", nodes.address(new)));
}

fn majority_gone(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    // Both survivors miss the last writes, and one misses more. So the choice matters, and
    // something is lost.
    let survivors @ [_, ahead] = [others[0], others[1]];
    operator.types(leader, "backup archive", "");
    for node in survivors {
        nodes.kill(node);
        nodes.wait_for_writes(&nodes.running());
    }
    for node in [leader, others[2], others[3]] {
        nodes.destroy(node);
    }
    for node in survivors {
        nodes.start(node);
        operator.sees_alert(&[node], "LibraftNoLeader");
        operator.sees_kind(node, "no_leader");
    }
    operator.does("stop both");
    for node in survivors {
        nodes.stop(node);
    }
    let [shorter, (term, index)] = survivors.map(|node| last_entry(operator, node));
    assert!(shorter < (term, index), "`inspect` must show which log is longer");

    let inventories = survivors.map(|node| operator.saves(node, "recover inventory", node));
    let lost = format!("{leader},{},{}", others[2], others[3]);
    let command = format!("recover plan --lost {lost} {} --archive archive", inventories.join(" "));
    let apply = format!("recover apply {}", operator.saves(ahead, &command, "plan"));
    let declined =
        operator.run(ahead, &format!("{apply} --all"), "no\n").expect_err("the answer is no");
    let position = format!("up to index {index} of term {term}");
    assert!(declined.contains(&position), "it must say before what is lost: {declined}");
    for node in survivors {
        operator.types(node, &apply, "recover\n");
    }
    nodes.lost_writes = nodes.cluster.history.discard_after(term, index);
    assert!(nodes.lost_writes > 0, "the survivors were to miss some writes");
    operator.does("start all five");
    for node in survivors {
        nodes.start(node);
    }
    nodes.wait_for_writes(&survivors);
    for node in [leader, others[2], others[3]] {
        nodes.start(node);
        nodes.wait_for_writes(&[node]);
    }
}

fn two_histories(nodes: &mut Deployment, operator: &mut Operator) {
    // All start once without their volumes, and form the group again. Node 3 loses its own.
    let all = [1, 2, 3];
    let directory = |nodes: &Deployment, node: usize| nodes.cluster.directory(node - 1);
    nodes.destroy(3);
    for node in [1, 2] {
        nodes.stop(node);
        let mounted = directory(nodes, node);
        std::fs::rename(&mounted, mounted.with_extension("volume")).expect("it is moved");
    }
    for node in all {
        nodes.cluster.restart(node - 1);
    }
    operator.sees_all_well(&all);
    for node in all {
        nodes.stop(node);
    }
    for node in [1, 2] {
        let mounted = directory(nodes, node);
        std::fs::remove_dir_all(&mounted).expect("it is deleted");
        std::fs::rename(mounted.with_extension("volume"), &mounted).expect("it is moved");
    }

    let plan = |operator: &mut Operator| {
        let inventories = all.map(|node| operator.saves(node, "recover inventory", node));
        format!("recover plan --lost 3 {}", inventories.join(" "))
    };
    let command = plan(operator);
    operator.is_refused(1, &command, "unrelated histories");
    operator.types(3, "forget-group 7 --force", "");
    let command = plan(operator);
    let apply = format!("recover apply {}", operator.saves(1, &command, "plan"));
    for node in all {
        operator.types(node, &apply, "recover\n");
    }
    for node in all {
        nodes.start(node);
    }
}

/// The term and the index that `raftctl inspect` shows as LAST ENTRY.
fn last_entry(operator: &mut Operator, node: usize) -> (u64, u64) {
    let said = operator.types(node, "inspect", "");
    let position = said.split_whitespace().find_map(|word| {
        let (term, index) = word.split_once('.')?;
        term.parse().ok().zip(index.parse().ok())
    });
    position.unwrap_or_else(|| panic!("no last entry in: {said}"))
}

/// Runs a command after which the running nodes are the voters.
fn change_voters(nodes: &Deployment, operator: &mut Operator, node: usize, command: &str) {
    let is_done = |operator: &Operator| operator.check_voters(node, &nodes.running()).is_ok();
    operator.types_until(node, command, "", is_done);
}

fn disk_full(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.set_disk(leader, DiskFault::Full);
    operator.sees_alert(&[leader], "LibraftDiskAlmostFull");
    wait_for("NO_SPACE", || {
        // The clients alone would take minutes to fill the segments that the log has prepared.
        nodes.cluster.put_padded(leader - 1, 16, 16 << 10);
        nodes.cluster.listen();
        let refused = nodes.cluster.history.failed_with("NoSpace");
        match operator.run(leader, "health", "") {
            Err(said) if said.contains("#log_full") && refused > 0 => Ok(()),
            Ok(said) | Err(said) => Err(format!("{refused} writes were refused; {said}")),
        }
    });
    operator.sees_symptom("NO_SPACE");
    operator.sees_symptom("log_full");
    operator.reads(leader, "status", "free");
    nodes.wait_for_writes(&others);
    operator.does("free space");
    nodes.set_disk(leader, DiskFault::None);
}

fn disk_slow(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.set_disk(leader, DiskFault::Slow { ms: 150 });
    operator.watches(leader, "top", "syncs/s");
    operator.reads(leader, "drain", "is drained");
    nodes.wait_for_writes(&others);
    operator.does("repair the disk");
    nodes.set_disk(leader, DiskFault::None);
    operator.types(leader, "undrain", "");
}

fn disk_hangs(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.set_disk(leader, DiskFault::Hung);
    operator.sees_kind(leader, "disk_hangs");
    operator.sees_alert(&[leader], "LibraftDiskHangs");
    // The operator acts only after the leadership transfer, because killing a leader would
    // cost an election.
    nodes.cluster.leader_of(&[others[0] - 1, others[1] - 1]);
    nodes.wait_for_writes(&others);
    operator.reads(leader, "health --can-stop", "no group needs this node");
    operator.does("kill it, and start it on an empty disk");
    nodes.destroy(leader);
    nodes.set_disk(leader, DiskFault::None);
    nodes.start(leader);
}

fn sync_failed(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.set_disk(leader, DiskFault::Broken);
    sees_failure(operator, leader);
    nodes.wait_for_writes(&others);
    nodes.kill(leader);
    nodes.set_disk(leader, DiskFault::None);
    operator.types(leader, "verify", "");
    operator.does("start it");
    nodes.start(leader);
}

fn log_deleted(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, _) = nodes.roles();
    delete(&nodes.cluster.directory(leader - 1).join("log"));
    sees_failure(operator, leader);
    nodes.kill(leader);
    operator.is_refused(leader, "verify", "log");
    empty(nodes, operator, leader);
}

fn snapshots_deleted(nodes: &mut Deployment, operator: &mut Operator) {
    let data = std::path::absolute(nodes.cluster.directory(0)).expect("the path is valid");
    let snapshots = data.with_extension("snapshots");
    nodes.set_variable(1, "LIST_MEMBER_SNAPSHOTS", &snapshots.to_string_lossy());
    empty(nodes, operator, 1);
    operator.sees_all_well(&nodes.running());
    delete(&snapshots);
    operator.sees_kind(1, "snapshots_unavailable");
    operator.does("copy `identity`");
    std::fs::create_dir_all(&snapshots).expect("the folder is made");
    std::fs::copy(data.join("identity"), snapshots.join("identity")).expect("it is copied");
    operator.sees_all_well(&nodes.running());
    nodes.restart(1);
}

fn descriptors_used_up(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    let process_id = nodes.cluster.process_id(leader - 1).to_string();
    let limit = |files: &str| {
        let status = Command::new("prlimit").args(["--pid", &process_id, files]).status();
        assert!(status.expect("this needs `prlimit`, of util-linux").success());
    };
    limit("--nofile=3:");
    // The node cannot answer `raftctl` now, so its program is asked.
    wait_for("work_fails", || {
        let _ = operator.run(leader, "health --timeout 1", "");
        let said = nodes.cluster.problems(leader - 1);
        said.contains("#work_fails").then_some(()).ok_or(said)
    });
    operator.sees_symptom("work_fails");
    nodes.wait_for_writes(&others);
    operator.does("`prlimit`");
    limit("--nofile=1024:");
}

fn sees_failure(operator: &mut Operator, node: usize) {
    operator.sees_alert(&[node], "LibraftNodeFailed");
    operator.sees_kind(node, "node_failed");
}

/// Deletes a folder to which a node may be adding files.
fn delete(folder: &Path) {
    wait_for("a deletion", || std::fs::remove_dir_all(folder).map_err(|error| error.to_string()));
}

fn rolled_back(nodes: &mut Deployment, operator: &mut Operator) {
    let directory = nodes.cluster.directory(0);
    let copy = directory.with_extension("copy");
    nodes.stop(1);
    let status = Command::new("cp").arg("-a").args([&directory, &copy]).status();
    assert!(status.expect("cp runs").success());
    nodes.start(1);
    operator.sees_all_well(&nodes.running());
    nodes.wait_for_writes(&nodes.running());
    nodes.destroy(1);
    std::fs::rename(&copy, &directory).expect("the copy is put back");
    // Otherwise they could mark the node before its program has started the group.
    for member in [1, 2] {
        nodes.cluster.signal(member, libc::SIGSTOP);
    }
    nodes.start(1);
    for member in [1, 2] {
        nodes.cluster.signal(member, libc::SIGCONT);
    }
    sees_failure(operator, 1);
    operator.sees_problem(1, "is marked");
    nodes.kill(1);
    operator.reads(1, "inspect", "rolled back");
    empty(nodes, operator, 1);
}

fn wrongly_marked(nodes: &mut Deployment, operator: &mut Operator) {
    nodes.stop(1);
    let mark = nodes.cluster.directory(0).join("marked");
    std::fs::write(mark, "rolled-back 2\n").expect("the mark is written");
    operator.is_refused(1, "lift-mark", "nothing was changed");
    operator.reads(1, "lift-mark --force", "the mark is lifted");
    nodes.start(1);
}

fn member_lags(nodes: &mut Deployment, operator: &mut Operator) {
    let (leader, others) = nodes.roles();
    nodes.set_disk(others[0], DiskFault::Hung);
    for _ in 0..11 {
        nodes.cluster.put(leader - 1, 1000);
        nodes.wait_for_writes(&[leader]);
    }
    operator.sees_alert(&[leader, others[1]], "LibraftMemberLags");
    operator.sees_kind(others[0], "lags");
    operator.reads(others[0], "health --can-stop", "no group needs this node");
    operator.does("repair the disk");
    nodes.set_disk(others[0], DiskFault::None);
}

fn one_address_changed(nodes: &mut Deployment, operator: &mut Operator) {
    let (moved, others) = nodes.roles();
    operator.does("restart it there");
    nodes.cluster.change_address(moved - 1);
    nodes.restart(moved);
    nodes.wait_for_writes(&nodes.running());
    operator.reads(moved, "status", &nodes.address(moved));
    set_address(nodes, operator, others[0], moved, "");
}

fn all_addresses_changed(nodes: &mut Deployment, operator: &mut Operator) {
    let all = nodes.running();
    for node in all.iter().copied() {
        nodes.kill(node);
        nodes.cluster.change_address(node - 1);
    }
    // At first each node knows only its own new address.
    for node in all.iter() {
        nodes.start_joining(*node);
    }
    operator.sees_in_log(&all, "but advertises");
    for node in all.iter() {
        operator.sees_alert(&[*node], "LibraftNoLeader");
    }
    operator.sees_kind(all[0], "no_leader");
    operator.does("restart each with the new list");
    nodes.options.borrow_mut().joining.clear();
    for node in all.iter() {
        nodes.restart(*node);
    }
    nodes.wait_for_writes(&all);
    // The follower must find the leader, although the membership has its old address.
    let follower = nodes.roles().1[0];
    for node in all.iter() {
        set_address(nodes, operator, follower, *node, " --group 7");
    }
}

fn set_address(nodes: &Deployment, operator: &mut Operator, node: usize, moved: usize, flag: &str) {
    let address = nodes.address(moved);
    let members = |operator: &Operator| operator.run(node, "members", "").expect("the node runs");
    let is_shown = |said: &str| said.lines().any(|row| row.ends_with(&address));
    assert!(!is_shown(&members(operator)), "the membership has {address} already");
    operator.sees("`members` shows the old address");
    let command = format!("set-address {moved} {address}{flag}");
    operator.types_until(node, &command, "", |operator| is_shown(&members(operator)));
    wait_for("the new address", || {
        let said = members(operator);
        is_shown(&said).then_some(()).ok_or(said)
    });
}

fn poison_applied(nodes: &mut Deployment, operator: &mut Operator) {
    poison(nodes, operator);
    operator.does("restart each with the new program");
    nodes.options.borrow_mut().is_defective = false;
    for node in nodes.running() {
        nodes.restart(node);
    }
    assert!(holds_poison(nodes), "the new program must apply the command");
}

fn poison_skipped(nodes: &mut Deployment, operator: &mut Operator) {
    poison(nodes, operator);
    let node = nodes.roles().1[0];
    let mut said = operator.sees_problem(node, "could not be applied");
    if said.contains("one of the entries") {
        operator.does("restart one, to learn the index");
        nodes.restart(node);
        said = operator.sees_problem(node, "could not be applied");
    }
    let index = said.split(" entry ").nth(1).and_then(|rest| rest.split(' ').next());
    let index = index.unwrap_or_else(|| panic!("it names no entry: {said}"));
    let command = format!("skip --index {index}");
    let declined = operator.run(node, &command, &format!("{index}\n")).expect_err("it asks twice");
    assert!(declined.ends_with("nothing was changed\n"), "{declined}");
    operator.types_until(node, &command, &format!("{index}\nskip\n"), |_| false);
    operator.does("restart each");
    for node in nodes.running() {
        nodes.restart(node);
    }
    let index: u64 = index.parse().expect("an index is a number");
    for node in nodes.running() {
        wait_for("a node to pass the entry", || {
            // On a busy host a node may start before it has learned of the skip.
            if operator.run(node, "health", "").is_err_and(|said| said.contains("not be applied")) {
                operator.does("restart one again");
                nodes.restart(node);
            }
            let status = nodes.cluster.status(node - 1);
            (status.applied_index > index).then_some(()).ok_or_else(|| format!("{status:?}"))
        });
    }
    assert!(!holds_poison(nodes), "nobody may apply the command");
}

/// Commits a command that stops all state machines, between other commands.
fn poison(nodes: &mut Deployment, operator: &mut Operator) {
    let member = nodes.roles().0 - 1;
    nodes.cluster.put(member, 10);
    nodes.cluster.put_poison(member);
    nodes.cluster.put(member, 10);
    for node in nodes.running() {
        operator.sees_alert(&[node], "LibraftGroupFailed");
        operator.sees_kind(node, "group_failed");
        operator.sees_problem(node, "could not be applied");
    }
}

fn state_differs(nodes: &mut Deployment, operator: &mut Operator) {
    for (node, how) in [(1, "differs"), (2, "agrees"), (3, "agrees")] {
        nodes.set_variable(node, "LIST_MEMBER_COMPARES", how);
        nodes.restart(node);
    }
    operator.sees_kind(1, "state_differs");
    nodes.set_variable(1, "LIST_MEMBER_COMPARES", "agrees");
    empty(nodes, operator, 1);
}

fn results_differ(nodes: &mut Deployment, operator: &mut Operator) {
    nodes.set_variable(1, "LIST_MEMBER_MISCOUNTS", "1");
    nodes.restart(1);
    operator.sees_kind(1, "results_differ");
    nodes.options.borrow_mut().variables.remove(&1);
    empty(nodes, operator, 1);
}

fn holds_poison(nodes: &mut Deployment) -> bool {
    nodes.wait_for_writes(&nodes.running());
    nodes.cluster.dump(0).iter().any(|text| text.starts_with(POISON))
}

fn key_replaced(nodes: &mut Deployment, operator: &mut Operator) {
    let all = nodes.running();
    let old = nodes.options.borrow().cluster_key.clone();
    let new = operator.types(1, "cluster-key", "").trim().to_string();
    operator.does("`set_credentials` three times on each");
    for keys in [format!("{old} {new}"), format!("{new} {old}"), new.clone()] {
        for node in &all {
            nodes.cluster.set_keys(node - 1, &keys);
            nodes.wait_for_writes(&all);
        }
    }
    // A node that starts with the old key must be refused now.
    let (leader, others) = nodes.roles();
    nodes.restart(others[0]);
    operator.sees_in_log(&[leader, others[1]], "comes from another authority");
    operator.sees_kind(others[0], "no_leader");
    operator.does("restart it with the new key");
    nodes.options.borrow_mut().cluster_key = new;
    nodes.restart(others[0]);
}
