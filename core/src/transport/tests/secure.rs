//! Transports with TLS.

use super::refusals::{mark_of, opened};
use super::*;
use crate::security::{Credentials, Security, TlsStream, generate_cluster_key};

pub(super) fn security(key: &str, node_id: NodeId) -> Arc<Security> {
    let credentials = Credentials::ClusterKey(key.to_string());
    Arc::new(Security::new(&credentials, "", "orchard", node_id).unwrap())
}

fn node(key: &str, node_id: NodeId) -> Node {
    Node::with(node_id, |options| options.security = Some(security(key, node_id)))
}

fn pair() -> (Node, Node, String) {
    let key = generate_cluster_key().unwrap();
    let mut one = node(&key, 1);
    let mut two = node(&key, 2);
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect both ways", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    (one, two, key)
}

#[test]
fn messages_of_all_sizes_arrive_in_order_through_tls() {
    let (mut one, mut two, _) = pair();
    let sizes = [0, 1, 100, 16_000, 16_384, 70_000, 3 << 20];
    let data = |index: u64| -> Bytes {
        (0..sizes[index as usize % sizes.len()]).map(|i: u32| (i * 31) as u8).collect()
    };
    let mut sent = 0;
    let mut received = 0;
    drive(&mut [&mut one, &mut two], "70 messages", |nodes| {
        if sent < 70 && nodes[0].transport.send(2, &envelope(sent, &data(sent), 1)) {
            sent += 1;
        }
        for envelope in nodes[1].messages() {
            let PeerMessage::Raft(message) = &envelope.body else { unreachable!() };
            assert_eq!(message.index, received);
            assert!(message.entries[0].data == data(received));
            received += 1;
        }
        received == 70
    });
}

#[test]
fn a_snapshot_connection_keeps_its_session() {
    let key = generate_cluster_key().unwrap();
    let mut two = node(&key, 2);
    let own = Node::new(1).transport.peer_info();
    let address = two.address();
    let content: Vec<u8> = (0..5_000_000_u32).map(|i| (i * 13) as u8).collect();
    let sender = std::thread::spawn(move || {
        let security = security(&key, 1);
        let intent = ConnectionIntent::Snapshot;
        let (mut stream, peer) = dial_as_node(&own, Some(security), &address, intent, 2).unwrap();
        assert_eq!(peer, identity(2));
        let mut sent = 0;
        while sent < content.len() {
            sent += stream.write(&content[sent..], TIMEOUT).unwrap();
        }
        let mut answer = [0; 4];
        assert_eq!(stream.read(&mut answer, TIMEOUT).unwrap(), 4);
        (content, answer)
    });
    let is_snapshot = |inbound: &Inbound| matches!(inbound, Inbound::Snapshot { .. });
    drive(&mut [&mut two], "hand over", |nodes| nodes[0].inbound.iter().any(is_snapshot));
    let Some(Inbound::Snapshot { mut stream, .. }) = two.inbound.pop() else { panic!() };
    let mut received = Vec::new();
    let mut buffer = [0; 10_000];
    while received.len() < 5_000_000 {
        let count = stream.read(&mut buffer, TIMEOUT).unwrap();
        assert_ne!(count, 0, "it ended after {} bytes", received.len());
        received.extend_from_slice(&buffer[..count]);
    }
    assert_eq!(stream.write(b"done", TIMEOUT).unwrap(), 4);
    let (content, answer) = sender.join().unwrap();
    assert!(received == content && &answer == b"done");
}

/// Dials `two` as node `says`, and returns why that failed. Waits until `two` has refused
/// `refusals` connections.
fn dial_as(two: &mut Node, says: NodeId, security: Option<Arc<Security>>, refusals: u64) -> String {
    dial_with(two, Node::new(says).transport.peer_info(), security, refusals)
}

fn dial_with(
    two: &mut Node,
    own: PeerInfo,
    security: Option<Arc<Security>>,
    refusals: u64,
) -> String {
    let address = two.address();
    let dial = std::thread::spawn(move || {
        dial_as_node(&own, security, &address, ConnectionIntent::Messages, 2)
    });
    drive(&mut [two], "the dial, and its refusal", |nodes| {
        dial.is_finished() && nodes[0].transport.status().refused_connections == refusals
    });
    dial.join().unwrap().err().map(|error| error.to_string()).unwrap_or_default()
}

#[test]
fn who_is_not_the_node_that_it_says_it_is_is_refused() {
    let key = generate_cluster_key().unwrap();
    let other = generate_cluster_key().unwrap();
    let mut two = node(&key, 2);
    assert_eq!(dial_as(&mut two, 1, Some(security(&key, 1)), 0), "", "the right one");
    let why = dial_as(&mut two, 3, Some(security(&key, 1)), 1);
    assert!(why.contains("node 3, but has authenticated as node 1"), "{why}");
    let why = dial_as(&mut two, 1, Some(security(&other, 1)), 2);
    assert!(why.contains("another authority"), "{why}");
    let why = dial_as(&mut two, 1, None, 3);
    assert!(why.contains("a node needs `cluster_key` or `certificate`"), "{why}");
    assert!(two.transport.peers.len() <= 1, "it dials nobody whom strangers name");
}

#[test]
fn a_forged_hello_neither_locks_the_real_node_out_nor_makes_a_node_dial() {
    let key = generate_cluster_key().unwrap();
    let other = generate_cluster_key().unwrap();
    let mut one = node(&key, 1);
    let mut two = node(&key, 2);
    one.transport.options.openings = opened(&[5, 6]);
    let trap = TcpListener::bind("127.0.0.1:0").unwrap();
    trap.set_nonblocking(true).unwrap();
    // If node 2 trusted this, it would mistake the real node 1 for an older copy.
    let mut forged = one.transport.peer_info();
    forged.openings = opened(&[5, 7, 8]);
    forged.advertised_address = trap.local_addr().unwrap().to_string();
    // The second forger accepts the certificate of node 2, so it gets as far as sending its hello.
    let forgers = [None, Some(security(&format!("{other} {key}"), 1)), Some(security(&key, 3))];
    for (forger, refusals) in forgers.into_iter().zip(1..) {
        assert_ne!(dial_with(&mut two, forged.clone(), forger, refusals), "");
        assert!(two.transport.peers.is_empty(), "node 2 has learnt an address to dial");
    }

    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "the real node connects", |nodes| {
        let refusals = &nodes[1].transport.refusals;
        assert!(!refusals.iter().any(|why| why.contains("older copy")), "{refusals:?}");
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    assert!(trap.accept().is_err(), "node 2 has dialed the forged address");
}

/// Records everything that `one` sends to `two`: the TLS handshake, its hello and a message.
fn record_a_connection(mut one: Node, two: &mut Node) -> Vec<u8> {
    let relay = TcpListener::bind("127.0.0.1:0").unwrap();
    relay.set_nonblocking(true).unwrap();
    one.transport.set_peers(&[(identity(2), relay.local_addr().unwrap().to_string())]);
    let pass = |mut from: &TcpStream, mut to: &TcpStream| {
        let mut bytes = Vec::new();
        from.set_nonblocking(true).unwrap();
        // This ends with `WouldBlock`, and keeps what it has read.
        let _ = from.read_to_end(&mut bytes);
        to.write_all(&bytes).unwrap();
        bytes
    };
    let mut ends = None;
    let mut recorded = Vec::new();
    drive(&mut [&mut one, two], "a message through the relay", |nodes| {
        if let Ok((dialing, _)) = relay.accept() {
            ends = Some((dialing, TcpStream::connect(nodes[1].address()).unwrap()));
        }
        if let Some((dialing, accepting)) = &ends {
            recorded.extend(pass(dialing, accepting));
            pass(accepting, dialing);
        }
        nodes[0].transport.send(2, &small(1));
        !nodes[1].messages().is_empty()
    });
    recorded
}

#[test]
fn a_whole_recorded_connection_is_refused_when_it_is_replayed() {
    let key = generate_cluster_key().unwrap();
    let mut two = node(&key, 2);
    let recorded = record_a_connection(node(&key, 1), &mut two);
    drive(&mut [&mut two], "the end of the real connection", |nodes| {
        nodes[0].transport.slots.iter().flatten().all(|c| c.phase.dialed().is_some())
    });
    two.inbound.clear();

    let mut stream = TcpStream::connect(two.address()).unwrap();
    stream.write_all(&recorded).unwrap();
    drive(&mut [&mut two], "refuse the replay", |nodes| {
        assert!(nodes[0].messages().is_empty(), "a replayed message has arrived");
        nodes[0].transport.refusals.iter().any(|why| why.contains("cannot decrypt"))
    });
}

#[test]
fn a_node_with_tls_and_one_without_say_what_is_wrong() {
    let key = generate_cluster_key().unwrap();
    let mut one = node(&key, 1);
    let mut two = Node::new(2);
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "say why", |nodes| {
        nodes.iter().all(|node| !node.transport.status().dial_errors.is_empty())
    });
    assert_eq!((one.connected_peers(), two.connected_peers()), (0, 0));
}

const IN_FLIGHT_MAX: u64 = 16;

#[test]
fn new_credentials_renew_connections_without_losing_a_message() {
    let (mut one, mut two, old) = pair();
    let new = generate_cluster_key().unwrap();
    let is_renewed = |node: &Node| {
        let generation = node.transport.options.security.as_ref().unwrap().generation();
        let is_in_use = |c: &Connection| {
            matches!(c.phase, ConnectionPhase::Sending { .. } | ConnectionPhase::Receiving { .. })
        };
        let is_new = |c: &Connection| c.generation == generation && is_in_use(c);
        node.transport.slots.iter().flatten().filter(|c| is_new(c)).count() == 2
    };
    let sizes = [10, 100_000, 1000];
    let data = sizes.map(|size| Bytes::from(vec![7; size]));
    let mut sent = 0;
    let mut received = 0;
    for step in [format!("{old} {new}"), format!("{new} {old}"), new.clone()] {
        let connections = [&one, &two].map(|node| node.transport.serial);
        replace_keys(&one, &step);
        replace_keys(&two, &step);
        drive(&mut [&mut one, &mut two], "renew", |nodes| {
            // Limit the messages in flight: a full queue drops them, and renewal may be slow on a
            // busy host.
            if sent < received + IN_FLIGHT_MAX {
                assert!(nodes[0].transport.send(2, &envelope(sent, &data[sent as usize % 3], 1)));
                sent += 1;
            }
            for envelope in nodes[1].messages() {
                assert_eq!(index_of(&envelope), received, "a message was lost, or overtaken");
                received += 1;
            }
            assert!(!nodes.iter().any(|node| node.disconnected(1) || node.disconnected(2)));
            nodes.iter().all(|node| is_renewed(node))
        });
        assert!(one.transport.serial > connections[0] && two.transport.serial > connections[1]);
    }
    replace_keys(&two, &old);
    drive(&mut [&mut one, &mut two], "refuse the other key", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 0)
    });
    replace_keys(&one, &old);
    drive(&mut [&mut one, &mut two], "connect with the same key", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
}

/// Node 1 has a connector. It has ended its connection to node 2 for a change of the key, holds a
/// message, and waits for the returned call.
fn renewing_through_a_connector() -> (Node, Node, CallId) {
    let key = generate_cluster_key().unwrap();
    let mut one = node(&key, 1);
    let mut two = node(&key, 2);
    one.transport.options.has_connector = true;
    one.transport.options.handshake_timeout_ms = TIMEOUT.as_millis() as u64;
    one.transport.options.idle_timeout_ms = 2 * TIMEOUT.as_millis() as u64;
    one.knows(&[&two]);
    let call = next_call(&mut one, &mut two);
    supply(&mut one, &mut two, call);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    replace_keys(&one, &format!("{key} {}", generate_cluster_key().unwrap()));
    let call = next_call(&mut one, &mut two);
    assert!(one.transport.send(2, &small(7)));
    (one, two, call)
}

fn next_call(one: &mut Node, two: &mut Node) -> CallId {
    let mut found = None;
    drive(&mut [one, two], "a call to the connector", |nodes| {
        nodes[0].inbound.retain(|inbound| {
            let Inbound::Connect(call) = inbound else { return true };
            assert_eq!(found.replace(call.id), None);
            false
        });
        found.is_some()
    });
    found.unwrap()
}

fn supply(one: &mut Node, two: &mut Node, call: CallId) {
    let (near, far) = std::os::unix::net::UnixStream::pair().unwrap();
    one.transport.connector_returned(call, Ok(SuppliedSocket::new(near.into(), &[]).unwrap()));
    two.transport.accept_supplied(SuppliedSocket::new(far.into(), &[]).unwrap());
}

#[test]
fn messages_are_held_while_a_connector_renews_a_connection() {
    let (mut one, mut two, call) = renewing_through_a_connector();
    supply(&mut one, &mut two, call);
    drive(&mut [&mut one, &mut two], "the held message", |nodes| {
        nodes[1].messages().iter().map(index_of).eq([7])
    });
    assert!(!one.disconnected(2));
    assert_eq!(one.connected_peers(), 1);
}

#[test]
fn a_peer_is_disconnected_and_dialed_again_if_the_connector_fails_to_renew() {
    let (mut one, mut two, call) = renewing_through_a_connector();
    one.transport.connector_returned(call, Err(crate::Error::rejected(Code::Io, "no tunnel")));
    let call = next_call(&mut one, &mut two);
    assert!(one.disconnected(2));
    assert_eq!(one.connected_peers(), 0);
    supply(&mut one, &mut two, call);
    drive(&mut [&mut one, &mut two], "connect again", |nodes| nodes[0].connected_peers() == 1);
}

#[test]
fn calls_that_hang_for_many_nodes_leave_another_its_call_to_the_connector() {
    fn calls(node: &Node) -> Vec<NodeId> {
        let of = |it: &Inbound| match it {
            Inbound::Connect(call) => Some(call.node_id),
            _ => None,
        };
        node.inbound.iter().filter_map(of).collect()
    }
    let list = |node: &mut Node, ids: std::ops::Range<NodeId>| {
        let peers: Vec<_> = ids.map(|id| (identity(id), format!("host{id}:1"))).collect();
        node.transport.set_peers(&peers);
    };
    let advertise = |node: &mut Node, node_id| {
        let incarnation = identity(node_id).incarnation;
        let address = "dead:1".to_string();
        let advertised = Some(peer::Advertised { incarnation, address });
        node.transport.change_peer(node_id, |peer| peer.advertised = advertised);
    };
    for has_strangers in [true, false] {
        let mut one = node(&generate_cluster_key().unwrap(), 1);
        let Transport { options, backoff, .. } = &mut one.transport;
        options.has_connector = true;
        options.handshake_timeout_ms = 10;
        backoff.max_ms = 1;
        if has_strangers {
            for node_id in 100..200 {
                advertise(&mut one, node_id);
            }
        }
        list(&mut one, 3..23);
        drive(&mut [&mut one], "many dials", |nodes| {
            nodes[0].transport.peers.values().all(|peer| peer.failures > 4)
        });
        assert!(calls(&one).len() < CONNECTOR_CALLS_MAX, "{} threads hang", calls(&one).len());

        // A replica that lags does not know all members.
        if has_strangers {
            list(&mut one, 2..23);
        } else {
            list(&mut one, 0..0);
            advertise(&mut one, 2);
        }
        drive(&mut [&mut one], "a call for node 2", |nodes| calls(nodes[0]).contains(&2));
    }
}

fn replace_keys(node: &Node, keys: &str) {
    let security = node.transport.options.security.as_ref().unwrap();
    security.replace(&Credentials::ClusterKey(keys.to_string())).unwrap();
}

#[test]
fn a_handshake_that_spans_the_revocation_of_its_key_is_refused() {
    let old = generate_cluster_key().unwrap();
    let new = generate_cluster_key().unwrap();
    let mut two = node(&format!("{old} {new}"), 2);
    let socket = TcpStream::connect(two.address()).unwrap();
    drive(&mut [&mut two], "accept", |nodes| {
        nodes[0].transport.slots.iter().flatten().count() == 1
    });
    replace_keys(&two, &new);
    two.turn();
    let hello =
        Hello::new(Node::new(1).transport.peer_info(), ConnectionIntent::Messages, identity(2));
    let thief = std::thread::spawn(move || {
        let security = security(&old, 1);
        let mut session = security.dialed().unwrap();
        let mut socket = socket;
        while !session.is_established() {
            socket.write_all(session.to_send()).unwrap();
            session.sent(session.to_send().len());
            let count = Read::read(&mut socket, session.room().unwrap()).unwrap();
            assert_ne!(count, 0, "the TLS handshake was ended");
            session.received(count);
            session.read(&mut &mut [0u8; 0][..]).unwrap();
        }
        let mut stream = TlsStream::new(socket.into(), session, &security);
        stream.write(&hello.encode(), TIMEOUT).unwrap();
        let mut answer = [0; 4];
        stream.read(&mut answer, TIMEOUT).unwrap();
        answer[3]
    });
    drive(&mut [&mut two], "the answer", |_| thief.is_finished());
    assert_eq!(thief.join().unwrap(), FrameKind::Refuse as u8);
}

/// A snapshot connection as node 2 has it, that node, and the other end.
fn handed_over_with_a_key() -> (Box<dyn Stream>, Node, Box<dyn Stream>) {
    let key = generate_cluster_key().unwrap();
    let mut two = node(&key, 2);
    let own = Node::new(1).transport.peer_info();
    let address = two.address();
    let thief = std::thread::spawn(move || {
        let security = security(&key, 1);
        let intent = ConnectionIntent::Snapshot;
        dial_as_node(&own, Some(security), &address, intent, 2).unwrap().0
    });
    drive(&mut [&mut two], "hand over", |nodes| !nodes[0].inbound.is_empty());
    let Some(Inbound::Snapshot { stream, .. }) = two.inbound.pop() else { panic!() };
    (stream, two, thief.join().unwrap())
}

#[test]
fn a_snapshot_connection_neither_reads_nor_writes_once_its_key_is_revoked() {
    let (mut stream, two, mut thief) = handed_over_with_a_key();
    let new = generate_cluster_key().unwrap();
    thief.write(b"ab", TIMEOUT).unwrap();
    assert_eq!(stream.read(&mut [0], TIMEOUT).unwrap(), 1);
    replace_keys(&two, &new);
    for result in [stream.read(&mut [0], TIMEOUT), stream.write(b"state", TIMEOUT)] {
        assert!(result.unwrap_err().to_string().contains("another authority"));
    }
}

#[test]
fn a_thread_that_only_polls_a_connection_notices_that_its_key_is_revoked() {
    let (mut stream, two, _thief) = handed_over_with_a_key();
    assert!(!stream.has_input());
    replace_keys(&two, &generate_cluster_key().unwrap());
    assert!(stream.has_input());
    assert!(stream.read(&mut [0], TIMEOUT).unwrap_err().to_string().contains("another authority"));
}

#[test]
fn another_node_at_the_address_of_a_member_cannot_mark_a_directory() {
    let key = generate_cluster_key().unwrap();
    // It claims to be node 2 and to have seen a later state of node 1, but has the certificate of
    // node 3.
    let mut liar = Node::with(2, |options| options.security = Some(security(&key, 3)));
    let mut one = node(&key, 1);
    liar.transport
        .rollback
        .record_opening(&PeerInfo { openings: opened(&[5]), ..one.transport.peer_info() });
    one.knows(&[&liar]);
    drive(&mut [&mut one, &mut liar], "hear the lie", |nodes| {
        nodes[0].transport.status().dial_errors.iter().any(|(_, why)| why.contains("older copy"))
    });
    assert_eq!(mark_of(&one), None);
}

#[test]
fn the_directory_that_a_member_left_behind_when_it_moved_is_rolled_back() {
    let key = generate_cluster_key().unwrap();
    let mut moved = node(&key, 1);
    let mut two = node(&key, 2);
    moved.transport.options.openings = opened(&[5, 6]);
    two.transport.set_peers(&[(identity(1), "127.0.0.1:1".to_string())]);
    moved.knows(&[&two]);
    drive(&mut [&mut moved, &mut two], "find it", |nodes| nodes[1].connected_peers() == 1);
    drop(moved);
    let mut left = node(&key, 1);
    left.transport.options.openings = opened(&[5, 7]);
    left.knows(&[&two]);
    drive(&mut [&mut left, &mut two], "an answer", |nodes| {
        mark_of(nodes[0]).is_some() || nodes[0].connected_peers() == 1
    });
    assert_eq!(mark_of(&left), Some(crate::directory::Mark::RolledBack { told_by: 2 }));
}

#[test]
fn a_rollback_is_noticed_by_a_node_that_was_connected_before_it_listed_the_peer() {
    let key = generate_cluster_key().unwrap();
    let mut one = node(&key, 1);
    let mut two = node(&key, 2);
    one.transport.options.openings = opened(&[5, 6]);
    one.knows(&[&two]);
    drive(&mut [&mut one, &mut two], "dial it back", |nodes| nodes[1].connected_peers() == 1);
    two.knows(&[&one]);
    drop(one);
    let mut old = node(&key, 1);
    old.transport.options.openings = opened(&[5, 7]);
    old.knows(&[&two]);
    drive(&mut [&mut old, &mut two], "an answer", |nodes| {
        mark_of(nodes[0]).is_some() || nodes[0].connected_peers() == 1
    });
    assert_eq!(mark_of(&old), Some(crate::directory::Mark::RolledBack { told_by: 2 }));
}

#[test]
fn a_node_that_finds_a_peer_rolled_back_notifies_it_on_its_own_connection() {
    let key = generate_cluster_key().unwrap();
    let mut old = node(&key, 1);
    let mut two = node(&key, 2);
    two.transport
        .rollback
        .record_opening(&PeerInfo { openings: opened(&[5]), ..old.transport.peer_info() });
    two.knows(&[&old]);
    let is_told = |told: &Inbound| matches!(told, Inbound::RollbackClaimed { by, is_proven: true, .. } if *by == identity(2));
    drive(&mut [&mut old, &mut two], "tell it", |nodes| nodes[0].inbound.iter().any(is_told));
    assert_eq!(mark_of(&old), None, "the transport does not know who is a member");
}

#[test]
fn without_tls_the_rollback_of_a_member_that_is_listed_by_name_is_noticed() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    one.transport.options.openings = opened(&[5, 6]);
    let listed = one.address().replace("127.0.0.1", "localhost");
    one.knows(&[&two]);
    drive(&mut [&mut one, &mut two], "dial it", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    two.transport.set_peers(&[(identity(1), listed)]);
    for index in 0..20 {
        drive(&mut [&mut one, &mut two], "send", |nodes| nodes[1].transport.send(1, &small(index)));
        drive(&mut [&mut one, &mut two], "arrive", |nodes| !nodes[0].messages().is_empty());
    }
    drop(one);
    let mut old = Node::new(1);
    old.transport.options.openings = opened(&[5, 7]);
    old.knows(&[&two]);
    drive(&mut [&mut old, &mut two], "an answer", |nodes| {
        mark_of(nodes[0]).is_some() || nodes[0].connected_peers() == 1
    });
    assert_eq!(mark_of(&old), Some(crate::directory::Mark::RolledBack { told_by: 2 }));
}

#[test]
fn without_tls_the_welcome_of_a_closed_connection_does_not_mark_the_real_member() {
    let mut real = Node::new(1);
    let mut impostor = Node::new(1);
    let mut two = Node::new(2);
    real.transport.options.openings = opened(&[5, 6]);
    impostor.transport.options.openings = opened(&[5, 7]);
    impostor.knows(&[&two]);
    drive(&mut [&mut impostor, &mut two], "dial it back", |nodes| nodes[1].connected_peers() == 1);
    two.knows(&[&real]);
    drop(impostor);
    drive(&mut [&mut two], "dial the listed address", |nodes| {
        let peer = &nodes[0].transport.peers[&1];
        peer.connection.is_some() && peer.was_dialed_at_listed_address()
    });
    // Another group starts, or any membership changes.
    two.knows(&[&real]);
    real.knows(&[&two]);
    drive(&mut [&mut real, &mut two], "an answer", |nodes| {
        mark_of(nodes[0]).is_some() || nodes[0].connected_peers() == 1
    });
    assert_eq!(mark_of(&real), None);
}
