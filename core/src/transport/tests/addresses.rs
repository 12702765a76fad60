//! Tests of addresses to listen on and to dial.

use super::*;

#[test]
fn a_node_whose_address_does_not_answer_is_unreachable() {
    let mut one = Node::with(1, |options| options.handshake_timeout_ms = 50);
    let mut code =
        |address: &str| one.dial(address, ConnectionIntent::Identity, 0).unwrap_err().code;
    assert_eq!(code("127.0.0.1:1"), Code::Unreachable);
    assert_eq!(code("nonsense"), Code::AddressInvalid);
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    assert_eq!(code(&mute.local_addr().unwrap().to_string()), Code::Unreachable);
}

/// Answers the lookup of `name:1`, as if it were running.
fn with_name(node: &mut Node, remotes: &[SocketAddr], begin: impl FnOnce(&mut Node)) {
    node.transport.resolving.insert("name:1".to_string());
    begin(node);
    drive(&mut [node], "a lookup", |nodes| !nodes[0].transport.dials.is_empty());
    node.transport.resolved("name:1", &Ok(remotes.to_vec()));
}

#[test]
fn each_socket_address_of_a_name_gets_its_own_timeout_and_a_failure_leads_to_the_next() {
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut three = Node::new(3);
    let closed = "127.0.0.1:1".parse().unwrap();
    let remotes = [mute.local_addr().unwrap(), three.local_address, closed, two.local_address];
    let [found, refused] = [&remotes[..], &remotes[1..3]].map(|remotes| {
        let request =
            DialRequest::new(identity(2), ConnectionIntent::Identity, vec!["name:1".to_string()]);
        with_name(&mut one, remotes, |one| one.transport.dial(&request));
        drive(&mut [&mut one, &mut two, &mut three], "a dial", |_| request.done().is_set());
        request.take_result().unwrap().map(|(_, peer)| peer)
    });
    assert_eq!(found.unwrap(), identity(2));
    assert_eq!(refused.unwrap_err().code, Code::HandshakeRefused);
}

#[test]
fn a_dead_socket_address_delays_only_the_first_connection_to_a_peer() {
    let mute = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let remotes = [mute.local_addr().unwrap(), two.local_address];
    let peers = [(identity(2), "name:1".to_string())];
    with_name(&mut one, &remotes, |one| one.transport.set_peers(&peers));
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    for intent in [ConnectionIntent::Snapshot, ConnectionIntent::Identity] {
        let request = DialRequest::new(identity(2), intent, vec!["name:1".to_string()]);
        with_name(&mut one, &remotes, |one| one.transport.dial(&request));
        drive(&mut [&mut one, &mut two], "a dial", |_| request.done().is_set());
        request.take_result().unwrap().unwrap();
    }
    mute.set_nonblocking(true).unwrap();
    assert_eq!(mute.incoming().map_while(Result::ok).count(), 1);
}

#[test]
fn a_dial_that_waits_for_a_name_ends_with_its_request() {
    let mut one = Node::new(1);
    one.transport.resolving.insert("name:1".to_string());
    let request =
        DialRequest::new(identity(2), ConnectionIntent::Control, vec!["name:1".to_string()]);
    one.transport.dial(&request);
    one.turn();
    assert_eq!(one.transport.dials.len(), 1);
    drop(request);
    drive(&mut [&mut one], "drop it", |nodes| nodes[0].transport.dials.is_empty());
}

#[test]
fn lookups_that_hang_for_dead_peers_delay_no_request_and_a_request_names_its_own() {
    let mut two = Node::new(2);
    let mut one = Node::with(1, |options| options.handshake_timeout_ms = 400);
    one.transport.resolving.extend((0..connector::LOOKUPS_MAX).map(|it| format!("dead{it}:1")));
    let by_name = format!("localhost:{}", two.local_address.port());
    let request = DialRequest::new(identity(2), ConnectionIntent::Identity, vec![by_name]);
    one.transport.dial(&request);
    drive(&mut [&mut one, &mut two], "a dial", |_| request.done().is_set());
    request.take_result().unwrap().unwrap();
    let error = one.dial("dead0:1", ConnectionIntent::Identity, 2).unwrap_err();
    assert!(error.message.contains("not resolved"), "{error}");
}

#[test]
fn a_peer_that_has_restarted_is_dialed_again_although_the_old_connection_stays_open() {
    let mut one = Node::new(1);
    let start = |numbers: &'static [u64]| {
        Node::with(2, |options| options.openings = super::refusals::opened(numbers))
    };
    let mut old = start(&[5]);
    let mut new = start(&[5, 6]);
    one.transport.options.advertised_address.clear();
    one.transport.set_peers(&[(identity(2), old.address()), (identity(2), new.address())]);
    drive(&mut [&mut one, &mut old], "connect", |nodes| nodes[0].connected_peers() == 1);
    // Like a proxy, the old process accepts data and closes nothing. It has never dialed.
    new.knows(&[&one]);
    drive(&mut [&mut one, &mut new], "a message", |nodes| {
        nodes[0].disconnected(2)
            && nodes[0].transport.send(2, &small(1))
            && !nodes[1].messages().is_empty()
    });
}

/// Lists `other` by a name, although it advertises a socket address. The first lookup fails.
fn list_by_name(node: &mut Node, other: &Node) {
    let name = format!("localhost:{}", other.local_address.port());
    node.transport.resolving.insert(name.clone());
    node.transport.set_peers(&[(other.transport.options.identity, name.clone())]);
    drive(&mut [node], "a lookup", |nodes| !nodes[0].transport.dials.is_empty());
    node.transport.resolved(&name, &Ok(Vec::new()));
}

/// Drives two nodes until each has received a hundred messages in a row, one at a time.
fn exchange(one: &mut Node, two: &mut Node) {
    drive(&mut [one, two], "connect both ways", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    for index in 0..100 {
        assert!(one.transport.send(2, &small(index)) && two.transport.send(1, &small(index)));
        let mut arrived = 0;
        drive(&mut [one, two], "a message each way", |nodes| {
            assert!(!nodes[0].disconnected(2) && !nodes[1].disconnected(1), "a connection ended");
            arrived += nodes.iter_mut().map(|node| node.messages().len()).sum::<usize>();
            arrived == 2
        });
    }
}

#[test]
fn nodes_that_are_listed_by_name_connect_after_each_has_failed_to_dial_the_other() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    list_by_name(&mut one, &two);
    list_by_name(&mut two, &one);
    exchange(&mut one, &mut two);
}

#[test]
fn the_connection_to_a_node_that_has_moved_outlasts_its_own_but_not_another_move() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut moved = Node::new(2);
    one.transport.set_peers(&[(identity(2), "127.0.0.1:1".to_string())]);
    two.knows(&[&one]);
    exchange(&mut one, &mut two);
    two.transport.mark_broken(two.transport.peers[&1].connection.unwrap());
    drive(&mut [&mut one, &mut two], "the end", |nodes| nodes[0].transport.receiving.is_empty());
    two.inbound.clear();
    exchange(&mut one, &mut two);
    // The connection to `two` stays open, as it would through a proxy.
    moved.knows(&[&one]);
    drive(&mut [&mut one, &mut moved], "a message", |nodes| {
        nodes[0].transport.send(2, &small(1));
        !nodes[1].messages().is_empty()
    });
}

#[test]
fn a_node_that_has_moved_is_redialed_at_its_new_address_once_that_is_listed() {
    let old = TcpListener::bind("127.0.0.1:0").unwrap();
    let old_listing = (identity(2), old.local_addr().unwrap().to_string());
    let mut one = Node::with(1, |it| it.handshake_timeout_ms = 200);
    let mut two = Node::new(2);
    one.transport.set_peers(std::slice::from_ref(&old_listing));
    two.knows(&[&one]);
    exchange(&mut one, &mut two);
    one.transport.set_peers(&[(identity(2), two.address()), old_listing]);
    old.set_nonblocking(true).unwrap();
    old.incoming().map_while(Result::ok).for_each(drop);
    one.transport.mark_broken(one.transport.peers[&2].connection.unwrap());
    drive(&mut [&mut one, &mut two], "reconnect", |nodes| {
        nodes[0].disconnected(2) && nodes[0].connected_peers() == 1
    });
    assert!(old.accept().is_err(), "the old address was dialed");
}

#[test]
fn an_emptied_node_is_reached_at_its_listed_address() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let name = format!("localhost:{}", two.local_address.port());
    let old = PeerIdentity { node_id: 2, incarnation: Uuid([9; 16]) };
    one.transport.set_peers(&[(old, name.clone())]);
    // It starts after a dial has failed, and connects before the next one.
    one.transport.peers.get_mut(&2).unwrap().dial_after(TIMEOUT.as_millis() as u64);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[0].connected_peers() == 1);
    assert_eq!(one.transport.last_seen(2), Some((identity(2).incarnation, name.as_str())));
}

#[test]
fn a_member_that_was_just_added_is_not_taken_for_the_unlisted_peer_with_its_id() {
    let mut one = Node::new(1);
    let mut unlisted = Node::new(2);
    let new = Node::new(2);
    unlisted.knows(&[&one]);
    exchange(&mut one, &mut unlisted);
    let added = PeerIdentity { node_id: 2, incarnation: Uuid([9; 16]) };
    one.transport.set_peers(&[(added, new.address())]);
    assert_eq!(one.transport.last_seen(2), None);
}

#[test]
fn two_nodes_stay_connected_exactly_while_one_lists_the_other() {
    let (mut one, mut two) = two_connected();
    one.knows(&[]);
    exchange(&mut one, &mut two);
    one.knows(&[&two]);
    exchange(&mut one, &mut two);
    two.knows(&[]);
    exchange(&mut one, &mut two);
    one.knows(&[]);
    drive(&mut [&mut one, &mut two], "the end", |nodes| {
        nodes.iter().all(|node| node.transport.peers.is_empty() && node.connected_peers() == 0)
    });
}

#[test]
fn a_node_that_only_dials_back_is_not_dialed() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    two.transport.change_peer(1, |peer| {
        let incarnation = identity(1).incarnation;
        peer.advertised = Some(peer::Advertised { incarnation, address: one.address() });
    });
    drive(&mut [&mut one, &mut two], "connect", |nodes| nodes[1].connected_peers() == 1);
    let until_ms = one.now_ms() + 10 * one.transport.options.backoff_min_ms;
    drive(&mut [&mut one, &mut two], "a while", |nodes| nodes[0].now_ms() > until_ms);
    assert_eq!(one.connected_peers(), 0);
    two.knows(&[&one]);
    exchange(&mut one, &mut two);
}

#[test]
fn without_tls_a_run_that_was_reached_at_its_advertised_address_is_remembered() {
    let start = |numbers: &'static [u64]| {
        Node::with(2, |options| options.openings = super::refusals::opened(numbers))
    };
    let mut one = Node::new(1);
    let first = start(&[5]);
    one.knows(&[&first]);
    for mut two in [first, start(&[5, 6])] {
        two.knows(&[&one]);
        exchange(&mut one, &mut two);
        drop(two);
        drive(&mut [&mut one], "the end", |nodes| {
            nodes[0].disconnected(2) && nodes[0].transport.receiving.is_empty()
        });
        one.inbound.clear();
    }
    let mut copy = start(&[5, 7]);
    copy.knows(&[&one]);
    drive(&mut [&mut one, &mut copy], "an answer", |nodes| {
        super::refusals::mark_of(nodes[1]).is_some() || nodes[1].connected_peers() == 1
    });
    assert_eq!(copy.connected_peers(), 0);
}

#[test]
fn a_copy_does_not_displace_an_original_that_is_frozen() {
    let mut one = Node::with(1, |options| {
        options.idle_timeout_ms = 1_000;
        options.handshake_timeout_ms = 60_000;
    });
    let start = |numbers: &'static [u64]| {
        Node::with(2, |options| {
            options.openings = super::refusals::opened(numbers);
            options.backoff_max_ms = 20;
        })
    };
    let mut original = start(&[5]);
    let mut copy = start(&[5, 6]);
    original.knows(&[&one]);
    drive(&mut [&mut one, &mut original], "connect", |nodes| nodes[1].connected_peers() == 1);
    copy.knows(&[&one]);
    let until_ms = one.now_ms() + 3_000;
    drive(&mut [&mut one, &mut copy], "three idle timeouts", |nodes| {
        assert_eq!(nodes[1].connected_peers(), 0, "the copy is served");
        nodes[0].now_ms() > until_ms
    });
}

fn bind_error(change: impl FnOnce(&mut TransportOptions)) -> crate::types::error::Error {
    let mut options = TransportOptions::new("orchard", identity(1));
    change(&mut options);
    match TcpSockets::bind(&mut options) {
        Ok(_) => panic!("it listens"),
        Err(error) => error,
    }
}

#[test]
fn an_address_that_cannot_be_listened_on_is_an_error_that_helps() {
    let taken = Node::new(1);
    let error = bind_error(|options| options.listen_address = taken.address());
    assert_eq!(error.code, Code::AddressInUse);
    assert!(error.message.contains(&taken.address()) && error.message.contains("port 0"));
    for bad in ["nonsense", "127.0.0.1", "127.0.0.1:99999", "no.such.host.invalid:1"] {
        let error = bind_error(|options| options.listen_address = bad.to_string());
        assert_eq!(error.code, Code::AddressInvalid, "{error}");
    }
    let error = bind_error(|options| {
        options.listen_address = "192.0.2.1:0".to_string();
        options.insecure_transport = true;
    });
    assert_eq!(error.code, Code::AddressInvalid, "{error}");
}

#[test]
fn listening_beyond_loopback_must_be_asked_for() {
    for beyond in ["0.0.0.0:0", "[::]:0", "192.0.2.1:0"] {
        let error = bind_error(|options| options.listen_address = beyond.to_string());
        assert_eq!(error.code, Code::InsecureAddress);
        assert!(error.message.contains("insecure_transport"));
    }
    let error = bind_error(|options| {
        options.listen_address = "0.0.0.0:0".to_string();
        options.insecure_transport = true;
    });
    assert!(error.message.contains("advertised_address"), "{error}");
    let node = Node::with(1, |options| {
        options.listen_address = "0.0.0.0:0".to_string();
        options.advertised_address = "127.0.0.1:7".to_string();
        options.insecure_transport = true;
    });
    assert_ne!(node.local_address.port(), 0, "port 0 takes a free one");
}

#[test]
fn names_and_ipv6_work_where_numbers_do() {
    let mut one = Node::with(1, |options| options.listen_address = "localhost:0".to_string());
    let mut two = Node::new(2);
    let by_name = format!("localhost:{}", one.local_address.port());
    two.transport.set_peers(&[(identity(1), by_name)]);
    drive(&mut [&mut one, &mut two], "connect by name", |nodes| nodes[1].connected_peers() == 1);
    if TcpListener::bind("[::1]:0").is_err() {
        println!("there is no IPv6 on this machine");
        return;
    }
    let mut three = Node::with(3, |options| options.listen_address = "[::1]:0".to_string());
    let mut four = Node::with(4, |options| options.listen_address = "[::1]:0".to_string());
    three.knows(&[&four]);
    drive(&mut [&mut three, &mut four], "connect by IPv6", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
}

#[test]
fn a_node_is_found_at_whichever_of_its_addresses_it_listens() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut other = Node::new(3);
    let nobody = "127.0.0.1:1".to_string();
    let addresses = [nobody, other.address(), "nonsense".to_string(), two.address()];
    let peers: Vec<_> = addresses.into_iter().map(|address| (identity(2), address)).collect();
    one.transport.set_peers(&peers);
    drive(&mut [&mut one, &mut two, &mut other], "connect", |nodes| {
        nodes[0].connected_peers() == 1
    });
    // It stays connected there while the list stays as it is.
    one.transport.set_peers(&peers);
    let since = Instant::now();
    drive(&mut [&mut one, &mut two, &mut other], "a while", |nodes| {
        assert!(!nodes[0].disconnected(2));
        since.elapsed() > Duration::from_millis(200)
    });
}
