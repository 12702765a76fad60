//! Tests of transports on loopback. Each has a poll of its own, and the test drives them in turn.

mod addresses;
mod hostile;
mod order;
mod recovered;
mod refusals;
mod reverted;
mod secure;
mod strangers;
mod users;

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

use super::*;
use crate::types::error::Code;
use crate::types::ids::{RaftId, Uuid};
use crate::types::message::PeerMessage;
use crate::wire::frame::{self, FrameKind, HEADER_BYTES};
use crate::wire::{Hello, PROTOCOL_MAX};

/// Long enough for a busy machine. Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(60);

struct Node {
    local_address: SocketAddr,
    transport: Transport,
    inbound: Vec<Inbound>,
    /// The time passed to the transport. All nodes of a test share one thread. While that thread is
    /// descheduled none of them can send, so this clock is paused.
    clock: Duration,
    read_at: Instant,
}

impl Node {
    fn new(node_id: NodeId) -> Node {
        Node::with(node_id, |_| {})
    }

    fn with(node_id: NodeId, change: impl FnOnce(&mut TransportOptions)) -> Node {
        let mut options = TransportOptions::new("orchard", identity(node_id));
        change(&mut options);
        let (sockets, _) = TcpSockets::bind(&mut options).unwrap();
        let local_address = options.bound_address.unwrap();
        let read_at = Instant::now();
        let transport = Transport::new(Box::new(sockets), options);
        Node { local_address, transport, inbound: Vec::new(), clock: Duration::ZERO, read_at }
    }

    /// Dials as another thread would, and drives this node until that has ended.
    fn dial(
        &mut self,
        address: &str,
        intent: ConnectionIntent,
        node_id: NodeId,
    ) -> crate::Result<Dialed> {
        let expected = PeerIdentity { node_id, incarnation: Uuid::NIL };
        let request = DialRequest::new(expected, intent, vec![address.to_string()]);
        self.transport.dial(&request);
        drive(&mut [self], "a dial", |_| request.done().is_set());
        request.take_result().unwrap()
    }

    fn address(&self) -> String {
        self.local_address.to_string()
    }

    /// One turn of an event loop.
    fn turn(&mut self) {
        let now_ms = self.now_ms();
        let wait_ms = self.transport.next_deadline_ms().saturating_sub(now_ms).min(2);
        self.turn_after(wait_ms);
    }

    fn turn_after(&mut self, wait_ms: u64) {
        self.poll_and_handle(wait_ms);
        self.clock += self.read_at.elapsed().min(Duration::from_millis(wait_ms + 10));
        self.read_at = Instant::now();
        self.transport.tick(self.now_ms(), &mut self.inbound);
        self.transport.flush();
    }

    fn poll_and_handle(&mut self, wait_ms: u64) {
        self.transport.wait(Duration::from_millis(wait_ms));
        self.transport.handle_ready(&mut self.inbound);
    }

    fn now_ms(&self) -> u64 {
        self.clock.as_millis() as u64
    }

    fn knows(&mut self, peers: &[&Node]) {
        let list: Vec<_> =
            peers.iter().map(|node| (node.transport.options.identity, node.address())).collect();
        self.transport.set_peers(&list);
    }

    fn messages(&mut self) -> Vec<Envelope> {
        let mut messages = Vec::new();
        self.inbound.retain_mut(|inbound| match inbound {
            Inbound::Message { envelope, .. } => {
                messages.push(envelope.clone());
                false
            }
            _ => true,
        });
        messages
    }

    fn disconnected(&self, node_id: NodeId) -> bool {
        let is = |i: &Inbound| matches!(i, Inbound::Disconnected { node_id: n } if *n == node_id);
        self.inbound.iter().any(is)
    }

    fn connected_peers(&self) -> u64 {
        self.transport.status().connected_peers
    }
}

fn identity(node_id: NodeId) -> PeerIdentity {
    PeerIdentity { node_id, incarnation: Uuid([node_id as u8; 16]) }
}

/// Dials from a node that describes itself as `own`.
fn dial_as_node(
    own: &PeerInfo,
    security: Option<Arc<crate::security::Security>>,
    address: &str,
    intent: ConnectionIntent,
    expected_node_id: NodeId,
) -> crate::Result<Dialed> {
    let mut node = Node::new(own.identity.node_id);
    let options = &mut node.transport.options;
    options.cluster = own.cluster.clone();
    options.identity = own.identity;
    options.openings = own.openings.clone();
    options.security = security;
    options.advertised_address = own.advertised_address.clone();
    options.handshake_timeout_ms = TIMEOUT.as_millis() as u64;
    node.dial(address, intent, expected_node_id)
}

/// Drives the nodes until `done` returns true. Panics if that takes too long.
fn drive(nodes: &mut [&mut Node], what: &str, mut done: impl FnMut(&mut [&mut Node]) -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !done(nodes) {
        assert!(Instant::now() < deadline, "in vain: {what}");
        for node in nodes.iter_mut() {
            node.turn();
        }
    }
}

fn two_connected() -> (Node, Node) {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect both ways", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    (one, two)
}

fn envelope(index: u64, data: &Bytes, entries: u64) -> Envelope {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgAppend);
    message.from = 1;
    message.to = 2;
    message.term = 3;
    message.index = index;
    let entries = (0..entries).map(|offset| Entry {
        term: 3,
        index: index + 1 + offset,
        data: data.clone(),
        ..Entry::default()
    });
    message.set_entries(entries.collect::<Vec<_>>().into());
    Envelope {
        group_id: 7,
        formation: Uuid::NIL,
        from: RaftId::new(1),
        to: RaftId::new(2),
        to_incarnation: Uuid::NIL,
        body: PeerMessage::Raft(message),
    }
}

fn small(index: u64) -> Envelope {
    envelope(index, &Bytes::from_static(b"sixteen bytes ..."), 1)
}

fn index_of(envelope: &Envelope) -> u64 {
    let PeerMessage::Raft(message) = &envelope.body else { panic!("not of Raft") };
    message.index
}

#[test]
fn two_nodes_connect_and_exchange_messages_in_order() {
    let (mut one, mut two) = two_connected();
    assert!(
        one.inbound
            .iter()
            .any(|inbound| matches!(inbound, Inbound::Connected { peer } if *peer == identity(2)))
    );
    let mut sent = 0;
    let mut received = Vec::new();
    drive(&mut [&mut one, &mut two], "exchange", |nodes| {
        for _ in 0..100 {
            if sent < 5000 {
                assert!(nodes[0].transport.send(2, &small(sent)));
                assert!(nodes[1].transport.send(1, &small(sent)));
                sent += 1;
            }
        }
        received.extend(nodes[1].messages().iter().map(index_of));
        received.len() == 5000
    });
    assert!(received.iter().copied().eq(0..5000));
    let peer = |inbound: &Inbound| matches!(inbound, Inbound::Message { peer, .. } if *peer == identity(2));
    drive(&mut [&mut one, &mut two], "the other direction", |nodes| {
        nodes[0].inbound.iter().filter(|inbound| peer(inbound)).count() == 5000
    });
}

#[test]
fn large_messages_arrive_whole_and_more_than_a_round_does_not_stall() {
    let (mut one, mut two) = two_connected();
    let data: Bytes = (0..3 << 20).map(|i: u32| (i * 31) as u8).collect();
    for index in 0..8 {
        assert!(one.transport.send(2, &envelope(index, &data, 1)));
    }
    let mut received = 0;
    drive(&mut [&mut one, &mut two], "24 MiB", |nodes| {
        for envelope in nodes[1].messages() {
            let PeerMessage::Raft(message) = &envelope.body else { unreachable!() };
            assert!(message.entries[0].data == data);
            received += 1;
        }
        received == 8
    });
}

#[test]
fn a_heartbeat_overtakes_what_waits_before_it() {
    let (mut one, mut two) = two_connected();
    let data = Bytes::from(vec![7; 5 << 20]);
    for index in 0..8 {
        assert!(one.transport.send(2, &envelope(index, &data, 1)));
    }
    let mut heartbeat = envelope(100, &Bytes::new(), 0);
    let PeerMessage::Raft(message) = &mut heartbeat.body else { unreachable!() };
    message.set_msg_type(MessageType::MsgAppendResponse);
    assert!(one.transport.send(2, &heartbeat));
    let mut received = Vec::new();
    drive(&mut [&mut one, &mut two], "all messages", |nodes| {
        received.extend(nodes[1].messages().iter().map(index_of));
        received.len() == 9
    });
    assert_eq!(received, [100, 0, 1, 2, 3, 4, 5, 6, 7]);
}

#[test]
fn three_nodes_form_a_full_mesh() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut three = Node::new(3);
    one.knows(&[&two, &three]);
    two.knows(&[&one, &three]);
    three.knows(&[&one, &two]);
    drive(&mut [&mut one, &mut two, &mut three], "mesh", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 2)
    });
    assert!(one.transport.send(2, &small(12)) && one.transport.send(3, &small(13)));
    let mut arrived = [0, 0];
    drive(&mut [&mut one, &mut two, &mut three], "messages", |nodes| {
        arrived[0] += nodes[1].messages().iter().map(index_of).sum::<u64>();
        arrived[1] += nodes[2].messages().iter().map(index_of).sum::<u64>();
        arrived == [12, 13]
    });
}

#[test]
fn a_lost_connection_is_reported_and_made_again() {
    let (mut one, mut two) = two_connected();
    let address = two.address();
    drop(two);
    drive(&mut [&mut one], "notice", |nodes| nodes[0].disconnected(2));
    assert_eq!(one.connected_peers(), 0);
    assert!(!one.transport.send(2, &small(1)), "nobody is there");
    drive(&mut [&mut one], "say why", |nodes| {
        let dial_errors = nodes[0].transport.status().dial_errors;
        dial_errors.iter().any(|(id, why)| *id == 2 && why.contains("refused"))
    });
    two = Node::with(2, |options| options.listen_address = address);
    drive(&mut [&mut one, &mut two], "connect again", |nodes| nodes[0].connected_peers() == 1);
    assert!(one.transport.status().dial_errors.is_empty());
    assert!(one.transport.send(2, &small(2)));
    drive(&mut [&mut one, &mut two], "go on", |nodes| !nodes[1].messages().is_empty());
}

#[test]
fn a_changed_address_reconnects_there() {
    let (mut one, two) = two_connected();
    let mut moved = Node::new(2);
    one.knows(&[&moved]);
    let mut two = two;
    drive(&mut [&mut one, &mut two, &mut moved], "move", |nodes| {
        nodes[0].disconnected(2) && nodes[0].connected_peers() == 1
    });
    assert!(one.transport.send(2, &small(1)));
    drive(&mut [&mut one, &mut moved], "arrive", |nodes| !nodes[1].messages().is_empty());
}

#[test]
fn a_peer_that_is_no_longer_wanted_is_disconnected() {
    let mut one = Node::new(1);
    let mut two = Node::with(2, |options| options.advertised_address = "no address".to_string());
    one.knows(&[&two]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    one.transport.set_peers(&[]);
    drive(&mut [&mut one, &mut two], "disconnect", |nodes| nodes[0].disconnected(2));
    assert!(!one.transport.send(2, &small(1)));
}

#[test]
fn an_unknown_node_can_be_answered_while_it_is_connected() {
    let mut leader = Node::new(1);
    let mut joiner = Node::new(2);
    leader.knows(&[&joiner]);
    drive(&mut [&mut leader, &mut joiner], "dial back", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    assert!(joiner.transport.send(1, &small(5)));
    drive(&mut [&mut leader, &mut joiner], "answer", |nodes| !nodes[0].messages().is_empty());
    drop(leader);
    drive(&mut [&mut joiner], "forget the unlisted", |nodes| {
        nodes[0].transport.peers.is_empty() && nodes[0].connected_peers() == 0
    });
}

#[test]
fn a_peer_that_never_reads_is_bounded_and_the_others_continue() {
    let mut one = Node::with(1, |options| options.queue_bytes_max = 1 << 20);
    let mut three = Node::new(3);
    // Node 2 completes the handshake and never reads again.
    let deaf = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = deaf.local_addr().unwrap().to_string();
    let thread = std::thread::spawn(move || {
        let (mut stream, _) = deaf.accept().unwrap();
        let mut hello = [0; HEADER_BYTES];
        stream.read_exact(&mut hello).unwrap();
        let length = u32::from_le_bytes([hello[8], hello[9], hello[10], hello[11]]);
        stream.read_exact(&mut vec![0; length as usize]).unwrap();
        let peer_info = Node::new(2).transport.peer_info();
        stream
            .write_all(
                &crate::wire::Welcome { protocol: crate::wire::PROTOCOL_MAX, peer_info }.encode(),
            )
            .unwrap();
        stream
    });
    let peers = [(identity(2), address), (identity(3), three.address())];
    one.transport.set_peers(&peers);
    drive(&mut [&mut one, &mut three], "connect", |nodes| nodes[0].connected_peers() == 2);
    let stream = thread.join().unwrap();
    let data = Bytes::from(vec![0; 10_000]);
    let mut index = 0;
    let mut refused = 0;
    let mut arrived = 0;
    drive(&mut [&mut one, &mut three], "fill the queue", |nodes| {
        for _ in 0..20 {
            refused += u64::from(!nodes[0].transport.send(2, &envelope(index, &data, 1)));
            assert!(nodes[0].transport.send(3, &small(index)), "node 3 is not concerned");
            index += 1;
        }
        arrived += nodes[1].messages().len() as u64;
        refused > 1000
    });
    let slot = one.transport.peers[&2].connection.unwrap();
    let waiting = one.transport.slots[slot].as_ref().unwrap().outgoing.bytes;
    assert!(waiting > 900_000 && waiting <= 1 << 20, "{waiting}");
    assert_eq!(one.transport.status().dropped_messages, refused);
    drive(&mut [&mut one, &mut three], "all of node 3's", |nodes| {
        arrived += nodes[1].messages().len() as u64;
        arrived == index
    });
    drop(stream);
}

#[test]
fn a_peer_that_takes_nothing_is_given_up_after_the_idle_timeout() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let data = Bytes::from(vec![0; 1 << 20]);
    one.knows(&[&two]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    // Node 2 is not driven from here on, so its sockets fill up.
    while one.transport.send(2, &envelope(0, &data, 1)) {
        one.turn();
    }
    // Advance the clock quickly, so that our own timeout expires before TCP's.
    let mut turns = 0;
    drive(&mut [&mut one], "give up", |nodes| {
        nodes[0].clock += Duration::from_millis(500);
        turns += 1;
        nodes[0].disconnected(2)
    });
    assert!(turns < 100, "the system was first, after {turns} turns");
}

#[test]
fn an_idle_connection_stays_up_and_a_silent_one_does_not() {
    let quick = |options: &mut TransportOptions| options.idle_timeout_ms = 300;
    let mut one = Node::with(1, quick);
    let mut two = Node::with(2, quick);
    one.knows(&[&two]);
    let silent = hostile::forger(&mut two);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    let since_ms = one.now_ms();
    drive(&mut [&mut one, &mut two], "some idle timeouts", |nodes| {
        assert!(!nodes[0].disconnected(2), "pings keep it up");
        nodes[0].now_ms() > since_ms + 1000
    });
    assert!(one.transport.status().bytes_out > 5 * HEADER_BYTES as u64);
    assert!(!two.transport.receiving.contains_key(&9), "the silent one is gone");
    drop(silent);
}

#[test]
fn a_connection_that_accepts_data_and_delivers_none_is_closed() {
    let quick = |options: &mut TransportOptions| options.idle_timeout_ms = 300;
    let mut one = Node::with(1, quick);
    let mut two = Node::with(2, quick);
    one.knows(&[&two]);
    drive(&mut [&mut one, &mut two], "the welcome, which a keepalive follows", |nodes| {
        nodes[0].connected_peers() == 1
    });
    // The system of node 2 still accepts the pings of node 1, as a proxy would.
    drive(&mut [&mut one], "the loss to be noticed", |nodes| nodes[0].disconnected(2));
}

#[test]
fn a_snapshot_connection_is_handed_over_blocking_after_its_handshake() {
    let mut two = Node::new(2);
    let own = Node::new(1).transport.peer_info();
    let address = two.address();
    let sender = std::thread::spawn(move || {
        let (mut stream, peer) =
            dial_as_node(&own, None, &address, ConnectionIntent::Snapshot, 2).unwrap();
        assert_eq!(peer, identity(2));
        assert_eq!(stream.write(b"a snapshot", TIMEOUT).unwrap(), 10);
    });
    let is_snapshot = |inbound: &Inbound| matches!(inbound, Inbound::Snapshot { .. });
    drive(&mut [&mut two], "hand over", |nodes| nodes[0].inbound.iter().any(is_snapshot));
    let Some(Inbound::Snapshot { peer, mut stream }) = two.inbound.pop() else { panic!() };
    assert_eq!(peer, identity(1));
    // The node is not driven any more: the stream works without it, and blocks.
    let mut content = Vec::new();
    let mut buffer = [0; 16];
    loop {
        match stream.read(&mut buffer, TIMEOUT).unwrap() {
            0 => break,
            count => content.extend_from_slice(&buffer[..count]),
        }
    }
    assert_eq!(content, b"a snapshot");
    sender.join().unwrap();
    assert!(two.transport.slots.iter().flatten().next().is_none());
}

#[test]
fn a_node_may_be_known_with_two_incarnations_while_it_is_being_replaced() {
    let mut one = Node::new(1);
    // Node 2 advertises an address that cannot be dialed, so only its listed addresses are used.
    let mut two = Node::with(2, |options| options.advertised_address = "nowhere".to_string());
    let old = PeerIdentity { node_id: 2, incarnation: Uuid([99; 16]) };
    one.transport.set_peers(&[(old, two.address()), (identity(2), two.address())]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    // Once only the old incarnation is listed, the new one is disconnected. It advertises no
    // address that can be dialed, so it stays disconnected.
    two.transport.options.advertised_address.clear();
    one.transport.set_peers(&[(old, two.address())]);
    drive(&mut [&mut one, &mut two], "disconnect", |nodes| nodes[0].disconnected(2));
}

#[test]
fn listing_the_same_peers_again_disturbs_nothing() {
    let (mut one, mut two) = two_connected();
    let mut three = Node::new(3);
    one.knows(&[&two, &three]);
    drive(&mut [&mut one, &mut two, &mut three], "connect", |nodes| {
        let connected = nodes[0].connected_peers() == 2;
        let peers: Vec<_> = [&nodes[1], &nodes[2]]
            .map(|node| (node.transport.options.identity, node.address()))
            .to_vec();
        nodes[0].transport.set_peers(&peers);
        connected
    });
    assert!(!one.disconnected(2) && !one.disconnected(3));
}

#[test]
fn a_listed_node_that_moved_is_found_at_the_address_it_announces() {
    let (mut one, mut two) = two_connected();
    drop(two);
    drive(&mut [&mut one], "notice", |nodes| nodes[0].disconnected(2));
    // It comes back on another port, which only the node itself knows.
    two = Node::new(2);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
}

#[test]
fn a_loop_with_idle_connections_sleeps_until_the_given_deadline() {
    let (mut one, mut two) = two_connected();
    let since = Instant::now();
    let mut turns = 0;
    while since.elapsed() < Duration::from_millis(600) {
        for node in [&mut one, &mut two] {
            let now_ms = node.now_ms();
            let wait_ms = node.transport.next_deadline_ms().saturating_sub(now_ms).min(100);
            node.turn_after(wait_ms);
            turns += 1;
        }
    }
    // 600 ms are six waits of 100 ms. Some more turns are needed for what was still in progress.
    assert!(turns < 30, "{turns} turns: the loop is busy");
}

#[test]
fn a_peer_that_sends_without_end_gets_a_bounded_share_of_each_turn_and_is_read_on() {
    let mut two = Node::new(2);
    let mut stream = hostile::forger(&mut two);
    stream.set_nonblocking(true).unwrap();
    let pings = frame::encode(FrameKind::Ping, b"").repeat(1 << 12);
    let mut sent = 0;
    let mut cut_short = 0;
    let before = two.transport.status().bytes_in;
    let mut last = before;
    drive(&mut [&mut two], "32 MiB", |nodes| {
        let node = &mut nodes[0];
        // Write as much as the sockets take, whole frames or parts of them.
        while sent < 32 << 20 {
            match Write::write(&mut stream, &pings[sent % pings.len()..]) {
                Ok(bytes) => sent += bytes,
                Err(error) => {
                    assert_eq!(error.kind(), std::io::ErrorKind::WouldBlock);
                    break;
                }
            }
        }
        node.poll_and_handle(0);
        if node.transport.slots.iter().flatten().any(|connection| connection.unread) {
            cut_short += 1;
            assert_eq!(node.transport.next_deadline_ms(), node.transport.now_ms, "at once");
        }
        let bytes_in = node.transport.status().bytes_in;
        // `last` was read in the turn before. Each turn reads one round for the event and one in
        // `tick`, and each round may exceed its limit by one read.
        let bytes_max = 4 * (receive::READ_ROUND_BYTES as u64 + (64 << 10));
        assert!(bytes_in - last <= bytes_max, "{} bytes at once", bytes_in - last);
        last = bytes_in;
        sent >= 32 << 20 && bytes_in - before == sent as u64
    });
    assert!(cut_short > 0, "no round was ever cut short");
}
