//! A program's node as a witness. `replica/tests/witness.rs` has the rules of the protocol.

use libraft::stopped::{self, StoppedNode};
use libraft::{Client, Code, GroupOptions, MemberRole, Node, NodeOptions, Store};

use crate::backups::{back_up, open_archive};
use crate::support::membership::roles;
use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, eventually, group_options, members_of, node_options,
    propose, propose_many, read, start, status, take_snapshot,
};

/// Two servers, and the witness. All get the same options.
fn two_and_a_witness(
    folder: &Folder,
    options: impl Fn(GroupOptions) -> GroupOptions,
) -> [Member; 3] {
    folder.expect_elections();
    let open = |id| Node::open(NodeOptions { clients_max: 4, ..node_options(folder, id) }).unwrap();
    let nodes = [1, 2, 3].map(open);
    let options = options(group_options(&members_of(&nodes)));
    let members = nodes.map(|node| {
        let witness = node.status().unwrap().node_id == 3;
        start(node, GroupOptions { witness, ..options.clone() }, Behaviour::default())
    });
    for member in &members {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    members
}

#[test]
fn a_witness_never_calls_its_state_machine_and_sends_its_callers_to_a_server() {
    let folder = Folder::new();
    let [first, _second, witness] = two_and_a_witness(&folder, |options| options);
    assert_eq!(roles(&first.group)[2], (3, MemberRole::Witness));
    let client = Client::connect([folder.address(3)], "").unwrap();
    let index = client.propose(first.group.group_id(), "a").wait().unwrap().index;
    eventually("the witness drops the entry", || {
        (status(&witness.group).first_index > index).then_some(())
    });
    assert_eq!(witness.probe.texts(), [""; 0]);
    for refused in [
        propose(&witness.group, "b").map(drop),
        read(&witness.group).map(drop),
        witness.group.query("c").wait().map(drop),
        take_snapshot(&witness.group).map(drop),
    ] {
        assert_eq!(refused.unwrap_err().code, Code::Unsupported);
    }
    let store = Store::start(&witness.node, GroupOptions { witness: true, ..GroupOptions::new(9) });
    assert_eq!(store.unwrap_err().code, Code::InvalidArgument);
}

#[test]
fn a_group_with_a_witness_begins_with_a_backup_that_only_the_servers_read() {
    let folder = Folder::new();
    let archive = open_archive(&folder.node(9));
    let [first, ..] = &two_and_a_witness(&folder, |options| options);
    propose_many(&first.group, "before", 5);
    back_up(&first.group, &archive).unwrap();

    let copy = Folder::new();
    let restore_from = Some(archive);
    let restoring = |options| GroupOptions { restore_from: restore_from.clone(), ..options };
    let [restored, second, witness] = two_and_a_witness(&copy, restoring);
    second.node.close().wait().unwrap();
    restored.group.wait_ready(TIMEOUT).wait().unwrap();
    assert_eq!(restored.probe.texts(), first.probe.texts());
    assert_eq!(witness.probe.restores(), 0);
}

#[test]
fn a_recovery_does_not_continue_the_log_of_a_witness_and_says_so() {
    let folder = Folder::new();
    let [first, second, witness] = two_and_a_witness(&folder, |options| options);
    second.node.close().wait().unwrap();
    eventually("a write without the second server", || propose(&first.group, "late").ok());
    for member in [first, witness] {
        member.node.close().wait().unwrap();
    }
    let inventory =
        |id| StoppedNode::open(&node_options(&folder, id)).unwrap().inventory().unwrap();
    let plan = |ids: &[u64], lost: &[u64]| {
        let inventories = Vec::from_iter(ids.iter().map(|id| inventory(*id)));
        stopped::plan(&inventories, lost).unwrap().to_string()
    };
    assert!(plan(&[2, 3], &[1]).contains("Kept as they are"));
    assert!(plan(&[3], &[1, 2]).contains("Without a state"));
    assert!(plan(&[2], &[1, 3]).contains("From the log of node 2"));
}
