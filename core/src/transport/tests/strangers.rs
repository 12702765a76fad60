//! Tests of which peers a node with CA-issued certificates refuses. Each table row is a real
//! connection.

use std::path::PathBuf;
use std::time::SystemTime;
use std::{fs, io};

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::*;
use crate::security::{Credentials, Security, TlsStream};

/// A user-provided certificate authority, with the files `ca.pem` and `ca.key`.
struct Authority {
    folder: PathBuf,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new(name: &str) -> Authority {
        let folder = std::env::temp_dir().join(format!("libraft-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).unwrap();
        let mut params = certificate_params(NODE_1, LATER);
        let key = KeyPair::generate().unwrap();
        params.distinguished_name.push(DnType::CommonName, "ca");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        fs::write(folder.join("ca.pem"), params.self_signed(&key).unwrap().pem()).unwrap();
        fs::write(folder.join("ca.key"), key.serialize_pem()).unwrap();
        Authority { folder, issuer: Issuer::new(params, key) }
    }

    /// Issues `<name>.pem` and `<name>.key`.
    fn issue(&self, name: &str, names: &str, expires_seconds: u64) {
        let key = KeyPair::generate().unwrap();
        let certificate = certificate_params(names, expires_seconds).signed_by(&key, &self.issuer);
        fs::write(self.path(&format!("{name}.pem")), certificate.unwrap().pem()).unwrap();
        fs::write(self.path(&format!("{name}.key")), key.serialize_pem()).unwrap();
    }

    /// A TLS client that trusts this authority. It presents `<stem>.pem`, if there is a stem.
    fn client(&self, stem: Option<String>) -> ClientConnection {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(self.path("ca.pem")).unwrap()).unwrap();
        #[allow(deprecated)] // As in `security`.
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_protocol_versions(&[&rustls::version::TLS13]).unwrap();
        let builder = builder.with_root_certificates(roots);
        let config = match stem {
            None => builder.with_no_client_auth(),
            Some(stem) => {
                let chain = CertificateDer::pem_file_iter(format!("{stem}.pem")).unwrap();
                let key = PrivateKeyDer::from_pem_file(format!("{stem}.key")).unwrap();
                builder.with_client_auth_cert(chain.map(|der| der.unwrap()).collect(), key).unwrap()
            }
        };
        ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap()
    }

    fn path(&self, name: &str) -> String {
        self.folder.join(name).to_str().unwrap().to_string()
    }

    fn credentials(&self, name: &str) -> Credentials {
        Credentials::Certificate {
            certificate: self.path(&format!("{name}.pem")),
            // The file's content works as well as its path.
            private_key: fs::read_to_string(self.path(&format!("{name}.key"))).unwrap(),
            authorities: self.path("ca.pem"),
        }
    }

    fn security(&self, name: &str, node_id: NodeId) -> crate::Result<Security> {
        Security::new(&self.credentials(name), "", "orchard", node_id)
    }
}

impl Drop for Authority {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// The beginnings of 2099 and of 2020, in Unix time.
const LATER: u64 = 4_070_908_800;
const PAST: u64 = 1_577_836_800;
const NODE_1: &str = "URI:libraft://orchard/node/1";

/// `names` is a `subjectAltName`, in the notation of openssl.
fn certificate_params(names: &str, expires_seconds: u64) -> CertificateParams {
    let parse = |name: &str| match name.split_once(':').unwrap() {
        ("URI", uri) => SanType::URI(uri.try_into().unwrap()),
        (_, host) => SanType::DnsName(host.try_into().unwrap()),
    };
    let mut params = CertificateParams::default();
    params.subject_alt_names = names.split(',').map(parse).collect();
    params.not_after = (SystemTime::UNIX_EPOCH + Duration::from_secs(expires_seconds)).into();
    params
}

/// The first message of a client, changed to offer only TLS 1.2.
fn hello_of_tls_1_2(mut client: ClientConnection) -> Vec<u8> {
    const SUPPORTED_VERSIONS: [u8; 7] = [0, 43, 0, 3, 2, 3, 4];
    let mut hello = Vec::new();
    client.write_tls(&mut hello).unwrap();
    let at = hello.windows(7).position(|bytes| bytes == SUPPORTED_VERSIONS).unwrap();
    hello[at + 6] = 3;
    hello
}

#[test]
fn strangers_are_refused_with_the_reason_and_cost_nothing_that_stays() {
    let authority = Authority::new("authority");
    let other = Authority::new("other");
    authority.issue("two", "URI:libraft://orchard/node/2,DNS:localhost", LATER);
    authority.issue("one", NODE_1, LATER);
    authority.issue("expired", NODE_1, PAST);
    authority.issue("garden", "URI:libraft://garden/node/1", LATER);
    authority.issue("both", &format!("{NODE_1},URI:libraft://orchard/node/3"), LATER);
    authority.issue("nameless", "DNS:node1.example.org", LATER);
    other.issue("foreign", NODE_1, LATER);
    authority.issue("chain", NODE_1, LATER);
    let pem = |name| fs::read_to_string(authority.path(name)).unwrap();
    fs::write(authority.path("chain.pem"), pem("chain.pem") + &pem("ca.pem").repeat(1000)).unwrap();

    let secure = |name, node_id| {
        let security = Arc::new(authority.security(name, node_id).unwrap());
        Node::with(node_id, |options| options.security = Some(security))
    };
    let mut one = secure("one", 1);
    let mut two = secure("two", 2);
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "two nodes with certificates connect", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });

    let address = two.address();
    let mut assert_refused = |mut stranger: Box<dyn io::Read + Send>, reason: &str| {
        let stranger = std::thread::spawn(move || io::copy(&mut stranger, &mut io::sink()));
        let before = two.transport.status().refused_connections;
        drive(&mut [&mut one, &mut two], reason, |nodes| {
            stranger.is_finished() && nodes[1].transport.status().refused_connections > before
        });
        let why = two.transport.refusals.last().unwrap();
        assert!(why.contains(reason), "`{reason}` is not the reason, but: {why}");
    };
    for (certificate, reason) in [
        (None, "it has no certificate"),
        (Some(authority.path("expired")), "has expired"),
        (Some(other.path("foreign")), "another authority"),
        (Some(other.path("ca")), "that of an authority"),
        (Some(authority.path("garden")), "libraft://garden/node/1"),
        (Some(authority.path("both")), "2 URI names"),
        (Some(authority.path("nameless")), "0 URI names"),
        (Some(authority.path("chain")), "too long"),
        (Some(authority.path("one")), "not send a handshake in time"),
    ] {
        let socket = TcpStream::connect(&address).unwrap();
        assert_refused(Box::new(StreamOwned::new(authority.client(certificate), socket)), reason);
    }
    let mut socket = TcpStream::connect(&address).unwrap();
    socket.write_all(&hello_of_tls_1_2(authority.client(Some(authority.path("one"))))).unwrap();
    assert_refused(Box::new(socket), "TLS");

    still_serves(&mut one, &mut two);
}

#[test]
fn nodes_connect_with_names_of_spiffe_and_replace_their_certificates() {
    let authority = Authority::new("spiffe");
    let name = |node_id: &str| format!("spiffe://example.org/db/{node_id}");
    let secure = |node_id: NodeId| {
        let id = node_id.to_string();
        authority.issue(&id, &format!("URI:{}", name(&id)), LATER);
        let made =
            Security::new(&authority.credentials(&id), &name("{node_id}"), "orchard", node_id);
        Arc::new(made.unwrap())
    };
    let first = secure(1);
    let mut one = Node::with(1, |options| options.security = Some(first.clone()));
    let mut two = Node::with(2, |options| options.security = Some(secure(2)));
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });

    authority.issue("new", &format!("URI:{}", name("1")), LATER);
    first.replace(&authority.credentials("new")).unwrap();
    let new = first.own_chain().remove(0);
    drive(&mut [&mut one, &mut two], "both connections have the new certificate", |nodes| {
        let connections = nodes[1].transport.slots.iter().flatten();
        let seen = connections.filter_map(|one| one.session.as_ref()?.peer_certificates().first());
        seen.filter(|certificate| certificate[..] == new[..]).count() == 2
    });
    still_serves(&mut one, &mut two);
}

/// Both ends of the connections belong to this process, and many systems allow only 1,024 open
/// files by default.
fn allow_open_files(count: u64) {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: `limit` is valid for writing.
    assert_eq!(unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) }, 0);
    limit.rlim_cur = limit.rlim_max.min(count).max(limit.rlim_cur);
    // SAFETY: `limit` is valid for reading.
    assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_NOFILE, &limit) }, 0);
    assert!(
        limit.rlim_cur >= count,
        "this system allows {} open files: ulimit -Hn {count}",
        limit.rlim_cur
    );
}

/// The two nodes exchange messages, and no other connection is left.
fn still_serves(one: &mut Node, two: &mut Node) {
    drive(&mut [one, two], "the end of all other connections", |nodes| {
        nodes[1].transport.slots.iter().flatten().count() == 2
    });
    two.inbound.clear();
    assert!(one.transport.send(2, &small(1)));
    drive(&mut [one, two], "a message of the good one", |nodes| !nodes[1].messages().is_empty());
    assert!(!one.disconnected(2) && !two.disconnected(1));
    assert_eq!(two.transport.peers.len(), 1, "it dials nobody whom strangers name");
}

#[test]
fn floods_and_fragments_end_and_the_cluster_serves_on() {
    let key = crate::generate_cluster_key().unwrap();
    let secure = |node_id| {
        let credentials = Credentials::ClusterKey(key.clone());
        let security = Arc::new(Security::new(&credentials, "", "orchard", node_id).unwrap());
        Node::with(node_id, |options| options.security = Some(security))
    };
    let mut one = secure(1);
    let mut two = secure(2);
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "connect", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });
    let address = two.address();

    // The first message of node 1, as recorded by an eavesdropper.
    let security = Security::new(&Credentials::ClusterKey(key.clone()), "", "orchard", 1).unwrap();
    let hello = security.dialed().unwrap().to_send().to_vec();
    let plain = crate::wire::frame::encode(FrameKind::Ping, &[]);
    let fragments =
        [&hello[..], &hello[..hello.len() / 2], &plain, &[0x16, 3, 1, 0xff, 0xff], &[0; 9000]];
    for (number, bytes) in fragments.iter().enumerate() {
        let mut stream = TcpStream::connect(&address).unwrap();
        stream.write_all(bytes).unwrap();
        let before = two.transport.status().refused_connections;
        // The answer to a replayed hello can only be read by the node that sent it.
        drive(&mut [&mut one, &mut two], &format!("refuse fragment {number}"), |nodes| {
            nodes[1].transport.status().refused_connections > before
        });
    }

    allow_open_files(11_000);
    let mut silent = Vec::new();
    drive(&mut [&mut one, &mut two], "5,000 silent connections", |nodes| {
        // No more than the node accepts in a turn: this thread drives it too.
        for _ in 0..20 {
            silent.push(TcpStream::connect(&address).unwrap());
        }
        let slots = nodes[1].transport.slots.iter().flatten().count();
        assert!(slots <= 2 + accept::HANDSHAKES_MAX + 1, "{slots} connections");
        silent.len() == 5000
    });
    still_serves(&mut one, &mut two);
}

/// A node that waits for handshakes without end, and its credentials.
fn patient_node() -> (Node, Arc<Security>) {
    let credentials = Credentials::ClusterKey(crate::generate_cluster_key().unwrap());
    let security = Arc::new(Security::new(&credentials, "", "orchard", 1).unwrap());
    let node = Node::with(1, |options| {
        options.security = Some(security.clone());
        options.handshake_timeout_ms = 10 * TIMEOUT.as_millis() as u64;
    });
    (node, security)
}

#[test]
fn a_peer_cannot_stretch_its_hello_over_thousands_of_records() {
    let (mut node, security) = patient_node();
    let socket = TcpStream::connect(node.address()).unwrap();
    let peer = std::thread::spawn(move || {
        let mut stream = TlsStream::dialed(socket.into(), &security)?;
        stream.handshake(TIMEOUT)?;
        for byte in frame::encode(FrameKind::ClientHello, &[0; 4000]) {
            stream.write(&[byte], TIMEOUT)?;
        }
        stream.read(&mut [0], TIMEOUT)
    });
    drive(&mut [&mut node], "the end of its connection", |_| peer.is_finished());
    assert_eq!(node.transport.refusals, ["its part of the handshake is too long"]);
}

#[test]
fn a_turn_answers_only_a_few_handshakes_and_each_gets_its_turn() {
    const COUNT: usize = 100;
    let (mut node, security) = patient_node();
    let hello = security.dialed().unwrap().to_send().to_vec();
    let mut strangers = Vec::new();
    drive(&mut [&mut node], "all connections", |nodes| {
        if strangers.len() < COUNT {
            strangers.push(TcpStream::connect(nodes[0].address()).unwrap());
        }
        nodes[0].transport.slots.len() == COUNT
    });
    for stranger in &mut strangers {
        stranger.write_all(&hello).unwrap();
    }
    let mut answered = 0;
    drive(&mut [&mut node], "all answers", |nodes| {
        let connections = nodes[0].transport.slots.iter().flatten();
        let before = answered;
        answered = connections.filter(|connection| connection.received_bytes > 0).count();
        assert!(answered - before <= 10, "{answered} after {before}");
        answered == COUNT
    });
}

#[test]
fn a_certificate_that_the_others_would_refuse_is_refused_at_the_start() {
    let authority = Authority::new("start");
    authority.issue("one", NODE_1, LATER);
    authority.issue("expired", NODE_1, PAST);
    let good = authority.security("one", 1).unwrap();
    let expires = good.expires_seconds();
    assert_eq!(expires, LATER);
    let day = 86_400;
    let warnings = [15 * day, 13 * day, 13 * day - 1, 12 * day]
        .map(|left| good.warn_of_expiry(expires - left));
    assert_eq!(warnings, [false, true, false, true], "once a day, from 14 days before");
    let refusal = |name, node_id| authority.security(name, node_id).unwrap_err().message;
    let why = refusal("one", 2);
    assert!(why.contains("the certificate of node 1, but this is node 2"), "{why}");
    assert!(refusal("expired", 1).contains("has expired"));
    fs::copy(authority.path("expired.key"), authority.path("one.key")).unwrap();
    let why = refusal("one", 1);
    assert!(why.contains("`private_key`") && why.contains("does not belong to"), "{why}");
}

#[test]
fn a_private_key_that_cannot_be_read_is_not_shown_in_the_error() {
    let authority = Authority::new("secret");
    authority.issue("one", NODE_1, LATER);
    let refusal = |private_key: String| {
        let certificate = authority.path("one.pem");
        let authorities = authority.path("ca.pem");
        let credentials = Credentials::Certificate { certificate, private_key, authorities };
        Security::new(&credentials, "", "orchard", 1).unwrap_err().message
    };
    let pem = fs::read_to_string(authority.path("one.key")).unwrap();
    let bare: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
    let secret = &bare[48..60];
    let as_numbers = format!("{:?}", secret.as_bytes()).replace(['[', ']'], "");
    // Typical ways in which environment variables mangle keys.
    for (mangled, cause) in [
        (pem.replace('\n', "\\n"), "no line break"),
        (pem.replace('\n', " "), "no line break"),
        (pem[..pem.rfind("-----END").unwrap()].to_string(), "END line is missing"),
        (pem.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY"), "is encrypted"),
        (bare.clone(), ""),
    ] {
        let why = refusal(mangled);
        assert!(why.contains("`private_key`") && why.contains(cause), "{why}");
        assert!(!why.contains(secret) && !why.contains(&as_numbers), "{why}");
    }
    let missing = authority.path("missing.key");
    assert!(refusal(missing.clone()).contains(&missing), "a path is no secret");
}

#[test]
fn a_connection_ends_when_the_certificate_of_its_other_end_expires() {
    let authority = Authority::new("expiry");
    authority.issue("two", "URI:libraft://orchard/node/2", LATER);
    let security = Arc::new(authority.security("two", 2).unwrap());
    let mut two = Node::with(2, |options| options.security = Some(security));
    // On a busy host the certificate may expire before the node connects. Retry with a longer
    // lifetime.
    for seconds in [3, 12, 48] {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
        authority.issue("one", NODE_1, now.as_secs() + seconds);
        let Ok(security) = authority.security("one", 1) else { continue };
        let mut one = Node::with(1, |options| options.security = Some(Arc::new(security)));
        one.knows(&[&two]);
        let mut has_connected = false;
        two.transport.refusals.clear();
        drive(&mut [&mut one, &mut two], "the expiry", |nodes| {
            has_connected |= nodes[0].connected_peers() == 1;
            let has_expired =
                nodes[1].transport.refusals.iter().any(|why| why.contains("has expired"));
            has_expired && nodes.iter().all(|node| node.connected_peers() == 0)
        });
        if has_connected {
            return;
        }
    }
    panic!("the nodes never connected");
}
