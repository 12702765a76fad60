//! Proposals and queries of clients. The catalog's tests have groups that move.

use std::io;
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use libraft::internals::printable::printable;
use libraft::machine::{MachineKind, Opened, Request, RequestHandler};
use libraft::{Change, Client, ClientRole, Code, GroupOptions, Machine, generate_client_key};
use libraft::{Connector, Node, NodeOptions, Outcome, OwnedSocket, Store};

use crate::support::proxy::Proxy;
use crate::support::*;

pub fn serving(folder: &Folder, node_id: u64) -> Node {
    Node::open(NodeOptions { clients_max: 10, ..node_options(folder, node_id) }).unwrap()
}

pub fn members(folder: &Folder, count: u64, behaviour: impl Fn() -> Behaviour) -> Vec<Member> {
    let nodes = Vec::from_iter((1..=count).map(|node_id| serving(folder, node_id)));
    let options = group_options(&members_of(&nodes));
    let members =
        Vec::from_iter(nodes.into_iter().map(|it| start(it, options.clone(), behaviour())));
    for member in members.iter() {
        member.group.wait_ready(TIMEOUT).wait().unwrap();
    }
    members
}

pub fn key(folder: &Folder, role: ClientRole) -> String {
    let cluster_key = node_options(folder, 1).cluster_key;
    generate_client_key(&cluster_key, "tests", "web", role, 60 * TIMEOUT).unwrap()
}

pub fn connect(folder: &Folder, address: &str, role: ClientRole) -> Client {
    Client::connect([address], &key(folder, role)).unwrap()
}

pub fn alone(node: &Node, group_id: u64) -> GroupOptions {
    GroupOptions { group_id, ..group_options(&members_of(std::slice::from_ref(node))) }
}

#[test]
fn a_client_that_was_given_one_address_outlasts_that_node_without_having_called_it() {
    let folder = Folder::with_key();
    let members = members(&folder, 3, Behaviour::default);
    let client = connect(&folder, &folder.address(1), ClientRole::Write);
    propose(&members[0].group, "a").unwrap();
    members[0].node.close().wait().unwrap();
    assert_eq!(client.propose(1, "b").timeout(TIMEOUT).wait().unwrap().result, "b");
    assert_eq!(client.query(1, "+").timeout(TIMEOUT).wait().unwrap().result, "a+b");
    client.close().wait().unwrap();
    assert_eq!(client.query(1, "+").wait().unwrap_err().code, Code::Closed);
}

#[test]
fn a_node_that_hangs_leaves_a_proposal_unknown_and_a_query_is_repeated() {
    let folder = Folder::with_key();
    let members = members(&folder, 3, Behaviour::default);
    let proxy = Proxy::holding(&folder.address(9), &folder.address(1), 50_000);
    let client = connect(&folder, &proxy.address, ClientRole::Write);
    client.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
    // Its first part stalls the connection.
    let once = client.propose(1, vec![0; 500_000]).timeout(TIMEOUT).submit().unwrap();
    assert_eq!(client.query(1, "+").timeout(TIMEOUT).wait().unwrap().result, "a");
    let error = once.wait().unwrap_err();
    assert_eq!((error.code, error.outcome), (Code::Unreachable, Outcome::Unknown));
    client.propose(1, "b").timeout(TIMEOUT).wait().unwrap();
    read(&members[1].group).unwrap();
    assert_eq!(members[1].probe.texts(), ["a", "b"]);
}

/// The connections on which a node sends. `None` once they are cut.
struct Line(Mutex<Option<Vec<TcpStream>>>);

impl Connector for Line {
    fn connect(&self, _: u64, address: &str) -> io::Result<OwnedSocket> {
        let stream = TcpStream::connect(address)?;
        self.0.lock().unwrap().as_mut().ok_or(io::ErrorKind::TimedOut)?.push(stream.try_clone()?);
        Ok(stream.into())
    }
}

#[test]
fn clients_leave_a_member_that_is_cut_off_from_the_others() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let line = Arc::new(Line(Mutex::new(Some(Vec::new()))));
    let first =
        NodeOptions { clients_max: 10, connector: Some(line.clone()), ..node_options(&folder, 1) };
    let nodes = [Node::open(first).unwrap(), serving(&folder, 2), serving(&folder, 3)];
    let options = group_options(&members_of(&nodes));
    let members = nodes.map(|node| start(node, options.clone(), Behaviour::default()));
    eventually("its readiness", || members[0].node.ready().unwrap().then_some(()));
    let [reader, writer] =
        [(); 2].map(|()| connect(&folder, &folder.address(1), ClientRole::Write));
    reader.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
    writer.propose(1, "b").timeout(TIMEOUT).wait().unwrap();

    let streams = line.0.lock().unwrap().take().unwrap();
    for stream in streams.iter() {
        let _ = stream.shutdown(Shutdown::Both);
    }
    let mut stranded = writer.propose(1, "?").timeout(Duration::MAX).submit().unwrap();
    assert!(reader.query(1, "+").timeout(TIMEOUT).wait().unwrap().result.starts_with(b"a+b"));
    if let Err(error) = stranded.wait_timeout(TIMEOUT).expect("the client gives it up") {
        assert_eq!((error.code, error.outcome), (Code::Unreachable, Outcome::Unknown));
    }
    eventually("its problem", || (!members[0].node.ready().unwrap()).then_some(()));
    writer.propose(1, "c").timeout(TIMEOUT).wait().unwrap();
}

#[test]
fn a_replica_that_waits_to_be_added_does_not_hide_the_members() {
    let folder = Folder::with_key();
    let members = members(&folder, 2, Behaviour::default);
    let own = start(members[0].node.clone(), alone(&members[0].node, 2), Behaviour::default());
    own.group.wait_ready(TIMEOUT).wait().unwrap();
    let options = GroupOptions { group_id: 2, ..group_options(&[]) };
    let _waiting = start(members[1].node.clone(), options, Behaviour::default());
    let client = connect(&folder, &folder.address(2), ClientRole::Write);
    assert_eq!(client.propose(2, "a").timeout(TIMEOUT).wait().unwrap().result, "a");
}

#[test]
fn without_a_majority_a_proposal_is_rejected_with_the_reason() {
    let folder = Folder::with_key();
    folder.expect_elections();
    let members = members(&folder, 3, Behaviour::default);
    let client = connect(&folder, &folder.address(1), ClientRole::Write);
    client.propose(1, "a").timeout(TIMEOUT).wait().unwrap();
    for member in &members[1..] {
        member.node.close().wait().unwrap();
    }
    await_problem(&members[0].node, libraft::ProblemKind::NoLeader);
    let error = eventually("a call that has got an answer in time", || {
        let error = client.propose(1, "b").timeout(Duration::from_millis(300)).wait().unwrap_err();
        assert_eq!(error.outcome, Outcome::Rejected, "{error}");
        Some(error).filter(|error| error.code != Code::Timeout)
    });
    assert_eq!(error.code, Code::NoLeader, "{error}");
}

#[test]
fn a_query_that_fails_or_is_not_implemented_fails_only_its_call() {
    let folder = Folder::with_key();
    let members = members(&folder, 1, Behaviour::default);
    let node = &members[0].node;
    let client = connect(&folder, &folder.address(1), ClientRole::Write);
    let without = Behaviour { kind: MachineKind::Concurrent, ..Behaviour::default() };
    let _other = start(node.clone(), alone(node, 2), without);
    for (group_id, cause) in [(1, "a bug"), (2, "has no `query`")] {
        let error = client.query(group_id, "panic").timeout(TIMEOUT).wait().unwrap_err();
        assert_eq!((error.code, error.outcome), (Code::QueryFailed, Outcome::Rejected));
        assert!(error.message.contains(cause), "{error}");
        assert_eq!(client.propose(group_id, "a").timeout(TIMEOUT).wait().unwrap().result, "a");
    }
    assert_eq!(client.query(1, "").wait().unwrap().result, "a");
}

/// Passes its applies and queries to the test.
pub struct Deferred(pub mpsc::Sender<Request>);

impl RequestHandler for Deferred {
    fn kind(&self) -> MachineKind {
        MachineKind::InMemory
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(reply) => reply.send(Ok(Opened::default())),
            request => {
                let _ = self.0.send(request);
            }
        }
    }
}

#[test]
fn a_query_follows_the_entries_before_it_and_holds_back_those_after_it() {
    let folder = Folder::new();
    let node = serving(&folder, 1);
    let (sender, requests) = mpsc::channel();
    let group = node.start_group(alone(&node, 1), Machine::deferred(Deferred(sender))).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    let client = node.client().unwrap();
    let next = || requests.recv_timeout(TIMEOUT).unwrap();
    let apply = |request| match request {
        Request::Apply(apply) => apply.reply.send(Ok(vec![Ok("done".into())])),
        other => panic!("{other:?}"),
    };
    let first = client.propose(1, "a").timeout(TIMEOUT).submit().unwrap();
    let applying = next();
    let query = client.query(1, "?").timeout(TIMEOUT).submit().unwrap();
    let pending = || Some(status(&group).pending_proposals).filter(|count| *count > 1);
    assert_eq!(eventually("the query's read", pending), 2, "a query counts as one call");
    apply(applying);
    let Request::Query(data, reply) = next() else { panic!("the query is due") };
    let committed = status(&group).commit_index;
    let second = group.propose("b").submit().unwrap();
    eventually("its commit", || (status(&group).commit_index > committed).then_some(()));
    assert!(requests.try_recv().is_err());
    reply.send(Ok(data));
    apply(next());
    assert_eq!([first.wait().unwrap().result, query.wait().unwrap().result], ["done", "?"]);
    second.wait().unwrap();
}

#[test]
fn many_queries_neither_fill_the_limits_of_a_group_nor_all_precede_an_entry() {
    let folder = Folder::new();
    let node = serving(&folder, 1);
    let (sender, requests) = mpsc::channel();
    let options = GroupOptions { pending_count_max: 80, ..alone(&node, 1) };
    let group = node.start_group(options, Machine::deferred(Deferred(sender))).unwrap();
    group.wait_ready(TIMEOUT).wait().unwrap();
    let client = node.client().unwrap();
    let next = || requests.recv_timeout(TIMEOUT).unwrap();
    let _queries = [(); 200].map(|()| client.query(1, "?").timeout(TIMEOUT).submit().unwrap());
    let mut request = next();
    eventually("waiting queries", || (status(&group).pending_proposals >= 20).then_some(()));
    let committed = status(&group).commit_index;
    let proposal = client.propose(1, "a").timeout(TIMEOUT).submit().unwrap();
    eventually("its commit", || (status(&group).commit_index > committed).then_some(()));
    let mut answered = 0;
    while let Request::Query(data, reply) = request {
        reply.send(Ok(data));
        answered += 1;
        request = next();
    }
    assert!(answered < 10, "{answered} queries came first");
    let Request::Apply(apply) = request else { panic!("the entry is due") };
    apply.reply.send(Ok(vec![Ok("done".into())]));
    proposal.wait().unwrap();
}

#[test]
fn no_name_of_an_admin_leads_out_of_the_archive() {
    use libraft::internals::control::ArchiveCall::{Get, List, Remove};
    use libraft::internals::control::{ControlRequest, ControlSession, Endpoints};
    let folder = Folder::new();
    let node = serving(&folder, 1);
    let names = Arc::new(Mutex::new(Vec::new()));
    let files: Arc<dyn libraft::Storage> =
        Arc::new(libraft::DirectoryStorage::at(folder.node(9)).unwrap());
    let seen = names.clone();
    let backup_to = Some(crate::backups::hooked(&files, move |_, name| {
        seen.lock().unwrap().push(name.to_string());
        Ok(())
    }));
    let options = GroupOptions { backup_to, ..alone(&node, 1) };
    let _member = start(node, options, Behaviour::default());
    let endpoints = Endpoints::new(vec![folder.address(1)], "").unwrap();
    let session = ControlSession::dial(endpoints).unwrap();
    let ask = |call| session.ask(ControlRequest::Archive { group_id: Some(1), call });
    for rest in ["../x", "7/../../x", "/etc/x", "..\\x", "c:x", "%2e%2e/x", "x\0", &"x".repeat(200)]
    {
        let name = format!("backups/{rest}");
        for call in [Get(name.clone()), Remove(name.clone()), List(format!("{name}/"))] {
            assert_eq!(ask(call).unwrap_err().code, Code::InvalidArgument, "{name}");
        }
    }
    assert!(!names.lock().unwrap().iter().any(|name| name.contains('x')));
    for call in [List("backups/".into()), List("backups/7/".into()), Get("backups/7/a-1".into())] {
        ask(call).unwrap();
    }
}

#[test]
fn a_key_in_the_wrong_argument_is_not_repeated() {
    let folder = Folder::with_key();
    let options = node_options(&folder, 1);
    let pem = rcgen::KeyPair::generate().unwrap().serialize_pem();
    for wrong in [options.cluster_key.clone(), key(&folder, ClientRole::Read), pem] {
        let changes: [fn(&mut NodeOptions, String); 5] = [
            |options, key| options.cluster = key,
            |options, key| options.directory = options.directory.join(key),
            |options, key| options.listen_address = key,
            |options, key| options.advertised_address = key,
            |options, key| options.certificate_name = key,
        ];
        let mut texts = Vec::new();
        for change in changes {
            let mut options = options.clone();
            change(&mut options, wrong.clone());
            texts.push(format!("{options:?} {:?}", Node::open(options.clone()).unwrap_err()));
        }
        let derived =
            generate_client_key(&options.cluster_key, &wrong, "web", ClientRole::Read, TIMEOUT);
        texts.push(derived.unwrap_err().message);
        texts.push(Client::connect([&wrong], "").unwrap_err().message);
        texts.push(Store::attach(&wrong, 1).unwrap_err().message);
        texts.push(printable(&wrong, 100));
        for text in texts {
            assert!(!text.contains(&wrong[60..80]), "{text}");
        }
    }
}

#[test]
fn calls_need_their_roles_and_refuse_a_store_and_an_unknown_group() {
    use ClientRole::{Admin, Read, Write};
    let folder = Folder::with_key();
    let members = members(&folder, 1, Behaviour::default);
    let node = &members[0].node;
    let _store = Store::start(node, alone(node, 2)).unwrap();
    for role in [Read, Write, Admin] {
        let client = connect(&folder, &folder.address(1), role);
        let change = client.change_membership(1, [Change::remove(7)]).wait().map(drop);
        for (needed, result) in [
            (Read, client.query(1, "").wait().map(drop)),
            (Write, client.propose(1, "a").wait().map(drop)),
            (Admin, change),
        ] {
            let is_refused = result.is_err_and(|error| error.code == Code::PermissionDenied);
            assert_eq!(is_refused, role < needed, "{role:?}, {needed:?}");
        }
    }
    let admin = key(&folder, Admin);
    for client in [Client::connect([folder.address(1)], &admin).unwrap(), node.client().unwrap()] {
        for call in [
            client.propose(2, "a").map(|it| it.map(drop)),
            client.query(2, "a").map(|it| it.map(drop)),
        ] {
            assert_eq!(call.timeout(TIMEOUT).wait().unwrap_err().code, Code::Unsupported);
        }
        assert_eq!(client.propose(3, "a").wait().unwrap_err().code, Code::GroupNotFound);
    }
    assert_eq!(
        Store::connect([folder.address(1)], &admin, 1).unwrap_err().code,
        Code::GroupNotFound
    );
    assert!(Client::connect([folder.address(1)], "").unwrap_err().message.contains("`client_key`"));
}

#[test]
fn a_node_has_no_rights_in_a_group_of_which_it_is_no_member() {
    let folder = Folder::with_key();
    let members = members(&folder, 2, Behaviour::default);
    let own = start(members[0].node.clone(), alone(&members[0].node, 2), Behaviour::default());
    let client = members[1].node.client().unwrap();
    for call in
        [client.propose(2, "a").map(|it| it.map(drop)), client.query(2, "a").map(|it| it.map(drop))]
    {
        assert_eq!(call.timeout(TIMEOUT).wait().unwrap_err().code, Code::PermissionDenied);
    }
    read(&own.group).unwrap();
    assert!(own.probe.texts().is_empty());
}

#[test]
fn a_new_node_adds_itself_with_the_key_of_an_admin_which_has_replaced_another_in_its_file() {
    let folder = Folder::with_key();
    let _members = members(&folder, 2, Behaviour::default);
    let path = folder.node(9);
    let add = || [Change::add_voter(3, folder.address(3))];
    std::fs::write(&path, key(&folder, ClientRole::Write)).unwrap();
    let client = Client::connect([folder.address(1)], path.to_str().unwrap()).unwrap();
    let new = start(serving(&folder, 3), group_options(&[]), Behaviour::default());
    assert_eq!(client.change_membership(1, add()).wait().unwrap_err().code, Code::PermissionDenied);
    std::fs::write(&path, key(&folder, ClientRole::Admin)).unwrap();
    eventually("a call with the new key", || {
        client.propose(1, "none of these fails").timeout(TIMEOUT).wait().unwrap();
        client.change_membership(1, add()).timeout(TIMEOUT).wait().ok()
    });
    read(&new.group).unwrap();
    assert_eq!(membership::roles(&new.group).len(), 3);
}

#[test]
fn a_key_that_has_expired_is_not_taken_for_an_outage() {
    let folder = Folder::with_key();
    let _members = members(&folder, 1, Behaviour::default);
    let cluster_key = node_options(&folder, 1).cluster_key;
    let valid_for = Duration::from_secs(2);
    let client = eventually("a connection before the expiry", || {
        let key = generate_client_key(&cluster_key, "tests", "web", ClientRole::Read, valid_for);
        Client::connect([folder.address(1)], &key.unwrap()).ok()
    });
    let error = eventually("the expiry", || client.query(1, "").timeout(TIMEOUT).wait().err());
    assert!(!error.retriable() && error.message.contains("expired"), "{error:?}");
}
