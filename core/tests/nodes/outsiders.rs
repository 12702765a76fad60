//! Tests of nodes that have a valid cluster certificate but are not members of a group.

use std::sync::Arc;
use std::time::{Duration, Instant};

use libraft::internals::control::{
    ControlAnswer, ControlRequest, ControlSession, GroupCommand, NodeCommand,
};
use libraft::internals::directory::DirectoryIdentity;
use libraft::internals::disk::FileSystem;
use libraft::internals::ids::Uuid;
use libraft::internals::message::PeerIdentity;
use libraft::internals::security::Security;
use libraft::internals::stream::Stream;
use libraft::internals::transport::{
    ConnectionIntent, DialRequest, TcpSockets, Transport, TransportOptions,
};
use libraft::{Change, Code, Credentials, Error, GroupOptions, Node};

use crate::support::membership::roles;
use crate::support::{
    Behaviour, Folder, TIMEOUT, cluster, group_options, leader, members_of, node_options, start,
};

/// Dials node `to` as `own`, with a valid certificate.
fn dial(
    folder: &Folder,
    own: PeerIdentity,
    to: u64,
    intent: ConnectionIntent,
) -> Result<Box<dyn Stream>, Error> {
    let options = node_options(folder, own.node_id);
    let credentials = Credentials::ClusterKey(options.cluster_key);
    let security = Security::new(&credentials, "", &options.cluster, own.node_id).unwrap();
    let identity = FileSystem::new(options.directory);
    let identity = DirectoryIdentity::find(&identity).unwrap();
    let mut transport = TransportOptions::new(&options.cluster, own);
    transport.openings = identity.map(|identity| identity.openings).unwrap_or_default();
    transport.security = Some(Arc::new(security));
    transport.handshake_timeout_ms = TIMEOUT.as_millis() as u64;
    let (sockets, _waker) = TcpSockets::bind(&mut transport).unwrap();
    transport.advertised_address.clear();
    let mut transport = Transport::new(Box::new(sockets), transport);
    // It speaks for a running node, and must not look like an older copy of it.
    transport.set_position(u64::MAX);
    let expected = PeerIdentity { node_id: to, incarnation: Uuid::NIL };
    let request = DialRequest::new(expected, intent, vec![folder.address(to)]);
    let begun = Instant::now();
    transport.dial(&request);
    loop {
        transport.wait(Duration::from_millis(10));
        transport.receive(begun.elapsed().as_millis() as u64, &mut Vec::new());
        if let Some(dialed) = request.take_result() {
            return dialed.map(|(stream, _)| stream);
        }
    }
}

/// Sends a command for group 1, and returns the answer.
fn ask(stream: Box<dyn Stream>, command: GroupCommand) -> Result<ControlAnswer, Error> {
    ControlSession::over(stream).unwrap().ask(ControlRequest::ToLeader(1, command))
}

fn identity_of(node: &Node) -> PeerIdentity {
    let status = node.status().unwrap();
    PeerIdentity { node_id: status.node_id, incarnation: status.incarnation }
}

#[test]
fn only_members_of_a_group_may_ask_about_it_or_change_it() {
    let folder = Folder::with_key();
    let members = cluster(&folder, 3, |_| Behaviour::default());
    let at = leader(&members);
    let leading = &members[at];
    let follower = identity_of(&members[(at + 1) % 3].node);
    let to = at as u64 + 1;
    let outsider = Node::open(node_options(&folder, 4)).unwrap();
    let emptied = PeerIdentity { incarnation: Uuid([7; 16]), ..follower };
    for own in [identity_of(&outsider), emptied] {
        dial(&folder, own, to, ConnectionIntent::Control).expect_err("it may ask");
    }

    // It becomes a member of another group of the same node.
    let both = [leading.node.clone(), outsider.clone()];
    let options = GroupOptions { group_id: 2, ..group_options(&members_of(&both)) };
    let others = both.map(|node| start(node, options.clone(), Behaviour::default()));
    for member in others.iter() {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    let before = roles(&leading.group);
    let victim = follower.node_id;
    let connect = |own| dial(&folder, own, to, ConnectionIntent::Control).unwrap();
    for command in [GroupCommand::View, GroupCommand::Transfer(victim), GroupCommand::Skip(2)] {
        let refused = ask(connect(identity_of(&outsider)), command).unwrap_err();
        assert!(refused.message.contains("node 4 is not a member of group 1"), "{refused}");
    }
    assert_eq!(roles(&leading.group), before);
    let session = ControlSession::over(connect(identity_of(&outsider))).unwrap();
    let located = session.ask(ControlRequest::LocateHistory(1));
    assert!(matches!(located, Ok(ControlAnswer::History(it)) if it.location.members.is_empty()));
    let address = String::new();
    let command = NodeCommand::Backup(1);
    let refused =
        session.ask(ControlRequest::ToNode { node_id: to, address, command }).unwrap_err();
    assert_eq!(refused.code, Code::PermissionDenied);
    assert!(matches!(ask(connect(follower), GroupCommand::View), Ok(ControlAnswer::Group(_))));
    // Not even a member may ask for anything else.
    let session = ControlSession::over(connect(follower)).unwrap();
    let handler = "store-2/1".to_string();
    let remove =
        ControlRequest::Change { group_id: 1, steps: vec![Change::remove(victim).forced()] };
    for request in
        [remove, ControlRequest::Summary, ControlRequest::Call { handler, request: "put".into() }]
    {
        assert_eq!(session.ask(request).unwrap_err().code, Code::PermissionDenied);
    }
    // Only the leader answers for the group.
    let stream =
        dial(&folder, identity_of(&leading.node), follower.node_id, ConnectionIntent::Control);
    assert_eq!(ask(stream.unwrap(), GroupCommand::View).unwrap_err().code, Code::NotLeader);
}

#[test]
fn a_node_that_is_no_member_cannot_occupy_the_threads_that_receive_snapshots() {
    let folder = Folder::with_key();
    let _members = cluster(&folder, 3, |_| Behaviour::default());
    let outsider = PeerIdentity { node_id: 4, incarnation: Uuid([4; 16]) };
    let mut stream = dial(&folder, outsider, 1, ConnectionIntent::Snapshot).unwrap();
    assert_eq!(stream.read(&mut [0], TIMEOUT).ok(), Some(0), "the node waits for its snapshot");
    let refused = dial(&folder, outsider, 1, ConnectionIntent::Control).unwrap_err();
    assert_eq!(refused.code, Code::UnknownMember);
}

#[test]
fn slow_members_do_not_keep_the_operator_waiting() {
    let folder = Folder::with_key();
    let members = cluster(&folder, 2, |_| Behaviour::default());
    let slow: Vec<_> = (0..80)
        .map(|_| {
            dial(&folder, identity_of(&members[1].node), 1, ConnectionIntent::Control).unwrap()
        })
        .collect();
    ControlSession::open(&folder.node(1)).unwrap().ask(ControlRequest::Summary).unwrap();
    drop(slow);
}
