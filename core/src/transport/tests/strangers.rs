//! Tests of which peers a node with CA-issued certificates refuses. Each table row is a real
//! connection, most of them made by openssl.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::*;
use crate::security::{Credentials, Security};

/// A user-provided certificate authority, created with openssl.
struct Authority {
    folder: PathBuf,
}

impl Authority {
    fn new(name: &str) -> Authority {
        let folder = std::env::temp_dir().join(format!("libraft-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("index"), "").unwrap();
        let configuration = "[ca]\ndefault_ca=a\n[a]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\n\
            certificate=ca.pem\nprivate_key=ca.key\ndefault_md=sha256\npolicy=p\nunique_subject=no\n\
            [p]\ncommonName=supplied\n";
        fs::write(folder.join("ca.conf"), configuration).unwrap();
        let authority = Authority { folder };
        authority
            .openssl("req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=ca");
        authority
    }

    fn openssl(&self, arguments: &str) {
        let mut command = Command::new("openssl");
        command.args(arguments.split(' ')).current_dir(&self.folder).stdin(Stdio::null());
        let output = command.output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "openssl {arguments}: {text}");
    }

    /// Issues `<name>.pem` and `<name>.key`. `names` is the value of `subjectAltName`.
    fn issue(&self, name: &str, names: &str, end: &str) {
        let curve = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";
        self.openssl(&format!("req -new {curve} -keyout {name}.key -out {name}.csr -subj /CN=n"));
        fs::write(self.folder.join("ext"), format!("subjectAltName={names}\n")).unwrap();
        self.openssl(&format!(
            "ca -batch -notext -config ca.conf -extfile ext -startdate 20200101000000Z -enddate {end} -in {name}.csr \
             -out {name}.pem"
        ));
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

const LATER: &str = "20990101000000Z";
const PAST: &str = "20200201000000Z";
const NODE_1: &str = "URI:libraft://orchard/node/1";

/// Connects with openssl, and waits until the node has ended the connection.
fn s_client(folder: &Path, address: &str, arguments: &str) {
    let mut command = Command::new("openssl");
    command.args(["s_client", "-quiet", "-connect", address]).args(arguments.split_whitespace());
    let quiet = command.current_dir(folder).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = quiet.stdin(Stdio::piped()).spawn().unwrap();
    let input = child.stdin.take();
    child.wait().unwrap();
    drop(input);
}

#[test]
fn strangers_are_refused_with_the_reason_and_cost_nothing_that_stays() {
    let (authority, other) = (Authority::new("authority"), Authority::new("other"));
    authority.issue("two", "URI:libraft://orchard/node/2", LATER);
    authority.issue("one", NODE_1, LATER);
    authority.issue("expired", NODE_1, PAST);
    authority.issue("garden", "URI:libraft://garden/node/1", LATER);
    authority.issue("both", &format!("{NODE_1},URI:libraft://orchard/node/3"), LATER);
    authority.issue("nameless", "DNS:node1.example.org", LATER);
    other.issue("foreign", NODE_1, LATER);
    let own =
        "req -x509 -newkey rsa:2048 -nodes -keyout self.key -out self.pem -subj /CN=n -addext";
    authority.openssl(&format!("{own} subjectAltName={NODE_1}"));
    let chain = fs::read_to_string(authority.path("ca.pem")).unwrap().repeat(1000);
    fs::write(authority.path("chain.pem"), chain).unwrap();

    let secure = |name, node_id| {
        let security = Arc::new(authority.security(name, node_id).unwrap());
        Node::with(node_id, |options| options.security = Some(security))
    };
    let (mut one, mut two) = (secure("one", 1), secure("two", 2));
    one.knows(&[&two]);
    two.knows(&[&one]);
    drive(&mut [&mut one, &mut two], "two nodes with certificates connect", |nodes| {
        nodes.iter().all(|node| node.connected_peers() == 1)
    });

    let foreign = format!("-cert {0}.pem -key {0}.key", other.path("foreign"));
    let table: [(&str, &str); 10] = [
        ("", "it has no certificate"),
        ("-cert expired.pem -key expired.key", "has expired"),
        (&foreign, "another authority"),
        ("-cert self.pem -key self.key", "that of an authority"),
        ("-cert garden.pem -key garden.key", "libraft://garden/node/1"),
        ("-cert both.pem -key both.key", "2 URI names"),
        ("-cert nameless.pem -key nameless.key", "0 URI names"),
        ("-tls1_2 -cert one.pem -key one.key", "TLS"),
        ("-cert one.pem -key one.key -cert_chain chain.pem", "too long"),
        ("-cert one.pem -key one.key -no_ticket", "not send a handshake in time"),
    ];
    for (arguments, reason) in table {
        let (folder, address) = (authority.folder.clone(), two.address());
        let given = arguments.to_string();
        let stranger = std::thread::spawn(move || s_client(&folder, &address, &given));
        let before = two.transport.status().refused_connections;
        drive(&mut [&mut one, &mut two], arguments, |nodes| {
            stranger.is_finished() && nodes[1].transport.status().refused_connections > before
        });
        let why = two.transport.refusals.last().unwrap();
        assert!(why.contains(reason), "`{arguments}` was refused because {why}");
    }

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
    let (mut one, mut two) = (secure(1), secure(2));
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

#[test]
fn a_certificate_that_the_others_would_refuse_is_refused_at_the_start() {
    let authority = Authority::new("start");
    authority.issue("one", NODE_1, LATER);
    authority.issue("expired", NODE_1, PAST);
    let good = authority.security("one", 1).unwrap();
    let expires = good.expires_seconds();
    assert_eq!(expires, 4_070_908_800, "the beginning of 2099");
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
        let (certificate, authorities) = (authority.path("one.pem"), authority.path("ca.pem"));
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
        let date = Command::new("date")
            .args(["-ud", &format!("+{seconds} sec"), "+%Y%m%d%H%M%SZ"])
            .output();
        authority.issue("one", NODE_1, String::from_utf8(date.unwrap().stdout).unwrap().trim());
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
