//! `raftctl` on a running cluster, as an operator uses it.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use libraft::Bytes;
use libraft::internals::control::{ControlAnswer, ControlRequest, ControlSession};
use libraft::internals::directory::Mark;
use libraft::internals::disk::FileSystem;
use libraft::machine::{
    AppliedEntry, Batch, Evaluation, MachineResult, SnapshotReader, SnapshotWriter, StateMachine,
};
use libraft::{CheckpointStore, Group, GroupOptions, InitialMember, Node, NodeOptions};
use page::{documented, without_numbers};
use serde_json::Value;

mod page;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Has no state.
struct Machine;

impl StateMachine for Machine {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Ok(entries.iter().map(|entry| entry.data.clone()).collect())
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Ok(writer.write_all(b"state")?)
    }

    fn restore_snapshot(&mut self, _reader: &mut SnapshotReader) -> MachineResult<()> {
        Ok(())
    }
}

struct Cluster {
    folder: PathBuf,
    key: String,
    election_ticks: u64,
    members: Vec<(Node, Group)>,
}

impl Cluster {
    /// With an election timeout of 20 s, so that a busy host or a slow sync does not cause
    /// a leader change.
    fn start(name: &str) -> Cluster {
        Cluster::with_election_ticks(name, 200)
    }

    /// Three nodes. Their directories have paths that are too long for a socket.
    fn with_election_ticks(name: &str, election_ticks: u64) -> Cluster {
        let name = format!("{name}-{}-{}", std::process::id(), "long-".repeat(30));
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let key = libraft::generate_cluster_key().expect("a key is made");
        let mut cluster = Cluster { folder, key, election_ticks, members: Vec::new() };
        let nodes: Vec<Node> = (1..=3).map(|id| cluster.open(id)).collect();
        let member = |node: &Node| {
            let status = node.status().expect("the node is open");
            InitialMember { node_id: status.node_id, address: status.address }
        };
        let initial_members: Vec<InitialMember> = nodes.iter().map(member).collect();
        for node in nodes {
            cluster.join(node, &initial_members);
        }
        for (_, group) in &cluster.members {
            group.wait_ready(TIMEOUT).wait().expect("the group is ready");
        }
        cluster
    }

    fn open(&self, node_id: u64) -> Node {
        Node::open(NodeOptions {
            cluster: "orders".to_string(),
            node_id,
            directory: self.directory(node_id),
            cluster_key: self.key.clone(),
            election_ticks: self.election_ticks,
            ..NodeOptions::default()
        })
        .expect("the node opens")
    }

    fn join(&mut self, node: Node, initial_members: &[InitialMember]) {
        let initial_members = initial_members.to_vec();
        // No change times out while a test waits.
        let proposal_timeout_ms = 10 * TIMEOUT.as_millis() as u64;
        let options = GroupOptions {
            group_id: 7,
            initial_members,
            proposal_timeout_ms,
            ..GroupOptions::default()
        };
        let group = node.start_group(options, Machine).expect("the group starts");
        self.members.push((node, group));
    }

    fn directory(&self, node_id: u64) -> PathBuf {
        self.folder.join(format!("node-{node_id}"))
    }

    fn leader(&self) -> u64 {
        let status = self.members[0].1.status().expect("the group runs");
        status.leader.expect("it has a leader").node_id
    }

    /// Runs a command on this node. Returns its output.
    fn raftctl(&self, node_id: u64, arguments: &[&str]) -> String {
        let output = self.run(node_id, arguments);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("it is UTF-8");
        assert!(output.status.success(), "{arguments:?}: {text}");
        text
    }

    fn refused(&self, node_id: u64, arguments: &[&str]) -> String {
        let output = self.run(node_id, arguments);
        assert!(!output.status.success(), "{arguments:?} succeeded");
        String::from_utf8([output.stdout, output.stderr].concat()).expect("it is UTF-8")
    }

    fn run(&self, node_id: u64, arguments: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(arguments).env("LIBRAFT_DIRECTORY", self.directory(node_id));
        command.output().expect("raftctl runs")
    }

    /// Repeats a command until it prints this text.
    fn until(&self, node_id: u64, arguments: &[&str], text: &str) -> Output {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let output = self.run(node_id, arguments);
            if String::from_utf8_lossy(&output.stdout).contains(text) {
                return output;
            }
            assert!(Instant::now() < deadline, "{output:?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn until_healthy(&self, node_id: u64) {
        assert!(self.until(node_id, &["health"], "the node and its groups work").status.success());
    }

    fn voters(&self, node_id: u64) -> Vec<u64> {
        let found: Value = serde_json::from_str(&self.raftctl(node_id, &["members", "--json"]))
            .expect("it is JSON");
        let members = found["members"].as_array().expect("there are members");
        let voters = members.iter().filter(|member| member["role"] == "voter");
        voters.filter_map(|member| member["node_id"].as_u64()).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (node, _) in self.members.drain(..) {
            let _ = node.close().wait();
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

#[test]
fn an_operator_sees_and_changes_a_cluster_from_any_of_its_nodes() {
    let mut cluster = Cluster::start("changes");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;

    let status = cluster.raftctl(follower, &["status"]);
    assert!(
        status.starts_with(&format!("node {follower} of cluster 'orders' at 127.0.0.1:")),
        "{status}"
    );
    assert!(status.contains("    7  follower") && !status.contains('!'), "{status}");
    assert_eq!(cluster.raftctl(follower, &["health"]), "the node and its groups work\n");
    assert_eq!(cluster.raftctl(follower, &["ready"]), "the node is ready\n");
    // Only the leader knows the members' progress. The follower has queried it.
    cluster.until(follower, &["members"], "voters that may still fail: 1");
    let members = cluster.raftctl(follower, &["members"]);
    assert!(members.starts_with(&format!("group 7, led by node {leader}; ")), "{members}");
    assert_eq!(members.matches(" ms ago").count(), 2, "{members}");

    // Node 4 joins, replaces another node, and becomes leader.
    let node = cluster.open(4);
    let address = node.status().expect("it is open").address;
    cluster.join(node, &[]);
    let added = cluster.raftctl(follower, &["add", "4", &address]);
    assert!(added.starts_with("node 4 is a voter, since index "), "{added}");
    assert_eq!(cluster.voters(follower), [1, 2, 3, 4]);
    cluster.raftctl(follower, &["transfer", "4"]);
    let removed = follower.to_string();
    let said = cluster.raftctl(leader, &["remove", &removed]);
    assert!(said.starts_with(&format!("node {removed} is not a member, since index ")), "{said}");
    assert!(!cluster.voters(leader).contains(&follower));
    assert!(
        cluster.refused(leader, &["remove", &removed]).contains("is not a member of the group")
    );

    let events = cluster.raftctl(leader, &["events"]);
    assert!(events.contains("group 7: node 4 leads in term"), "{events}");
    assert!(cluster.raftctl(leader, &["metrics"]).contains("libraft_"));
    assert!(cluster.raftctl(leader, &["snapshot"]).starts_with("the state at index "));
    let archive = cluster.folder.join("archive");
    let backup = cluster.raftctl(leader, &["backup", archive.to_str().expect("it is UTF-8")]);
    assert!(backup.starts_with("the state of group 7 at index "), "{backup}");
    let top = cluster.raftctl(leader, &["top", "--times", "2", "--seconds", "0.1"]);
    assert_eq!(top.matches("led by node 4").count(), 2, "{top}");
}

#[test]
fn a_group_without_a_majority_is_not_healthy_and_a_closed_node_says_so() {
    let mut cluster = Cluster::with_election_ticks("majority", 10);
    let (last, _) = cluster.members.pop().expect("there are three");
    let (second, _) = cluster.members.pop().expect("there are two left");
    last.close().wait().expect("it closes");
    second.close().wait().expect("it closes");
    while cluster.members[0].1.status().expect("it runs").leader.is_some() {
        std::thread::sleep(Duration::from_millis(20));
    }
    let problem = cluster.refused(1, &["health"]);
    assert!(cluster.refused(1, &["ready"]).contains("(docs/problems.md#"));
    assert!(problem.contains("group 7: the group has no leader that this node knows"), "{problem}");
    assert!(!problem.contains("addresses"), "no node has moved: {problem}");
    let closed = cluster.refused(2, &["status"]);
    assert!(
        closed.starts_with("raftctl: no node is running with the data directory /"),
        "{closed}"
    );
    assert!(!cluster.directory(2).join("control").exists(), "a closed node has no socket");
    std::fs::remove_file(cluster.directory(1).join("control")).expect("it has a socket");
    let deleted = cluster.refused(1, &["status"]);
    assert!(deleted.contains("but has no socket `control`"), "{deleted}");
    let lock = |node_id| cluster.directory(node_id).join("lock");
    std::fs::copy(lock(1), lock(2)).expect("it has a lock");
    assert!(cluster.refused(2, &["status"]).contains("no node is running"), "a copy is not in use");
}

#[test]
fn status_and_top_mark_a_dead_member_and_no_other_voter_may_stop() {
    let cluster = Cluster::start("can-stop");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    let dead = (leader + 1) % 3 + 1;
    for node_id in 1..=3 {
        let output = cluster.until(node_id, &["health", "--can-stop"], "no group needs this node");
        assert!(output.status.success());
    }
    cluster.until(follower, &["status"], "3         1\n");
    cluster.members[dead as usize - 1].0.close().wait().expect("it closes");
    for node_id in [leader, follower] {
        let needed = format!("group 7 needs this node: node {dead} does not answer");
        assert!(!cluster.until(node_id, &["health", "--can-stop"], &needed).status.success());
        cluster.until_healthy(node_id);
        let status = cluster.until(node_id, &["status"], "3         0\n").stdout;
        let status = String::from_utf8_lossy(&status);
        assert!(status.contains(&format!("* group 7: node {dead} does not answer")), "{status}");
        let top = cluster.raftctl(node_id, &["top", "--times", "1"]);
        assert!(
            top.contains("may still fail: 0\n") && top.contains(&format!("{dead}  voter*")),
            "{top}"
        );
    }
}

#[test]
fn top_shows_the_rate_and_the_latency_of_calls_while_they_are_made() {
    let cluster = Cluster::start("rates");
    let figures = |json: &str| serde_json::from_str::<Value>(json).expect("JSON")["rates"].take();
    let top = ["top", "--times", "1", "--seconds", "0.2"];
    let as_json = || figures(&cluster.raftctl(1, &[&top[..], &["--json"]].concat()));
    std::thread::scope(|scope| {
        let watcher = scope.spawn(|| {
            let timed = |rates: &Value| rates["groups"][0]["call_p99_ms"].as_f64() > Some(0.0);
            std::iter::repeat_with(as_json).take(100).find(timed)
        });
        while !watcher.is_finished() {
            cluster.members[0].1.propose(b"x").wait().expect("it is applied");
        }
        let rates = watcher.join().expect("it ends").expect("a call is timed");
        for rate in [&rates["node"]["calls_per_second"], &rates["groups"][0]["commits_per_second"]]
        {
            assert!(rate.as_f64() > Some(0.0), "{rates}");
        }
    });
    let idle = as_json();
    assert!(
        idle["node"]["calls_per_second"] == 0.0 && idle["node"]["call_p99_ms"].is_null(),
        "{idle}"
    );
    let screen = without_numbers(&cluster.raftctl(1, &top));
    assert!(screen.contains("CALLS/S") && screen.contains("\nall - # # - - -\n"), "{screen}");
}

#[test]
fn status_on_any_member_shows_the_last_backup_and_why_the_next_has_failed() {
    let mut cluster = Cluster::start("last-backup");
    let archive = cluster.folder.join("archive");
    let storage = libraft::DirectoryStorage::at(&archive).expect("it opens");
    let options = GroupOptions {
        backup_to: Some(Arc::new(storage)),
        backup_interval_ms: 100,
        ..GroupOptions::new(7)
    };
    for (node, group) in &mut cluster.members {
        group.stop().wait().expect("it stops");
        *group = node.start_group(options.clone(), Machine).expect("it starts");
    }
    let write =
        || cluster.members[0].1.propose(b"x").timeout(TIMEOUT).wait().expect("it is applied");
    let last = format!("group 7: the last backup has index {}, and was current ", write().index);
    for node_id in 1..=3 {
        cluster.until(node_id, &["status"], &last);
    }
    std::fs::rename(&archive, cluster.folder.join("moved")).expect("it is moved");
    std::fs::write(&archive, "no folder").expect("it is written");
    write();
    cluster.until(cluster.leader() % 3 + 1, &["status"], " ago; the last attempt failed: ");
}

#[test]
fn a_change_that_cannot_be_right_is_refused_or_warned_of_with_its_cause() {
    let mut cluster = Cluster::start("causes");
    let address =
        |cluster: &Cluster, at: usize| cluster.members[at].0.status().expect("it is open").address;
    let warning = |address: &str| {
        String::from_utf8(cluster.run(1, &["set-address", "3", address]).stderr)
            .expect("it is UTF-8")
    };
    assert!(warning("0.0.0.0:7311").contains("cannot be dialed"));
    assert_eq!(warning(&address(&cluster, 1)), "warning: node 2 has this address too\n");
    assert!(warning("127.0.0.1:1").starts_with("warning: no node can be reached there now"));
    assert_eq!(warning(&address(&cluster, 2)), "");

    let node = cluster.open(4);
    cluster.join(node, &[]);
    let own = address(&cluster, 3);
    assert!(cluster.refused(4, &["add", "4", &own]).contains("this node waits to be added"));
    assert!(
        cluster
            .refused(4, &["replace", "3", "4", &own])
            .contains("Run the command on a healthy member")
    );
}

#[test]
fn a_node_with_a_wrong_key_says_so() {
    let mut cluster = Cluster::with_election_ticks("wrong-key", 10);
    cluster.members.remove(2).0.close().wait().expect("it closes");
    cluster.key = libraft::generate_cluster_key().expect("a key is made");
    let node = cluster.open(3);
    let problems = cluster.refused(3, &["health"]);
    assert!(problems.contains("this node is a voter, but the program has not started"));
    assert!(problems.ends_with("(docs/problems.md#no_groups)\n"), "{problems}");
    cluster.join(node, &[]);
    cluster.until(3, &["health"], "the two sides are not from the same cluster key");
}

#[test]
fn a_change_is_shown_while_it_waits_and_ends_with_the_raftctl_that_asked_for_it() {
    let mut cluster = Cluster::start("interrupted");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    let dead = (leader + 1) % 3 + 1;
    cluster.members[dead as usize - 1].0.close().wait().expect("it closes");
    let node = cluster.open(dead);
    let group = cluster.members[leader as usize - 1].1.clone();
    let wait_for_its_end = || {
        let deadline = Instant::now() + TIMEOUT;
        while !group.status().expect("it runs").pending_change.is_empty() {
            assert!(Instant::now() < deadline, "it is still pending");
            std::thread::sleep(Duration::from_millis(20));
        }
    };
    for asked in [leader, follower] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command
            .args(["remove", &follower.to_string(), "--directory"])
            .arg(cluster.directory(asked));
        let mut removal = command.spawn().expect("it runs");
        cluster.until(
            follower,
            &["status"],
            &format!("* group 7: pending: remove node {follower}: "),
        );
        // New credentials do not end it.
        let keys = format!("{} {}", cluster.key, libraft::generate_cluster_key().expect("a key"));
        for id in [leader, follower] {
            let credentials = libraft::Credentials::ClusterKey(keys.clone());
            cluster.members[id as usize - 1].0.set_credentials(&credentials).expect("it is valid");
        }
        // A second one times out, and says what the removals wait for.
        let said =
            cluster.refused(follower, &["remove", &follower.to_string(), "--timeout", "0.5"]);
        assert!(said.contains("timed out after 0.5 s (pending: remove node "), "{said}");
        assert!(removal.try_wait().expect("it is a child").is_none(), "it has ended");
        removal.kill().and_then(|()| removal.wait()).expect("it is interrupted");
        wait_for_its_end();
    }
    cluster.join(node, &[]);
    cluster.until_healthy(dead);
    assert_eq!(cluster.voters(leader), [1, 2, 3]);
}

/// Its restore waits until the sender is dropped.
struct SlowMachine(std::sync::mpsc::Receiver<()>);

impl StateMachine for SlowMachine {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Machine.apply(entries)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Machine.save_snapshot(writer)
    }

    fn restore_snapshot(&mut self, _reader: &mut SnapshotReader) -> MachineResult<()> {
        let _ = self.0.recv();
        Ok(())
    }
}

#[test]
fn a_promotion_outlasts_its_timeout_while_the_learner_catches_up() {
    let mut cluster = Cluster::start("patient");
    let node = cluster.open(4);
    let (restoring, gate) = std::sync::mpsc::channel();
    node.start_group(GroupOptions::new(7), SlowMachine(gate)).expect("the group starts");
    let address = node.status().expect("the node is open").address;
    cluster.raftctl(1, &["add", "4", &address, "--learner"]);
    cluster.until(1, &["members"], "node 4 restores its state");

    // The command asks a leader with a short timeout.
    let leader = cluster.leader();
    let asked = leader % 3 + 1;
    let (own, group) = &mut cluster.members[asked as usize - 1];
    group.stop().wait().expect("it stops");
    let options = GroupOptions { proposal_timeout_ms: 4_000, ..GroupOptions::new(7) };
    *group = own.start_group(options, Machine).expect("the group starts");
    let group = group.clone();
    group.wait_ready(TIMEOUT).wait().expect("the group is ready");
    cluster.raftctl(leader, &["transfer", &asked.to_string()]);
    cluster.until(asked, &["members"], "node 4 restores its state");

    let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
    command.args(["promote", "4", "--directory"]).arg(cluster.directory(asked));
    let mut promotion = command.spawn().expect("it runs");
    cluster.until(asked, &["status"], "pending: promote node 4: ");
    // This call begins later, and has a longer timeout.
    let later = group.change_membership([libraft::Change::promote(4)]);
    let error = later.timeout(Duration::from_secs(5)).wait().expect_err("it is not ready");
    assert_eq!(error.code, libraft::Code::Timeout);
    drop::<std::sync::mpsc::Sender<()>>(restoring);
    assert!(promotion.wait().expect("it is a child").success());
    assert_eq!(cluster.voters(asked), [1, 2, 3, 4]);
    node.close().wait().expect("it closes");
}

#[test]
fn every_command_gives_up_on_a_node_that_does_not_answer() {
    let folder =
        PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("mute-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("it is made");
    // Through a descriptor, since the path may be too long for a socket.
    let opened = std::fs::File::open(&folder).expect("it is there");
    let socket = format!("/proc/self/fd/{}/control", std::os::fd::AsRawFd::as_raw_fd(&opened));
    let _mute = std::os::unix::net::UnixListener::bind(socket).expect("it listens");
    for command in
        ["health", "status", "top", "remove 3", "snapshot", "backup there", "events --follow"]
    {
        let mut raftctl = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        raftctl.args(command.split(' ')).args(["--timeout", "0.1", "--directory"]).arg(&folder);
        let output = raftctl.output().expect("it runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(said.starts_with("raftctl: timed out after 0.1 s"), "{command}: {said}");
        assert_eq!(output.status.code(), Some(1));
        let json = raftctl.arg("--json").output().expect("it runs").stdout;
        let json: Value = serde_json::from_slice(&json).expect("it is JSON");
        assert_eq!(json["error"]["code"], "TIMEOUT", "{command}");
    }
    std::fs::remove_dir_all(&folder).expect("it is removed");
}

#[test]
fn only_a_stopped_node_is_inspected_and_a_group_that_has_formed_is_forgotten_only_by_force() {
    let mut cluster = Cluster::start("inspection");
    assert!(cluster.refused(2, &["inspect"]).contains("is in use by"), "it runs");
    for (node, _) in cluster.members.drain(..) {
        node.close().wait().expect("it closes");
    }
    let shown = cluster.raftctl(2, &["inspect"]);
    assert!(shown.starts_with("node 2 of cluster 'orders', stopped\n"), "{shown}");
    assert!(shown.contains("1, 2, 3"), "{shown}");
    let refused = cluster.refused(2, &["forget-group", "7"]);
    assert!(refused.contains("repeat this with --force"), "{refused}");
    cluster.raftctl(2, &["forget-group", "7", "--force"]);
    assert!(cluster.raftctl(2, &["inspect"]).contains("it holds no group"));
}

/// Has a state of 16 MiB in which nothing repeats.
struct Large;

impl StateMachine for Large {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        Machine.apply(entries)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        let scattered = |number: u64| number.wrapping_mul(0x9E37_79B9_7F4A_7C15).to_le_bytes();
        let state: Vec<[u8; 8]> = (0..2 << 20).map(scattered).collect();
        Ok(writer.write_all(state.as_flattened())?)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        Machine.restore_snapshot(reader)
    }
}

#[test]
fn a_member_is_not_healthy_while_it_receives_a_snapshot() {
    let cluster = Cluster::start("receiving");
    let sender = &cluster.members[0].0;
    let receiver = &cluster.members[1].0;
    let address = |node: &Node| node.status().expect("it is open").address;
    let options = GroupOptions { group_id: 8, retained_entries: 0, ..GroupOptions::default() };
    let _joining = receiver.start_group(options.clone(), Large).expect("it starts");
    let initial_members = vec![InitialMember { node_id: 1, address: address(sender) }];
    let alone = GroupOptions { initial_members, ..options.clone() };
    let formed = sender.start_group(alone, Large).expect("it starts");
    formed.wait_ready(TIMEOUT).wait().expect("the group forms");
    formed.stop().wait().expect("it stops, to grow without initial members");
    let group = sender.start_group(options, Large).expect("it starts");
    group.wait_ready(TIMEOUT).wait().expect("the group is ready");
    cluster.raftctl(1, &["snapshot", "--group", "8"]);
    // At this rate the transfer lasts longer than the test waits.
    sender.limit_snapshots(200_000, 0);
    cluster.raftctl(1, &["add", "--group", "8", "--learner", "2", &address(receiver)]);
    assert!(
        !cluster.until(2, &["health"], "group 8: this node receives a snapshot: ").status.success()
    );
    sender.limit_snapshots(0, 0);
    cluster.until_healthy(2);
}

#[test]
fn the_status_says_which_members_hold_back_a_new_version() {
    let mut cluster = Cluster::start("version");
    let (node, group) = &mut cluster.members[0];
    group.stop().wait().expect("it stops");
    let options = GroupOptions { group_id: 7, machine_version: 3, ..GroupOptions::default() };
    *group = node.start_group(options, Machine).expect("the group starts");
    let deadline = Instant::now() + TIMEOUT;
    while !cluster.raftctl(1, &["status"]).contains("version 3") && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
    }
    let status = cluster.raftctl(1, &["status"]);
    let line = "group 7: version 3 of the state machine waits for node 2 (has 0), node 3 (has 0)\n";
    assert!(status.contains(line), "{status}");
}

#[test]
fn with_json_the_output_of_a_command_is_json_and_nothing_else() {
    let mut cluster = Cluster::start("json");
    let json = |cluster: &Cluster, command: &str| {
        let output = cluster.run(1, &Vec::from_iter(command.split(' ').chain(["--json"])));
        assert!(output.status.success(), "{command}: {output:?}");
        let value = serde_json::from_slice::<Value>(&output.stdout);
        value.unwrap_or_else(|_| panic!("{command}: {output:?}"))
    };
    let node = cluster.open(4);
    let address = node.status().expect("it is open").address;
    cluster.join(node, &[]);
    json(&cluster, &format!("add 4 {address} --learner"));
    assert_eq!(cluster.voters(1), [1, 2, 3]);
    json(&cluster, "promote 4");
    assert_eq!(cluster.voters(1), [1, 2, 3, 4]);
    for command in ["status", "health", "top --times 1", "metrics", "snapshot", "remove 4"] {
        json(&cluster, command);
    }
    let declined = cluster.run(1, &["skip", "--index", "1", "--json"]);
    let declined: Value = serde_json::from_slice(&declined.stdout).expect("it is JSON");
    assert_eq!(declined["error"]["message"], "nothing was changed");
    for (node, _) in cluster.members.drain(..) {
        node.close().wait().expect("it closes");
    }
    json(&cluster, "verify");
    json(&cluster, "inspect");
    assert_eq!(json(&cluster, "recover --lost 2,3 --yes")["changed"], true);
    assert_eq!(json(&cluster, "forget-group 7 --force")["group_id"], 7);
}

#[test]
fn with_json_an_error_is_json_too() {
    let cluster = Cluster::start("json-errors");
    for (node_id, command, code, exit_code) in [
        (1, "members --group 8", "GROUP_NOT_FOUND", 1),
        (1, "add", "INVALID_ARGUMENT", 2),
        (1, "status --no-such-option", "INVALID_ARGUMENT", 2),
        (1, "add 4 127.0.0.1:1", "UNREACHABLE", 1),
        (4, "status", "NOT_FOUND", 1),
        (4, "get key --group 7", "UNREACHABLE", 1),
        (4, "groups", "UNREACHABLE", 1),
    ] {
        let output = cluster.run(node_id, &Vec::from_iter(command.split(' ').chain(["--json"])));
        let printed = serde_json::from_slice::<Value>(&output.stdout);
        let error = &printed.unwrap_or_else(|_| panic!("{command}: {output:?}"))["error"];
        assert_eq!(
            (error["code"].as_str(), output.status.code()),
            (Some(code), Some(exit_code)),
            "{command}: {error}"
        );
        let message = error["message"].as_str().expect("it has a message");
        assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    }
}

#[test]
fn raftctl_ends_quietly_when_its_reader_has_gone() {
    let cluster = Cluster::start("pipe");
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
    command.args(["top", "--seconds", "0.01", "--directory"]).arg(cluster.directory(1));
    let mut top = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
    // This is what `| head -1` does.
    let first = BufReader::new(top.stdout.take().expect("it is a pipe")).lines().next();
    assert!(first.is_some());
    assert_eq!(String::from_utf8_lossy(&top.wait_with_output().expect("it ends").stderr), "");
}

#[test]
fn events_are_followed_as_they_happen() {
    let cluster = Cluster::start("follow");
    let mut command = Command::new("timeout");
    command.args([&TIMEOUT.as_secs().to_string(), env!("CARGO_BIN_EXE_raftctl")]);
    command.args(["events", "--follow", "--directory"]).arg(cluster.directory(1));
    let mut events = command.stdout(Stdio::piped()).spawn().expect("it runs");
    let lines = BufReader::new(events.stdout.take().expect("it is a pipe")).lines();
    let mut lines = lines.map_while(Result::ok);
    assert!(lines.any(|line| line.contains("leads in term")), "what has happened comes first");
    cluster.raftctl(1, &["snapshot"]);
    assert!(lines.any(|line| line.contains("group 7: took the snapshot at index")));
    drop(cluster);
    assert_eq!(events.wait().expect("it ends").code(), Some(1), "it ends with the node");
}

#[test]
fn health_is_answered_however_many_follow_the_events() {
    let cluster = Cluster::start("followers");
    let session = ControlSession::open(&cluster.directory(1)).expect("it runs");
    let events = |after, wait| match session.ask(ControlRequest::Events { after, wait }) {
        Ok(ControlAnswer::Events(events)) => events,
        other => panic!("{other:?}"),
    };
    let last = events(0, false).last().expect("there was an election").number;
    std::thread::scope(|scope| {
        let followers: Vec<_> = (0..50).map(|_| scope.spawn(|| events(last, true))).collect();
        cluster.raftctl(1, &["health"]);
        cluster.raftctl(1, &["snapshot"]);
        for follower in followers {
            assert!(follower.join().expect("it is answered")[0].number > last);
        }
    });
}

#[test]
fn health_is_answered_however_many_clients_send_nothing() {
    let cluster = Cluster::start("silent");
    let directory = std::fs::File::open(cluster.directory(1)).expect("it exists");
    // The path of a socket is limited to 107 bytes.
    let socket = format!("/proc/self/fd/{}/control", directory.as_raw_fd());
    let _silent: Vec<_> =
        (0..120).map(|_| UnixStream::connect(&socket).expect("it listens")).collect();
    cluster.raftctl(1, &["health"]);
}

#[test]
fn a_refusal_that_was_forwarded_names_the_node_that_it_comes_from() {
    let cluster = Cluster::start("attributed");
    let leader = cluster.leader();
    let said = cluster.refused(leader % 3 + 1, &["transfer", "9"]);
    assert!(said.contains(&format!("node {leader}, asked as the leader, answers: ")), "{said}");
}

#[test]
fn what_a_member_says_of_itself_cannot_command_the_terminal() {
    let cluster = Cluster::start("escapes");
    let node = &cluster.members[0].0;
    let initial_members =
        vec![InitialMember { node_id: 1, address: node.status().expect("it is open").address }];
    let member_text = "\u{1b}[2J\n! forged\u{9b}".to_string();
    let options =
        GroupOptions { group_id: 8, initial_members, member_text, ..GroupOptions::default() };
    let _group = node.start_group(options, Machine).expect("it starts");
    let deadline = Instant::now() + TIMEOUT;
    while !cluster.raftctl(1, &["members", "--group", "8"]).contains("\\u{1b}[2J\\n! forged\\u{9b}")
    {
        assert!(Instant::now() < deadline, "the text is not shown, or not escaped");
    }
    let json = cluster.raftctl(1, &["members", "--group", "8", "--json"]);
    assert!(!json.trim_end().contains(char::is_control), "{json:?}");
}

#[test]
fn replacing_a_learner_adds_no_voter() {
    let mut cluster = Cluster::start("learner");
    let [four, five] = [4, 5].map(|node_id| {
        let node = cluster.open(node_id);
        let address = node.status().expect("it is open").address;
        cluster.join(node, &[]);
        address
    });
    cluster.raftctl(1, &["add", "4", &four, "--learner"]);
    let said = cluster.refused(1, &["replace", "4", "5", &five]);
    assert!(said.contains(&format!("`raftctl add 5 {five} --learner`")), "{said}");
}

#[test]
fn verify_names_a_damaged_file() {
    let mut cluster = Cluster::start("damage");
    cluster.raftctl(1, &["snapshot"]);
    for (node, _) in cluster.members.drain(..) {
        node.close().wait().expect("it closes");
    }
    let blocks = std::fs::read_dir(cluster.directory(1).join("snapshots/blocks"));
    let block =
        blocks.expect("it is there").flatten().next().expect("the state is one block").path();
    std::fs::write(&block, b"stale").expect("it can be written");
    let said = cluster.refused(1, &["verify"]);
    assert!(said.contains(&format!("{} is damaged", block.display())), "{said}");
}

#[test]
fn a_missing_snapshot_that_the_log_needs_is_reported_before_a_recovery() {
    let cluster = stopped_cluster("missing");
    let node = cluster.open(1);
    let mut options = GroupOptions::new(8);
    options.retained_entries = 0;
    let options = options.with_initial_members([(1, node.status().expect("it is open").address)]);
    let group = node.start_group(options, Machine).expect("it starts");
    group.wait_ready(TIMEOUT).wait().expect("it leads");
    group.propose("entry").wait().expect("it is applied");
    group.take_snapshot().wait().expect("it is saved");
    group.propose("entry").wait().expect("it is applied, after the compaction");
    node.close().wait().expect("it closes");
    assert!(cluster.raftctl(1, &["verify"]).ends_with("nothing is damaged\n"));

    for (path, metadata) in tree(&cluster.directory(1).join("snapshots")) {
        if metadata.is_file() && !path.ends_with("identity") {
            std::fs::remove_file(path).expect("it is deleted");
        }
    }
    for command in [&["verify"], &["inspect"]] {
        let said = cluster.raftctl(1, command);
        assert!(said.contains("! the log of group 8 begins at index"), "{command:?}: {said}");
        assert!(!said.contains("! the log of group 7"), "its log is complete: {said}");
    }

    let mistyped = cluster.folder.join("mistyped");
    let folder = mistyped.to_str().expect("it is UTF-8");
    cluster.refused(1, &["recover", "--lost", "2,3", "--yes", "--log-directory", folder]);
    assert!(!mistyped.exists());
}

/// Every file and folder in `path`, and `path` itself.
fn tree(path: &Path) -> Vec<(PathBuf, std::fs::Metadata)> {
    let mut found = vec![(path.to_path_buf(), path.symlink_metadata().expect("it is there"))];
    for entry in std::fs::read_dir(path).into_iter().flatten().flatten() {
        found.extend(tree(&entry.path()));
    }
    found.sort_by(|left, right| left.0.cmp(&right.0));
    found
}

/// Three closed nodes. Node 1 has a snapshot.
fn stopped_cluster(name: &str) -> Cluster {
    let mut cluster = Cluster::start(name);
    cluster.raftctl(1, &["snapshot"]);
    for (node, _) in cluster.members.drain(..) {
        node.close().wait().expect("it closes");
    }
    cluster
}

#[test]
fn inspect_and_verify_write_nothing_although_a_crash_has_left_files() {
    let cluster = stopped_cluster("untouched");
    let directory = cluster.directory(1);
    for name in ["tmp/left", "log/journal/00000099.segment.new", "snapshots/blocks/left.0.new"] {
        std::fs::write(directory.join(name), b"half").expect("it can be written");
    }
    let state = || -> Vec<_> {
        let of = |(path, metadata): (PathBuf, std::fs::Metadata)| {
            let content = std::fs::read(&path).ok();
            (path, metadata.ctime(), metadata.ctime_nsec(), content)
        };
        tree(&directory).into_iter().map(of).collect()
    };
    let before = state();
    assert!(cluster.raftctl(1, &["inspect"]).contains("1, 2, 3"));
    assert!(cluster.raftctl(1, &["verify"]).ends_with("nothing is damaged\n"));
    cluster.raftctl(1, &["recover", "inventory"]);
    assert!(state() == before, "the directory has changed");
}

#[test]
fn no_other_user_may_read_a_file_of_a_node() {
    let cluster = stopped_cluster("private");
    for (path, metadata) in tree(&cluster.directory(1)) {
        assert_eq!(metadata.mode() & 0o077, 0, "{}", path.display());
    }
}

/// Only root can change a file's owner. For any other user this shows that a repair
/// keeps the owner.
#[test]
fn a_repair_leaves_all_files_to_the_user_of_the_node() {
    let cluster = stopped_cluster("owner");
    let directory = cluster.directory(1);
    let own = directory.metadata().expect("it is there").uid();
    let owner = if own == 0 { 54_321 } else { own };
    for (path, _) in tree(&directory) {
        std::os::unix::fs::chown(path, Some(owner), None).expect("it can be given away");
    }
    // That user may have no access to the parent folders, so the command starts in the directory.
    let recover = ["recover", "--lost", "2,3", "--yes"];
    for arguments in [&["inspect"][..], &["verify"], &recover, &["forget-group", "7", "--force"]] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        command.args(arguments).env("LIBRAFT_DIRECTORY", "/proc/self/cwd").current_dir(&directory);
        let output = command.output().expect("raftctl runs");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        for (path, metadata) in tree(&directory) {
            assert_eq!(metadata.uid(), owner, "{} after {arguments:?}", path.display());
        }
    }
}

/// A checkpoint store for a log so short that nothing is ever deleted.
#[derive(Default)]
struct Store(Mutex<BTreeMap<Vec<u8>, Vec<u8>>>);

impl CheckpointStore for Store {
    fn first(&self, keys: Range<&[u8]>) -> libraft::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let rows = self.0.lock().expect("it is not poisoned").clone();
        Ok(rows.into_iter().find(|(key, _)| keys.contains(&&key[..])))
    }

    fn write(&self, deleted: &[Range<&[u8]>], puts: &[(&[u8], &[u8])]) -> libraft::Result<()> {
        assert!(deleted.is_empty());
        let puts = puts.iter().map(|(key, value)| (key.to_vec(), value.to_vec()));
        self.0.lock().expect("it is not poisoned").extend(puts);
        Ok(())
    }

    fn sync(&self) -> libraft::Result<()> {
        Ok(())
    }
}

#[test]
fn a_directory_whose_program_has_the_checkpoint_store_is_refused_and_stays_usable() {
    let folder =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("store-{}", std::process::id()));
    let cluster = Cluster { folder, key: String::new(), election_ticks: 0, members: Vec::new() };
    let mut options = NodeOptions::new("orders", 1, cluster.directory(1));
    options.checkpoint_store = Some(Arc::new(Store::default()));
    let open_and_close = || Node::open(options.clone())?.close().wait();
    open_and_close().expect("it opens");
    let repairs = [&["recover", "--yes"][..], &["forget-group", "7"], &["lift-mark", "--force"]];
    for command in repairs.into_iter().chain([&["inspect"][..], &["verify"]]) {
        let said = cluster.refused(1, command);
        assert!(said.contains("raftctl cannot open") && said.contains("delete nothing"), "{said}");
    }
    assert!(!cluster.directory(1).join("log/sled").exists());
    open_and_close().expect("it opens again");
}

#[test]
fn a_mark_is_shown_and_lifted_only_by_force() {
    let cluster = stopped_cluster("mark");
    let disk = FileSystem::new(cluster.directory(1));
    Mark::RolledBack { told_by: 2 }.store(&disk).expect("it is marked");
    assert!(cluster.refused(1, &["lift-mark"]).contains("can lose acknowledged writes"));
    assert!(cluster.raftctl(1, &["inspect"]).contains("node 2 reported that it was rolled back"));
    cluster.raftctl(1, &["lift-mark", "--force"]);
    cluster.open(1).close().wait().expect("it closes");
}

#[test]
fn only_the_user_of_the_node_may_open_its_socket() {
    let cluster = Cluster::start("mode");
    let socket = std::fs::metadata(cluster.directory(1).join("control")).expect("it is there");
    assert_eq!(socket.permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_disk_is_measured_and_one_in_memory_is_refused() {
    let raftctl = |directory: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftctl"));
        let output = command.args(["check-disk", directory]).output().expect("raftctl runs");
        String::from_utf8(output.stdout).expect("it is UTF-8")
    };
    let said = raftctl(env!("CARGO_TARGET_TMPDIR"));
    assert!(said.starts_with("a write of 4 KiB with fdatasync: "), "{said}");
    assert!(raftctl("/dev/shm").contains("! this is tmpfs, memory"));
}

#[test]
fn the_page_for_operators_shows_what_raftctl_prints() {
    let mut cluster = Cluster::start("page");
    for node_id in [4, 5] {
        let node = cluster.open(node_id);
        cluster.join(node, &[]);
    }
    let leader = cluster.leader();
    if leader != 1 {
        cluster.raftctl(1, &["transfer", "1"]);
    }
    // Members report their feature levels in heartbeat responses.
    let deadline = Instant::now() + TIMEOUT;
    while cluster.raftctl(1, &["status"]).matches(" has 3").count() < 3 {
        assert!(Instant::now() < deadline, "{}", cluster.raftctl(1, &["status"]));
    }
    let address =
        |cluster: &Cluster, at: usize| cluster.members[at].0.status().expect("it runs").address;
    let four = address(&cluster, 3);
    let five = address(&cluster, 4);
    let commands = documented(page::parts().0);
    assert!(commands.len() >= 6, "{commands:?}");
    let mut failed = String::new();
    for (command, shown) in commands {
        let typed = command.replace("10.0.0.4:4001", &four).replace("10.0.0.5:4001", &five);
        let output = cluster.raftctl(1, &typed.split(' ').collect::<Vec<&str>>());
        if without_numbers(&output) != without_numbers(&shown) {
            failed += &format!("$ raftctl {command}\n{output}");
        }
    }
    assert!(failed.is_empty(), "the page should say:\n{failed}");
}

#[test]
fn every_alert_names_a_page_of_the_manual() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let rules: Vec<&str> = include_str!("../../ops/alerts.yml").split("- alert: ").collect();
    assert!(rules.len() > 1, "ops/alerts.yml has no alerts");
    let has_page = |rule: &str| {
        let page = rule.lines().find_map(|line| line.trim().strip_prefix("runbook: "));
        page.is_some_and(|page| root.join(page).is_file())
    };
    let without_page = rules[1..].iter().filter(|rule| !has_page(rule));
    let names: Vec<&str> = without_page.filter_map(|rule| rule.lines().next()).collect();
    assert!(names.is_empty(), "the `runbook` of these alerts is no file: {names:?}");
}

/// Fails on the entry "poison", like an application with a bug.
struct Picky;

impl StateMachine for Picky {
    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        if entries.iter().any(|entry| &entry.data[..] == b"poison") {
            Err(std::io::Error::other("a defect of the program").into())
        } else {
            Machine.apply(entries)
        }
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        Machine.save_snapshot(writer)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        Machine.restore_snapshot(reader)
    }
}

#[test]
fn an_entry_that_no_machine_can_apply_is_skipped_and_the_group_continues() {
    let mut cluster = Cluster::with_election_ticks("poison", 10);
    // Restarts the groups with the defective state machine.
    let restart = |cluster: &mut Cluster| {
        for (node, group) in &mut cluster.members {
            group.stop().wait().expect("it stops");
            let options = GroupOptions { group_id: 7, ..GroupOptions::default() };
            *group = node.start_group(options, Picky).expect("the group starts");
        }
    };
    restart(&mut cluster);
    let propose = |cluster: &Cluster, data: &str| {
        let (sender, receiver) = std::sync::mpsc::channel();
        cluster.members[0].1.wait_ready(TIMEOUT).wait().expect("the group is ready");
        cluster.members[0]
            .1
            .propose(data.as_bytes())
            .on_complete(move |result| {
                let _ = sender.send(result);
            })
            .expect("it is accepted");
        receiver.recv_timeout(TIMEOUT).expect("it completes")
    };
    let failure = propose(&cluster, "poison").expect_err("no machine can apply it");
    let health = cluster.refused(1, &["health"]);
    assert!(health.contains("a defect of the program"), "{health}, {failure}");
    let named = health.split("entry ").nth(1).and_then(|rest| rest.split(' ').next());
    let index = named.expect("it names the entry");
    assert!(cluster.refused(1, &["skip", "--index", index]).ends_with("nothing was changed\n"));
    let said = cluster.raftctl(1, &["skip", "--index", index, "--yes"]);
    assert_eq!(said, format!("group 7 skips entry {index}: start the programs again\n"));
    restart(&mut cluster);
    propose(&cluster, "fine").expect("the group goes on");
    for node_id in 1..=3 {
        cluster.until_healthy(node_id);
    }
}

/// Each request is its own effect.
struct Effects<M>(M);

impl<M: StateMachine> StateMachine for Effects<M> {
    fn evaluates_from(&self) -> Option<u64> {
        Some(1)
    }

    fn evaluate(&self, batch: &Batch) -> MachineResult<Evaluation> {
        Ok(Evaluation::new(vec![Ok(Bytes::new())], batch.requests[0].clone()))
    }

    fn apply(&mut self, entries: &[AppliedEntry]) -> MachineResult<Vec<Bytes>> {
        self.0.apply(entries)
    }

    fn save_snapshot(&mut self, writer: &mut dyn SnapshotWriter) -> MachineResult<()> {
        self.0.save_snapshot(writer)
    }

    fn restore_snapshot(&mut self, reader: &mut SnapshotReader) -> MachineResult<()> {
        self.0.restore_snapshot(reader)
    }
}

#[test]
fn skip_first_says_how_many_effects_it_voids() {
    let mut cluster = Cluster::with_election_ticks("voided", 10);
    for (node_id, (node, group)) in (1..).zip(&mut cluster.members) {
        group.stop().wait().expect("it stops");
        let options = GroupOptions { group_id: 7, machine_version: 1, ..GroupOptions::default() };
        let started = match node_id {
            1 => node.start_group(options, Effects(Machine)),
            _ => node.start_group(options, Effects(Picky)),
        };
        *group = started.expect("the group starts");
    }
    let group = &cluster.members[0].1;
    while group.status().expect("the group runs").machine_version < 1 {
        group.read_index().timeout(TIMEOUT).wait().expect("it has a leader");
    }
    let propose = |data| group.propose(data).timeout(TIMEOUT).wait().expect("node 1 applies it");
    let index = propose("poison").index;
    propose("first");
    propose("second");
    let said = cluster.refused(1, &["skip", "--index", &index.to_string()]);
    let count = format!("computed from entry {index}, and are lost with it: 2.");
    assert!(said.contains(&count) && said.ends_with("nothing was changed\n"), "{said}");
}
