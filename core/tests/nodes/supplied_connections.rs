//! Tests of connections that the program supplies: `connector` and `Node::accept`.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::sync::{Arc, Mutex, mpsc};

use crate::support::membership::{same_everywhere, waiting};
use crate::support::{
    Behaviour, Folder, Member, TIMEOUT, change, eventually, form_alone, large, node_options,
    propose, start, take_snapshot,
};
use libraft::internals::os::socket;
use libraft::{Change, Code, Connector, Credentials, Node, NodeOptions, OwnedSocket};
use socket2::Socket;

/// A name that does not resolve, so that only a connector can reach the node.
fn address(node_id: u64) -> String {
    format!("node-{node_id}.invalid:1")
}

type Pair = fn() -> io::Result<(OwnedSocket, OwnedSocket)>;
type Connect = Box<dyn Fn() -> io::Result<OwnedSocket> + Send + Sync>;

/// On Windows it is TCP too.
fn unix_pair() -> io::Result<(OwnedSocket, OwnedSocket)> {
    socket::pair().map(|(near, far)| (near.into(), far.into()))
}

fn tcp_pair() -> io::Result<(OwnedSocket, OwnedSocket)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let near = TcpStream::connect(listener.local_addr()?)?;
    Ok((near.into(), listener.accept()?.0.into()))
}

/// Connects the nodes of a test with socket pairs.
struct Switch {
    pair: Pair,
    /// The accepting side reads at most this many bytes before it hands a socket over.
    read_bytes: usize,
    nodes: Mutex<BTreeMap<u64, Node>>,
    /// What happens instead for certain nodes.
    faults: Mutex<BTreeMap<u64, Arc<Connect>>>,
}

impl Connector for Switch {
    fn connect(&self, node_id: u64, given: &str) -> io::Result<OwnedSocket> {
        assert_eq!(given, address(node_id));
        let fault = self.faults.lock().unwrap().get(&node_id).cloned();
        if let Some(fault) = fault {
            return fault();
        }
        let node = self.nodes.lock().unwrap().get(&node_id).cloned();
        let node = node.ok_or(io::ErrorKind::ConnectionRefused)?;
        let (near, far) = (self.pair)()?;
        let mut far = Socket::from(far);
        let mut first = vec![0; self.read_bytes];
        std::thread::spawn(move || {
            let bytes = far.read(&mut first).unwrap_or(0);
            // This fails if the test has ended.
            let _ = node.accept(far, &first[..bytes]);
        });
        Ok(near)
    }
}

struct Cluster {
    switch: Arc<Switch>,
    members: Vec<Member>,
    folder: Folder,
}

impl Cluster {
    /// Node 1 leads a group that has a snapshot and no older log.
    fn new(pair: Pair, read_bytes: usize) -> Cluster {
        let (nodes, faults) = Default::default();
        let switch = Arc::new(Switch { pair, read_bytes, nodes, faults });
        let mut cluster = Cluster { switch, members: Vec::new(), folder: Folder::with_key() };
        let node = cluster.open(1);
        let options = form_alone(&node, waiting());
        let first = start(node, options, Behaviour::default());
        first.group.wait_ready(TIMEOUT).wait().unwrap();
        propose(&first.group, &large(1)).unwrap();
        take_snapshot(&first.group).unwrap();
        cluster.members.push(first);
        cluster
    }

    fn open(&self, node_id: u64) -> Node {
        let node = Node::open(NodeOptions {
            listen_address: "none".to_string(),
            advertised_address: address(node_id),
            connector: Some(self.switch.clone()),
            // With the shortest timeout for a connector, two seconds.
            election_ticks: 200,
            ..node_options(&self.folder, node_id)
        });
        let node = node.unwrap();
        self.switch.nodes.lock().unwrap().insert(node_id, node.clone());
        node
    }

    fn add_voter(&self, node_id: u64) -> libraft::Result<()> {
        change(&self.members[0].group, vec![Change::add_voter(node_id, address(node_id))]).map(drop)
    }

    fn grow(&mut self, node_id: u64) {
        self.members.push(start(self.open(node_id), waiting(), Behaviour::default()));
        eventually("the new voter", || self.add_voter(node_id).ok());
    }

    fn set_fault(&self, node_id: u64, fault: Connect) {
        self.switch.faults.lock().unwrap().insert(node_id, Arc::new(fault));
    }
}

impl Drop for Cluster {
    /// The nodes and their connector refer to each other.
    fn drop(&mut self) {
        let nodes = std::mem::take(&mut *self.switch.nodes.lock().unwrap());
        for node in nodes.values() {
            let _ = node.close().wait();
        }
    }
}

fn assert_closed(socket: Socket) {
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    assert_eq!((&socket).read(&mut [0]).unwrap(), 0);
}

#[test]
fn messages_snapshots_and_new_voters_go_through_supplied_sockets() {
    // The program has read nothing, a part of the first TLS record, or all of it.
    for (pair, read_bytes) in [(unix_pair as Pair, 0), (tcp_pair, 3), (unix_pair, 64 << 10)] {
        let mut cluster = Cluster::new(pair, read_bytes);
        for node_id in [2, 3] {
            cluster.grow(node_id);
        }
        eventually("a forwarded proposal", || propose(&cluster.members[2].group, "after").ok());
        same_everywhere(&cluster.members);
        assert!(cluster.members[1..].iter().all(|member| member.probe.restores() == 1));
    }
}

#[test]
fn a_node_that_does_not_listen_needs_a_connector_and_has_its_advertised_address() {
    let cluster = Cluster::new(unix_pair, 0);
    assert_eq!(cluster.members[0].node.status().unwrap().address, address(1));
    let error =
        Node::open(node_options(&cluster.folder, 2).with_listen_address("none")).unwrap_err();
    assert!(error.message.contains("needs `connector`"), "{error}");
}

#[test]
fn supplied_connections_outlast_a_change_of_the_key() {
    let mut cluster = Cluster::new(tcp_pair, 1);
    cluster.grow(2);
    let old = node_options(&cluster.folder, 1).cluster_key;
    let new = libraft::generate_cluster_key().unwrap();
    for keys in [format!("{old} {new}"), format!("{new} {old}"), new] {
        for member in &cluster.members {
            member.node.set_credentials(&Credentials::ClusterKey(keys.clone())).unwrap();
        }
    }
    eventually("a proposal", || propose(&cluster.members[1].group, "with the new key").ok());
    same_everywhere(&cluster.members);
}

#[test]
fn supplied_connections_require_a_key() {
    let folder = Folder::new();
    let (nodes, faults) = Default::default();
    let switch = Arc::new(Switch { pair: unix_pair, read_bytes: 0, nodes, faults });
    let options = NodeOptions { insecure_transport: true, ..node_options(&folder, 1) };
    let with_connector = NodeOptions { connector: Some(switch), ..options.clone() };
    let node = Node::open(options).unwrap();
    let (near, far) = socket::pair().unwrap();
    for error in [Node::open(with_connector).unwrap_err(), node.accept(far, &[]).unwrap_err()] {
        assert_eq!(error.code, Code::InvalidArgument);
        assert!(error.message.contains("`cluster_key`"), "{error}");
    }
    assert_closed(near);
    node.close().wait().unwrap();
}

#[test]
fn a_socket_that_cannot_be_accepted_is_refused_with_the_reason_and_closed() {
    let folder = Folder::with_key();
    let node = Node::open(node_options(&folder, 1)).unwrap();
    let (near, far) = socket::pair().unwrap();
    let refusals: Vec<(OwnedSocket, usize, &str)> = vec![
        (UdpSocket::bind("127.0.0.1:0").unwrap().into(), 0, "not a stream socket"),
        (TcpListener::bind("127.0.0.1:0").unwrap().into(), 0, "expected a connected"),
        #[cfg(unix)]
        (std::fs::File::open("/dev/null").unwrap().into(), 0, "expected a connected"),
        (far.into(), (64 << 10) + 1, "`already_read` has 65537 bytes"),
    ];
    for (socket, bytes, reason) in refusals {
        let error = node.accept(socket, &vec![0; bytes]).unwrap_err();
        assert_eq!(error.code, Code::InvalidArgument);
        assert!(error.message.contains(reason), "{error}");
    }
    assert_closed(near);
    node.close().wait().unwrap();
    let (near, far) = socket::pair().unwrap();
    assert_eq!(node.accept(far, &[]).unwrap_err().code, Code::Closed);
    assert_closed(near);
}

#[test]
fn the_failure_of_a_connector_is_the_reason_why_a_node_is_unreachable() {
    let cluster = Cluster::new(unix_pair, 0);
    let faults: [(Connect, &str); 3] = [
        (Box::new(|| Err(io::Error::other("no tunnel"))), "the connector failed: no tunnel"),
        (Box::new(|| panic!("injected")), "the connector panicked"),
        (
            Box::new(|| Ok(UdpSocket::bind("127.0.0.1:0")?.into())),
            "the connector's socket cannot be used",
        ),
    ];
    for (fault, reason) in faults {
        cluster.set_fault(2, fault);
        let error = cluster.add_voter(2).unwrap_err();
        assert_eq!(error.code, Code::Unreachable);
        assert!(error.message.contains(reason), "{error}");
    }
}

#[test]
fn a_connector_that_leads_to_the_wrong_node_is_noticed() {
    let cluster = Cluster::new(unix_pair, 0);
    let other = cluster.open(3);
    cluster.switch.nodes.lock().unwrap().insert(2, other);
    assert_eq!(cluster.add_voter(2).unwrap_err().code, Code::HandshakeRefused);
}

#[test]
fn a_connector_that_hangs_for_one_node_holds_up_no_other_node_and_fails_the_close() {
    let mut cluster = Cluster::new(unix_pair, 0);
    let (hung, calls) = mpsc::channel();
    cluster.set_fault(
        9,
        Box::new(move || {
            let (release, released) = mpsc::channel::<OwnedSocket>();
            hung.send(release).unwrap();
            released.recv().map_err(io::Error::other)
        }),
    );
    for attempt in 0..5 {
        let error = cluster.add_voter(9).unwrap_err();
        let reason = if attempt < 4 { "connector did not return" } else { "4 earlier calls" };
        assert!(error.message.contains(reason), "{error}");
    }
    let calls: Vec<_> = (0..4).map(|_| calls.recv_timeout(TIMEOUT).unwrap()).collect();
    cluster.grow(2);

    let return_late = |call: &mpsc::Sender<OwnedSocket>| {
        let (near, far) = socket::pair().unwrap();
        call.send(near.into()).unwrap();
        assert_closed(far);
    };
    return_late(&calls[0]);
    cluster.switch.faults.lock().unwrap().clear();
    cluster.grow(9);
    let error = cluster.members[0].node.close().wait().unwrap_err();
    assert!(error.code == Code::Timeout && error.message.contains("`connect`"), "{error}");
    return_late(&calls[1]);
}
