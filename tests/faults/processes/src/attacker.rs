//! An attacker at a member's port, which violates the protocol or sends well-formed lies.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use libraft::internals::ids::{FEATURE_LEVEL, Uuid};
use libraft::internals::replica::PeerIdentity;
use libraft::internals::wire::{
    ConnectionIntent, FrameReader, Hello, PeerInfo, Refuse, Welcome, handshake,
};

/// How long a member may take to answer or to hang up.
const TIMEOUT: Duration = Duration::from_secs(60);
const FRAME_BYTES_MAX: usize = 1 << 20;

pub struct Attacker {
    stream: TcpStream,
}

impl Attacker {
    pub fn connect(address: &str) -> Attacker {
        let stream = TcpStream::connect(address).expect("the member listens");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a timeout above zero can be set");
        stream.set_write_timeout(Some(TIMEOUT)).expect("a timeout above zero can be set");
        Attacker { stream }
    }

    /// Connects and completes the handshake with whichever member is listening.
    pub fn introduced(address: &str, own: &PeerInfo) -> Attacker {
        let mut attacker = Attacker::connect(address);
        let welcome =
            attacker.introduce(&Hello::new(own.clone(), ConnectionIntent::Messages, any_node()));
        assert!(welcome.is_ok(), "{address} refuses {own:?}: {welcome:?}");
        attacker
    }

    /// What the member at an address reports about itself.
    pub fn ask(address: &str, own: &PeerInfo) -> PeerInfo {
        let hello = Hello::new(own.clone(), ConnectionIntent::Identity, any_node());
        Attacker::connect(address).introduce(&hello).expect("a question is answered").peer_info
    }

    pub fn introduce(&mut self, hello: &Hello) -> Result<Welcome, Refuse> {
        self.send(&hello.encode());
        let mut reader = FrameReader::new(FRAME_BYTES_MAX);
        loop {
            if let Some(frame) = reader.next_frame().expect("a member sends whole frames") {
                return handshake::decode_answer(&frame).expect("a member sends valid answers");
            }
            let mut buffer = [0; 4096];
            let count = self.stream.read(&mut buffer).expect("the member answers a hello");
            assert!(count > 0, "the member hung up without an answer");
            reader.buffer_with_room().extend_from_slice(&buffer[..count]);
        }
    }

    /// Sends bytes. An error is ignored, because the member may have hung up already.
    pub fn send(&mut self, bytes: &[u8]) {
        let _ = self.stream.write_all(bytes);
    }

    /// Waits until the member has hung up; panics if it does not.
    pub fn is_dropped(mut self, what: &str) {
        let mut buffer = [0; 4096];
        loop {
            match self.stream.read(&mut buffer) {
                Ok(0) => return,
                Ok(_) => {}
                Err(error) => match error.kind() {
                    ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => return,
                    ErrorKind::Interrupted => {}
                    _ => panic!("{what}: the connection is still there: {error}"),
                },
            }
        }
    }
}

/// The peer info of a node that no member knows.
pub fn unknown_node(cluster: &str, node_id: u64) -> PeerInfo {
    PeerInfo {
        cluster: cluster.to_string(),
        identity: PeerIdentity { node_id, incarnation: Uuid([9; 16]) },
        openings: Vec::new(),
        position: 0,
        receipt: None,
        plans: Vec::new(),
        feature_level: FEATURE_LEVEL,
        advertised_address: String::new(),
        frame_bytes_max: FRAME_BYTES_MAX,
    }
}

fn any_node() -> PeerIdentity {
    PeerIdentity { node_id: 0, incarnation: Uuid::NIL }
}
