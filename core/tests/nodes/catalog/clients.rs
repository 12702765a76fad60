//! Clients of groups that are moved and deleted.

use libraft::Client;
use libraft::internals::control::{ControlSession, Endpoints};

use super::*;

fn serving(folder: &Folder, node_id: NodeId) -> Host {
    Host::open_with(folder, NodeOptions { clients_max: 10, ..node_options(folder, node_id) })
}

fn five_hosts(folder: &Folder) -> Vec<Host> {
    folder.expect_elections();
    let hosts = Vec::from_iter((1..=5).map(|node_id| serving(folder, node_id)));
    hosts[0].catalog.wait_ready(TIMEOUT).wait().unwrap();
    for node_id in 4..=5 {
        add_learner(folder, &hosts[1], node_id);
    }
    for host in hosts.iter() {
        host.catalog.wait_ready(TIMEOUT).wait().unwrap();
    }
    hosts
}

/// One of another host, and one of a node.
fn clients(folder: &Folder, hosts: &[Host]) -> [Client; 2] {
    [Client::connect([folder.address(1)], "").unwrap(), hosts[0].node.client().unwrap()]
}

#[test]
fn clients_follow_a_group_and_find_it_without_the_majority_of_the_catalog() {
    let folder = Folder::new();
    let mut hosts = five_hosts(&folder);
    let clients = clients(&folder, &hosts);
    let mut texts = Vec::new();
    create(&hosts[0], &[2]);
    for members in [vec![3], vec![1, 2, 4], vec![4, 5]] {
        let mut moving = hosts[0].catalog.set_members(ROOM, members).submit().unwrap();
        let moved = loop {
            for client in &clients {
                texts.push(texts.len().to_string());
                client.propose(ROOM, texts.last().unwrap()).timeout(TIMEOUT).wait().unwrap();
                assert_eq!(
                    client.query(ROOM, " ").timeout(TIMEOUT).wait().unwrap().result,
                    texts.join(" ")
                );
            }
            if let Some(moved) = moving.wait_timeout(Duration::ZERO) {
                break moved;
            }
        };
        moved.unwrap();
    }
    for host in hosts.drain(1..3) {
        host.close();
    }
    for client in self::clients(&folder, &hosts) {
        assert_eq!(
            client.query(ROOM, " ").timeout(TIMEOUT).wait().unwrap().result,
            texts.join(" ")
        );
        assert_eq!(client.query(OTHER, "").wait().unwrap_err().code, Code::GroupNotFound);
        let refused = client.query(CATALOG, "").timeout(TIMEOUT).wait().unwrap_err();
        assert_eq!(refused.code, Code::Unsupported);
    }
}

#[test]
fn a_call_stays_with_its_generation_and_the_next_call_finds_the_new_one() {
    let folder = Folder::new();
    let mut hosts = five_hosts(&folder);
    let [waiting, idle] = [(); 2].map(|()| hosts[0].node.client().unwrap());
    create(&hosts[0], &[5]);
    for client in [&waiting, &idle] {
        client.propose(ROOM, "old").timeout(TIMEOUT).wait().unwrap();
    }
    hosts.remove(4).close();
    let await_search = || {
        let query = || waiting.query(ROOM, "").timeout(Duration::from_millis(100)).wait();
        eventually("a search", || query().err().filter(|error| error.code == Code::Unreachable))
    };
    await_search();
    let late = waiting.propose(ROOM, "late").timeout(TIMEOUT).submit().unwrap();
    await_search();
    hosts[0].catalog.delete_group(ROOM).wait().unwrap();
    create(&hosts[0], &[2]);
    let error = late.wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::GroupNotFound, Outcome::Rejected));
    idle.propose(ROOM, "new").timeout(TIMEOUT).wait().unwrap();
    assert_eq!(waiting.query(ROOM, " ").timeout(TIMEOUT).wait().unwrap().result, "new");
}

#[test]
fn a_client_never_returns_to_a_deleted_generation() {
    let folder = Folder::new();
    let mut hosts = five_hosts(&folder);
    create(&hosts[0], &[5]);
    hosts.remove(4).close();
    hosts[0].catalog.delete_group(ROOM).wait().unwrap();
    create(&hosts[0], &[2]);
    let client = Client::connect([folder.address(1)], "").unwrap();
    client.propose(ROOM, "new").timeout(TIMEOUT).wait().unwrap();
    for host in hosts.drain(..) {
        host.close();
    }
    let returned = serving(&folder, 5);
    returned.room().wait_ready(TIMEOUT).wait().unwrap();
    // The new generation lives on the nodes that are down, so the client may not call it absent.
    for _ in 0..2 {
        let error = client.query(ROOM, "").timeout(Duration::from_secs(1)).wait().unwrap_err();
        assert!(error.retriable(), "{error}");
    }
}

#[test]
fn a_reader_cannot_pile_up_lists_of_all_groups() {
    use libraft::catalog::{CatalogRequest, HANDLER_NAME};
    use libraft::{ClientRole, generate_client_key};
    let folder = Folder::with_key();
    // Without the other voters, reads wait.
    let _host = serving(&folder, 1);
    let cluster_key = node_options(&folder, 1).cluster_key;
    let key = generate_client_key(&cluster_key, "tests", "web", ClientRole::Read, TIMEOUT).unwrap();
    let endpoints = Endpoints::new([folder.address(1)], &key).unwrap();
    let session = ControlSession::dial(endpoints).unwrap();
    let reader = session.handler(HANDLER_NAME, TIMEOUT);
    let reader = reader.unwrap();
    let list = CatalogRequest::List.encode();
    let _waiting = [(); 50].map(|()| reader.call(&list).submit().unwrap());
    assert_eq!(reader.call(&list).wait().unwrap_err().code, Code::Busy);
}
