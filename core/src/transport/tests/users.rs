//! Which users get into a node without credentials. Only root could connect as another user, so
//! these tests replace the kernel's answer, which `os/peer_user.rs` tests.

use std::io;

use super::*;
use crate::os::peer_user::PeerUser;
use crate::wire::handshake::{HANDSHAKE_BYTES_MAX, decode_answer};
use crate::wire::{FrameReader, Refuse, Welcome};

/// Without a user, the question fails.
struct SocketsOfUser(TcpSockets, Option<PeerUser>);

impl Sockets for SocketsOfUser {
    fn wait(&mut self, timeout: Duration) {
        self.0.wait(timeout);
    }

    fn take_ready(&mut self, ready: &mut Vec<SocketEvent>) {
        self.0.take_ready(ready);
    }

    fn accept(&mut self) -> io::Result<(Box<dyn Socket>, SocketAddr)> {
        self.0.accept()
    }

    fn connect(&mut self, remote: SocketAddr) -> io::Result<Box<dyn Socket>> {
        self.0.connect(remote)
    }

    fn resolve(&mut self, name: &str) {
        self.0.resolve(name);
    }

    fn next_resolved(&mut self) -> Option<Resolved> {
        self.0.next_resolved()
    }

    fn peer_user(&mut self, _: SocketAddr) -> io::Result<PeerUser> {
        self.1.ok_or(io::ErrorKind::OutOfMemory.into())
    }
}

/// Node 1, to which every connection comes from `user`.
fn node_for(user: impl Into<Option<PeerUser>>, change: impl FnOnce(&mut TransportOptions)) -> Node {
    let mut node = Node::with(1, change);
    let options = &mut node.transport.options;
    options.clients_max = 1;
    options.handshake_timeout_ms = TIMEOUT.as_millis() as u64;
    let (sockets, _) = TcpSockets::bind(options).unwrap();
    node.local_address = options.bound_address.unwrap();
    node.transport.sockets = Box::new(SocketsOfUser(sockets, user.into()));
    node
}

/// The first frames of a client, and of node 2 with each intent.
fn hellos() -> Vec<Vec<u8>> {
    use ConnectionIntent::{Identity, Messages, Snapshot};
    let own = Node::new(2).transport.peer_info();
    let hello = |intent| Hello::new(own.clone(), intent, identity(1)).encode();
    let of_client = frame::encode(FrameKind::ClientHello, &PROTOCOL_MAX.to_le_bytes());
    let own = PeerInfo { advertised_address: String::new(), ..own.clone() };
    let of_peer = Hello::new(own, Messages, identity(1)).encode();
    vec![of_client, of_peer, hello(Snapshot), hello(Identity)]
}

fn answer_to(node: &mut Node, hello: &[u8]) -> Result<Welcome, Refuse> {
    let mut stream = TcpStream::connect(node.local_address).unwrap();
    stream.write_all(hello).unwrap();
    stream.set_nonblocking(true).unwrap();
    let mut reader = FrameReader::new(HANDSHAKE_BYTES_MAX);
    let mut answer = None;
    drive(&mut [node], "an answer", |_| {
        let mut buffer = [0; 512];
        let count = stream.read(&mut buffer).unwrap_or(0);
        reader.buffer_with_room().extend_from_slice(&buffer[..count]);
        answer = reader.next_frame().unwrap();
        answer.is_some()
    });
    decode_answer(&answer.unwrap()).unwrap()
}

#[test]
fn another_user_is_refused_as_a_client_and_as_a_peer_and_learns_what_to_do() {
    for (user, cause) in [(PeerUser::Other(1001), "user 1001"), (PeerUser::Absent, "no process")] {
        let mut node = node_for(user, |_| {});
        for hello in hellos() {
            let Refuse { code, sentence, .. } = answer_to(&mut node, &hello).unwrap_err();
            assert_eq!(code, Code::PermissionDenied);
            assert!(sentence.contains(cause) && sentence.contains("`cluster_key`"), "{sentence}");
        }
        assert!(node.inbound.is_empty(), "{:?}", node.inbound);
    }
}

#[test]
fn a_question_that_fails_admits_nobody_and_may_be_repeated() {
    let mut node = node_for(None, |_| {});
    for hello in hellos() {
        assert_eq!(answer_to(&mut node, &hello).unwrap_err().code, Code::Busy);
    }
}

#[test]
fn everybody_gets_in_with_insecure_transport_or_where_the_system_cannot_tell() {
    let insecure = node_for(PeerUser::Other(1001), |options| options.insecure_transport = true);
    for mut node in [insecure, node_for(PeerUser::Unknown, |_| {})] {
        for hello in hellos() {
            answer_to(&mut node, &hello).unwrap();
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_node_on_linux_asks_the_kernel() {
    let mut node = Node::new(1);
    let stream = TcpStream::connect(node.local_address).unwrap();
    let sockets = &mut node.transport.sockets;
    assert_eq!(sockets.peer_user(stream.local_addr().unwrap()).unwrap(), PeerUser::Trusted);
    assert_eq!(sockets.peer_user(node.local_address).unwrap(), PeerUser::Absent);
}
