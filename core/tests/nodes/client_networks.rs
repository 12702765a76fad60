//! Clients among dead addresses, balancers and nodes that close. The simulator adds names, and
//! `tests/faults/balancer.py` a real balancer.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use libraft::internals::control::{ControlRequest, ControlSession, Endpoints};
use libraft::internals::wire::{FrameKind, PROTOCOL_MAX, frame};
use libraft::machine::Request;
use libraft::{Client, ClientRole, Code, Group, InFlight, Machine, Node, NodeOptions, Outcome};
use libraft::{ProblemKind, Store};

use crate::clients::{Deferred, alone, connect, key, members, serving};
use crate::support::proxy::Proxy;
use crate::support::*;

type DeferredGroup = (Group, Receiver<Request>);

fn deferred(node: &Node, options: libraft::GroupOptions) -> DeferredGroup {
    let (sender, requests) = mpsc::channel();
    (node.start_group(options, Machine::deferred(Deferred(sender))).unwrap(), requests)
}

#[test]
fn connecting_waits_for_a_cluster_behind_a_balancer_that_closes_each_connection() {
    let folder = Folder::with_key();
    let balancer = Proxy::start(&folder.address(9), &folder.address(1), 0, 0);
    let key = key(&folder, ClientRole::Write);
    let _silent = TcpListener::bind(folder.address(8)).unwrap();
    let addresses = [balancer.address.clone(), folder.address(8), folder.address(7)];
    let expected = ["closed the connection", "no answer", "refused"];
    eventually("an error with the answer of each address", || {
        let error = Client::connect_timeout(&addresses, &key, Duration::from_secs(1)).unwrap_err();
        assert_eq!(error.code, Code::Unreachable, "{error}");
        let has = |(address, cause): (&String, &str)| {
            error.message.split("; ").any(|it| it.contains(address) && it.contains(cause))
        };
        addresses.iter().zip(expected).all(has).then_some(())
    });
    std::thread::scope(|scope| {
        let connecting = scope.spawn(|| Client::connect(&addresses, &key));
        let _members = members(&folder, 1, Behaviour::default);
        let client = connecting.join().unwrap().unwrap();
        client.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
    });
}

#[test]
fn a_call_waits_for_a_node_that_has_yet_to_start_its_groups() {
    let folder = Folder::new();
    let node = serving(&folder, 1);
    let client = Client::connect([folder.address(1)], "").unwrap();
    let early = client.propose(1, "a").timeout(TIMEOUT).submit().unwrap();
    let error = client.query(1, "").timeout(Duration::from_millis(200)).wait().unwrap_err();
    assert_ne!(error.code, Code::GroupNotFound, "{error}");
    let _member = start(node.clone(), alone(&node, 1), Behaviour::default());
    assert_eq!(early.wait().unwrap().result, "a");
}

#[test]
fn a_slow_node_is_dialed_once_at_a_time_and_what_may_be_a_balancer_more_often() {
    for (is_alone, overlaps) in [(true, true), (false, false)] {
        let folder = Folder::new();
        let silent = TcpListener::bind(folder.address(1)).unwrap();
        let addresses = [1, 2].map(|it| folder.address(it));
        let given = if is_alone { &addresses[..1] } else { &addresses[..] };
        // It ends before any dial has timed out.
        Client::connect_timeout(given, "", Duration::from_secs(1)).unwrap_err();
        silent.set_nonblocking(true).unwrap();
        assert_eq!(silent.incoming().map_while(Result::ok).count() > 1, overlaps);
    }
}

#[test]
fn a_node_without_a_key_is_not_taken_for_a_balancer() {
    let folder = Folder::new();
    let _node = serving(&folder, 1);
    let key = key(&Folder::with_key(), ClientRole::Write);
    let error = Client::connect_timeout([folder.address(1)], &key, TIMEOUT).unwrap_err();
    assert_eq!(error.code, Code::HandshakeRefused, "{error}");
}

#[test]
fn dials_overlap() {
    let folder = Folder::new();
    let _node = serving(&folder, 1);
    // One after the other, they would take longer than any call may.
    let silent = [(); 40].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let silent = silent.iter().map(|listener| listener.local_addr().unwrap().to_string());
    let endpoints = Endpoints::new(silent.chain([folder.address(1)]), "").unwrap();
    let (sender, session) = mpsc::channel();
    std::thread::spawn(move || sender.send(ControlSession::dial(endpoints)));
    session.recv_timeout(TIMEOUT).unwrap().unwrap().ask(ControlRequest::Ping).unwrap();
}

#[test]
fn a_timeout_names_what_the_client_has_tried() {
    let folder = Folder::new();
    let members = members(&folder, 1, Behaviour::default);
    let client = Client::connect([folder.address(1)], "").unwrap();
    members[0].node.close().wait().unwrap();
    let _silent = TcpListener::bind(folder.address(1)).unwrap();
    eventually("a timeout while the address is silent", || {
        let error = client.query(1, "").timeout(Duration::from_millis(300)).wait().unwrap_err();
        let is_named = error.message.contains(&format!("{}: no answer", folder.address(1)));
        (error.code == Code::Timeout && is_named).then_some(())
    });
}

#[test]
fn a_group_that_stops_finishes_the_proposals_that_it_has_accepted_and_rejects_later_ones() {
    let stops: [fn(&Node, &Group) -> InFlight<()>; 2] =
        [|node, _| node.close().submit().unwrap(), |_, group| group.stop().submit().unwrap()];
    for stop in stops {
        let folder = Folder::new();
        let node = serving(&folder, 1);
        let (group, requests) = deferred(&node, alone(&node, 1));
        let client = Client::connect([folder.address(1)], "").unwrap();
        let accepted = client.propose(1, "a").timeout(TIMEOUT).submit().unwrap();
        let Ok(Request::Apply(apply)) = requests.recv_timeout(TIMEOUT) else { panic!("no entry") };
        let stopping = stop(&node, &group);
        eventually("the beginning of the stop", || (!status(&group).ready).then_some(()));
        let later = client.propose(1, "b").timeout(Duration::from_millis(100)).wait();
        apply.reply.send(Ok(vec![Ok("done".into())]));
        assert_eq!(accepted.wait().unwrap().result, "done");
        stopping.wait().unwrap();
        assert!(later.is_err() && requests.try_recv().is_err());
    }
}

#[test]
fn a_stop_waits_for_a_proposal_only_for_a_bounded_time() {
    let folder = Folder::new();
    folder.expect_elections();
    let node = serving(&folder, 1);
    let (_group, requests) = deferred(&node, alone(&node, 1));
    let client = Client::connect([folder.address(1)], "").unwrap();
    let proposal = client.propose(1, "a").timeout(Duration::MAX).submit().unwrap();
    let _never_answered = requests.recv_timeout(TIMEOUT).unwrap();
    node.close().timeout(TIMEOUT).wait().unwrap();
    assert_eq!(proposal.wait().unwrap_err().outcome, Outcome::Unknown);
}

#[test]
fn a_proposal_that_is_on_its_way_to_a_closing_node_is_repeated_elsewhere() {
    let folder = Folder::with_key();
    let members = members(&folder, 3, Behaviour::default);
    let proxy = Proxy::holding(&folder.address(9), &folder.address(1), 5_000);
    let client = connect(&folder, &proxy.address, ClientRole::Write);
    client.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
    let entry = "b".repeat(10_000);
    let held = client.propose(1, &entry).timeout(TIMEOUT).submit().unwrap();
    eventually("its arrival at the proxy", || (proxy.cuts() > 0).then_some(()));
    members[0].node.close().wait().unwrap();
    held.wait().unwrap();
    read(&members[1].group).unwrap();
    assert_eq!(members[1].probe.texts(), ["a", &entry]);
}

/// A group of three whose queries reach the test, and a client of the first member.
fn with_deferred_queries(folder: &Folder) -> (Vec<Node>, Vec<DeferredGroup>, Client) {
    let nodes = Vec::from_iter((1..=3).map(|node_id| serving(folder, node_id)));
    let options = group_options(&members_of(&nodes));
    let groups = Vec::from_iter(nodes.iter().map(|node| deferred(node, options.clone())));
    for node in &nodes {
        eventually("its readiness", || node.ready().unwrap().then_some(()));
    }
    (nodes, groups, Client::connect([folder.address(1)], "").unwrap())
}

#[test]
fn a_query_that_hangs_also_goes_to_another_member_and_the_first_answer_counts() {
    for winner in ["the first member", "another"] {
        let folder = Folder::new();
        let (nodes, groups, client) = with_deferred_queries(&folder);
        let term = status(&groups[0].0).term;
        let query = client.query(1, "?").timeout(TIMEOUT).submit().unwrap();
        let first = groups[0].1.recv_timeout(TIMEOUT).unwrap();
        let second = eventually("a second attempt", || {
            groups[1..].iter().find_map(|(_, requests)| requests.try_recv().ok())
        });
        await_problem(&nodes[0], ProblemKind::MachineStuck);
        let (answering, _hanging) =
            if winner == "another" { (second, first) } else { (first, second) };
        let Request::Query(_, reply) = answering else { panic!("it is no query") };
        reply.send(Ok(winner.into()));
        assert_eq!(query.wait().unwrap().result, winner);
        assert_eq!(status(&groups[0].0).term, term);
    }
}

#[test]
fn a_client_keeps_its_last_good_key() {
    let folder = Folder::with_key();
    let members = members(&folder, 3, Behaviour::default);
    let path = folder.node(9);
    std::fs::write(&path, key(&folder, ClientRole::Write)).unwrap();
    let client = Client::connect([folder.address(1)], path.to_str().unwrap()).unwrap();
    std::fs::write(&path, "").unwrap();
    members[0].node.close().wait().unwrap();
    client.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn a_client_that_falls_silent_loses_its_place_and_idle_ones_keep_theirs() {
    let folder = Folder::new();
    let options = NodeOptions { clients_max: 3, ..node_options(&folder, 1) };
    let group = libraft::GroupOptions::new(1).with_initial_members([(1, folder.address(1))]);
    let _store = Store::open(options, group).unwrap();
    let idle = Store::connect([folder.address(1)], "", 1).unwrap();
    let dial = || ControlSession::dial(Endpoints::new([folder.address(1)], "").unwrap());
    let session = eventually("a place", || dial().ok());
    let mut silent = TcpStream::connect(folder.address(1)).unwrap();
    silent.write_all(&frame::encode(FrameKind::ClientHello, &PROTOCOL_MAX.to_le_bytes())).unwrap();
    silent.peek(&mut [0]).unwrap();
    assert_eq!(dial().map(drop).unwrap_err().code, Code::Busy);
    let _successor = eventually("a free place", || dial().ok());
    session.ask(ControlRequest::Ping).unwrap();
    idle.put("there is no place", "for a new connection").wait().unwrap();
}
