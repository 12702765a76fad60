//! Tests of in-memory TLS sessions.

use std::io::IoSlice;

use bytes::BufMut;

use super::*;

pub fn security(key: &str, cluster: &str, node_id: NodeId) -> Security {
    Security::new(&Credentials::ClusterKey(key.to_string()), "", cluster, node_id).unwrap()
}

/// Moves bytes between two ends until both have nothing left to send. Returns what both have read.
fn exchange(
    one: &mut TlsSession,
    two: &mut TlsSession,
) -> std::result::Result<Vec<u8>, SessionError> {
    let mut read = Vec::new();
    while move_all(one, two, &mut read)? | move_all(two, one, &mut read)? {}
    Ok(read)
}

/// Returns whether any bytes were moved.
fn move_all(
    from: &mut TlsSession,
    to: &mut TlsSession,
    read: &mut Vec<u8>,
) -> std::result::Result<bool, SessionError> {
    let moves = !from.to_send().is_empty();
    while !from.to_send().is_empty() {
        let room = to.room()?;
        let count = room.len().min(from.to_send().len());
        room[..count].copy_from_slice(&from.to_send()[..count]);
        to.received(count);
        from.sent(count);
        // The buffer is smaller than a record, so some plaintext must be held back.
        while to.read(&mut BufMut::limit(&mut *read, 1000))? > 0 {}
    }
    Ok(moves)
}

fn connect(
    dialing: &Security,
    accepting: &Security,
) -> std::result::Result<[TlsSession; 2], SessionError> {
    let mut dialed = dialing.dialed()?;
    let mut accepted = accepting.accepted()?;
    exchange(&mut dialed, &mut accepted)?;
    Ok([dialed, accepted])
}

fn refusal(dialing: &Security, accepting: &Security) -> String {
    connect(dialing, accepting).err().expect("refused").0
}

#[test]
fn a_part_of_a_record_is_reported_before_the_rest_arrives() {
    use crate::os::{fork::CloseOnFork, socket, stream, stream::Stream};
    let key = generate_cluster_key().unwrap();
    let one = security(&key, "orchard", 1);
    let two = security(&key, "orchard", 2);
    let [mut dialed, accepted] = connect(&one, &two).unwrap();
    let (near, far) = socket::pair().unwrap();
    let [mut near, far] = [near, far].map(CloseOnFork::adopt).map(stream::of_socket);
    let mut stream = TlsStream::new(far, accepted, &two);
    dialed.write(&[IoSlice::new(b"a state")]).unwrap();
    let (first, rest) = dialed.to_send().split_at(10);
    let mut buffer = [0; 16];
    let timeout = std::time::Duration::from_secs(60);
    near.write(first, timeout).unwrap();
    assert_eq!(stream.read_or_buffer(&mut buffer, timeout).unwrap(), None);
    near.write(rest, timeout).unwrap();
    assert_eq!(stream.read_or_buffer(&mut buffer, timeout).unwrap(), Some(7));
}

#[test]
fn a_stream_that_waits_for_the_rest_of_a_record_sends_what_it_has_left() {
    use crate::os::{fork::CloseOnFork, socket, stream, stream::Stream};
    let key = generate_cluster_key().unwrap();
    let one = security(&key, "orchard", 1);
    let two = security(&key, "orchard", 2);
    let [mut dialed, mut accepted] = connect(&one, &two).unwrap();
    dialed.write(&[IoSlice::new(b"a request")]).unwrap();
    accepted.write(&[IoSlice::new(b"an answer")]).unwrap();
    accepted.room().unwrap()[..10].copy_from_slice(&dialed.to_send()[..10]);
    accepted.received(10);
    let (near, far) = socket::pair().unwrap();
    let [mut near, far] = [near, far].map(CloseOnFork::adopt).map(stream::of_socket);
    let mut stream = TlsStream::new(far, accepted, &two);
    let timeout = Duration::from_millis(1);
    stream.read_or_buffer(&mut [0; 16], timeout).unwrap_err();
    assert_ne!(near.read(&mut [0; 16], 60_000 * timeout).unwrap(), 0);
}

#[test]
fn nodes_with_the_same_key_know_each_other_by_their_numbers() {
    let key = generate_cluster_key().unwrap();
    let one = security(&key, "orchard", 1);
    let two = security(&key, "orchard", 2);
    let [mut dialed, mut accepted] = connect(&one, &two).unwrap();
    assert!(dialed.is_established() && accepted.is_established());
    assert_eq!((one.peer(&dialed), two.peer(&accepted)), (Some(2), Some(1)));
    assert_eq!(one.expires_seconds(), 0);

    let data: Vec<u8> = (0..1_000_000_u32).map(|i| (i * 7) as u8).collect();
    let mut sent = 0;
    let mut read = Vec::new();
    while sent < data.len() {
        let (first, second) = data[sent..].split_at((data.len() - sent).min(70_000));
        sent += dialed.write(&[IoSlice::new(first), IoSlice::new(second)]).unwrap();
        read.extend(exchange(&mut dialed, &mut accepted).unwrap());
    }
    assert!(read == data);
}

#[test]
fn a_certificate_may_have_a_byte_order_mark_and_be_indented() {
    let issued = rcgen::generate_simple_self_signed(["node".to_string()]).unwrap().cert;
    let saved = format!("\u{feff}{}", issued.pem().replace('\n', "\r\n  "));
    assert_eq!(certificates("certificate", &saved).unwrap(), [issued.der().clone()]);
}

#[test]
fn another_key_or_another_cluster_is_refused_with_the_reason() {
    let key = generate_cluster_key().unwrap();
    let other = generate_cluster_key().unwrap();
    let one = security(&key, "orchard", 1);
    let why = refusal(&one, &security(&other, "orchard", 2));
    assert!(why.contains("another authority") && why.contains("cluster key"), "{why}");
    let why = refusal(&one, &security(&key, "garden", 2));
    assert!(why.contains("libraft://garden/node/2") && why.contains("libraft://orchard"), "{why}");
}

#[test]
fn a_key_is_changed_without_a_moment_in_which_nodes_refuse_each_other() {
    let old = generate_cluster_key().unwrap();
    let new = generate_cluster_key().unwrap();
    // Accept the new one everywhere, issue with it everywhere, and remove the old one.
    let steps = [old.clone(), format!("{old} {new}"), format!("{new} {old}"), new.clone()];
    for pair in steps.windows(2) {
        let before = security(&pair[0], "c", 1);
        let after = security(&pair[1], "c", 2);
        connect(&before, &after).unwrap();
        connect(&after, &before).unwrap();
    }
    let one = security(&old, "c", 1);
    let [session, _] = connect(&one, &security(&old, "c", 2)).unwrap();
    one.replace(&Credentials::ClusterKey(steps[2].clone())).unwrap();
    assert_eq!((one.generation(), one.still_accepts(&session)), (1, Ok(())));
    one.replace(&Credentials::ClusterKey(new)).unwrap();
    assert!(one.still_accepts(&session).unwrap_err().contains("another authority"));
}

#[test]
fn no_session_is_resumed_even_if_the_other_end_is_willing() {
    let own = security(&generate_cluster_key().unwrap(), "orchard", 1).current();
    let willing_client = || {
        let mut client = ClientConfig::clone(&own.client);
        client.resumption = Resumption::default();
        Arc::new(client)
    };
    let mut willing_server = ServerConfig::clone(&own.server);
    willing_server.session_storage = rustls::server::ServerSessionMemoryCache::new(16);
    willing_server.send_tls13_tickets = 1;
    let willing_server = Arc::new(willing_server);
    // A client that resumes adds a ticket to its first message.
    let resumes = |client: Arc<ClientConfig>, server: &Arc<ServerConfig>| {
        let mut first = TlsSession::client(client.clone()).unwrap();
        let bytes = first.to_send().len();
        exchange(&mut first, &mut TlsSession::server(server.clone()).unwrap()).unwrap();
        TlsSession::client(client).unwrap().to_send().len() > bytes
    };
    assert!(resumes(willing_client(), &willing_server), "this test cannot see a ticket");
    assert!(!resumes(willing_client(), &own.server), "a node gives out tickets");
    assert!(!resumes(own.client.clone(), &willing_server), "a node uses tickets");
}

#[test]
fn the_reason_for_refusing_a_certificate_does_not_repeat_its_bytes() {
    let own = security(&generate_cluster_key().unwrap(), "orchard", 1);
    let mut certificate = own.own_chain().remove(0);
    // It now claims to be signed with an unknown algorithm, in both places that name Ed25519 as the
    // signature.
    let ed25519 = [0x06, 0x03, 0x2b, 0x65, 0x70];
    let places = certificate.windows(5).enumerate().filter(|(_, bytes)| *bytes == ed25519);
    let places: Vec<usize> = places.map(|(at, _)| at).collect();
    for at in [places[0], places[2]] {
        certificate[at + 4] = 0x7f;
    }
    let why = own.node_named_in(&[certificate]).unwrap_err();
    assert_eq!(why, "its certificate is refused: UnsupportedSignatureAlgorithmContext");
}

#[test]
fn a_client_is_known_by_its_role_and_is_no_node() {
    use crate::ClientRole::Write;
    let key = generate_cluster_key().unwrap();
    let client = generate_client_key(&key, "orchard", "web", Write, Duration::from_secs(600));
    let client = Security::of_client(&client.unwrap()).unwrap();
    let node = security(&key, "orchard", 1);
    let [dialed, accepted] = connect(&client, &node).unwrap();
    assert_eq!((client.peer(&dialed), node.peer(&accepted)), (Some(1), None));
    assert_eq!(node.client(&accepted), Some(ClientIdentity { name: "web".into(), role: Write }));
    assert!(refusal(&node, &client).contains("that of client web"));
    assert!(refusal(&client, &client).contains("that of client web"));
}

#[test]
fn a_chain_is_verified_again_when_the_next_of_its_certificates_expires() {
    let key = generate_cluster_key().unwrap();
    let at = Duration::from_secs;
    let chain = [3000, 1000, 2000].map(|expiry| {
        let issued = IssuedKey::new(&key, "libraft://c/node/1", expiry).unwrap();
        issued.load(&crypto()).unwrap().1.cert.remove(0)
    });
    let next = |now| verifier::next_expiry(&chain, UnixTime::since_unix_epoch(at(now))).as_secs();
    assert_eq!([5, 1000, 1001, 4000].map(next), [1000, 1000, 2000, 4000]);
}

#[test]
fn a_client_of_ones_own_authority_has_the_role_in_its_name_and_issues_nothing() {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType};
    let params = |uri: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, uri);
        params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())];
        params
    };
    let mut own = params("spiffe://x.org");
    let key = KeyPair::generate().unwrap();
    own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authorities = own.self_signed(&key).unwrap().pem();
    let issuer = Issuer::new(own, key);
    let issue = |issuer: &Issuer<'_, KeyPair>, name: &str| {
        let params = params(&format!("spiffe://x.org/db/{name}"));
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, issuer).unwrap().pem();
        let private_key = key.serialize_pem();
        (certificate, private_key, Issuer::new(params, key))
    };
    let (certificate, private_key, _) = issue(&issuer, "7");
    let credentials =
        Credentials::Certificate { certificate, private_key, authorities: authorities.clone() };
    let node = Security::new(&credentials, "spiffe://x.org/db/{node_id}", "c", 7).unwrap();

    let (reader, private_key, as_issuer) = issue(&issuer, "client/read/web");
    let client = Security::of_client(&format!("{reader}{authorities}{private_key}")).unwrap();
    let [_, accepted] = connect(&client, &node).unwrap();
    assert_eq!(node.client(&accepted).map(|it| it.role), Some(crate::ClientRole::Read));

    let (forged, private_key, _) = issue(&as_issuer, "client/admin/web");
    let forger =
        Security::of_client(&format!("{forged}{reader}{authorities}{private_key}")).unwrap();
    assert!(refusal(&forger, &node).contains("certificate"));
}

#[test]
fn only_one_path_through_a_chain_is_tried_whatever_its_order() {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType};
    let params = |level: u32| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, level.to_string());
        params.subject_alt_names = vec![SanType::URI("libraft://c/node/7".try_into().unwrap())];
        if level > 0 {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        params
    };
    let keys = [(); 8].map(|()| KeyPair::generate().unwrap());
    let issue = |level: u32, key: &KeyPair| {
        let issuer = Issuer::new(params(level + 1), &keys[level as usize + 1]);
        params(level).signed_by(key, &issuer).unwrap()
    };
    let chain = [0, 3, 1, 2].map(|level| issue(level, &keys[level as usize]));
    let credentials = Credentials::Certificate {
        certificate: chain.each_ref().map(|it| it.pem()).concat(),
        private_key: keys[0].serialize_pem(),
        authorities: issue(4, &keys[4]).pem(),
    };
    let node = Security::new(&credentials, "", "c", 7).unwrap();
    assert_eq!(node.node_named_in(&node.own_chain()), Ok(7));

    // Millions of paths. webpki would name the budget that they have exhausted.
    let others = (0..66).map(|number| issue(1 + number % 6, &KeyPair::generate().unwrap()));
    let maze = Vec::from_iter([issue(0, &keys[0])].into_iter().chain(others));
    let why = node.node_named_in(&Vec::from_iter(maze.iter().map(|it| it.der().to_vec())));
    assert!(why.as_ref().unwrap_err().contains("another authority"), "{why:?}");
}
