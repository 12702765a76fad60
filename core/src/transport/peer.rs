//! Per-peer state and the schedule for dialing.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::Transport;
use super::connection::{ConnectionPhase, DialId};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::PeerInfo;
use crate::wire::handshake::wrong_incarnation;

/// A node to which a connection is kept, either because it is listed or because it is connected to
/// us.
pub struct Peer {
    /// The listed addresses, best first; empty if the node is not listed.
    pub addresses: Vec<String>,
    /// The address to dial next, if it is still known by then. Otherwise the first is dialed.
    preferred: Option<String>,
    /// The listed incarnations; empty if the node is not listed. A nil one matches any incarnation.
    pub incarnations: Vec<Uuid>,
    /// The one of `incarnations` that is a member of no group: see [`Transport::set_emptied`].
    pub emptied: Option<Uuid>,
    /// What the node advertised in its handshake; kept while it is connected to us.
    pub advertised: Option<Advertised>,
    /// The node does not list us, and is connected only because we are: see `dial_back.rs`.
    pub dials_back: bool,
    /// The node's last seen incarnation and the address at which it was dialed. With TLS, the node
    /// was authenticated.
    pub record_opening: Option<Advertised>,
    /// Its last welcome, until it is passed to the rollback detector. A node may be dialed before
    /// it is listed.
    pub welcome: Option<PeerInfo>,
    /// The dial that is in progress.
    pub dial: Option<DialId>,
    /// The address of the last dial.
    pub dialed_address: String,
    /// The socket address of the last dial that succeeded.
    pub reached_at: Option<SocketAddr>,
    /// The last dial found no loopback address, so the node is presumably on another host.
    pub is_remote: bool,
    /// The slot of the connection that we dialed, including one whose handshake is not done.
    pub connection: Option<usize>,
    /// How many dials failed since the last successful one.
    pub failures: u32,
    /// Why the last dial failed; `None` after a successful one.
    pub dial_error: Option<String>,
    pub loss: ConnectionLoss,
    /// How long to wait before the next dial, counted from the next check of the timers.
    pub wait_ms: u64,
    /// When to dial next; `None` until the timers are checked.
    pub dial_ms: Option<u64>,
}

/// What is known about the end of the last connection that this node dialed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionLoss {
    /// It has not ended, or nothing is left to report.
    None,
    Unexplained,
    /// The last dial was refused at the socket address of that connection.
    Refused,
}

/// What a node that dialed us advertised in its handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised {
    pub incarnation: Uuid,
    pub address: String,
}

/// How a node was listed before a change.
struct PreviousListing {
    addresses: Vec<String>,
    incarnations: Vec<Uuid>,
    /// An unlisted peer with its node id was connected.
    has_unlisted: bool,
}

impl Peer {
    pub fn new() -> Peer {
        Peer {
            addresses: Vec::new(),
            preferred: None,
            incarnations: Vec::new(),
            emptied: None,
            advertised: None,
            dials_back: false,
            record_opening: None,
            welcome: None,
            dial: None,
            dialed_address: String::new(),
            reached_at: None,
            is_remote: false,
            connection: None,
            failures: 0,
            dial_error: None,
            loss: ConnectionLoss::None,
            wait_ms: 0,
            dial_ms: None,
        }
    }

    pub fn is_listed(&self) -> bool {
        !self.incarnations.is_empty()
    }

    /// Whether this incarnation of the node is listed.
    pub fn lists(&self, incarnation: Uuid) -> bool {
        self.incarnations.iter().any(|known| known.is_nil() || *known == incarnation)
    }

    /// The process that is connected to us, unless neither of us lists the other.
    pub fn connected(&self) -> Option<&Advertised> {
        self.advertised.as_ref().filter(|it| !self.dials_back || self.lists(it.incarnation))
    }

    /// Returns the node's data if it is an *unlisted peer*: connected to us with an incarnation
    /// that is not listed.
    pub fn unlisted(&self) -> Option<&Advertised> {
        self.connected().filter(|connected| !self.lists(connected.incarnation))
    }

    /// A human-readable reason why no listed incarnation of the node is reachable.
    pub fn why_unreachable(&self, node_id: NodeId) -> Option<String> {
        let emptied = self.unlisted().zip(self.incarnations.first()).map(|(unlisted, listed)| {
            let actual = PeerIdentity { node_id, incarnation: unlisted.incarnation };
            wrong_incarnation(actual, *listed).sentence
        });
        self.dial_error.clone().or(emptied)
    }

    /// The member that is connected to us, if `newcomer` must not displace it because `newcomer` is
    /// no member or older. Otherwise two processes with the same node id would keep replacing each
    /// other's connection.
    pub fn outranking(&self, newcomer: Uuid) -> Option<Uuid> {
        let connected = self.advertised.as_ref()?.incarnation;
        let is_later = self.incarnations.contains(&connected) && newcomer.precedes(connected);
        let is_member = |incarnation| self.lists(incarnation) && self.emptied != Some(incarnation);
        (is_member(connected) && (!is_member(newcomer) || is_later)).then_some(connected)
    }

    /// Whether envelopes for this node may be sent to this incarnation of it.
    pub fn may_be(&self, incarnation: Uuid) -> bool {
        match self.connected().map(|connected| connected.incarnation) {
            Some(connected) if connected == incarnation => true,
            // If several incarnations are listed, the one connected to us is the live one.
            Some(connected) if self.incarnations.len() > 1 && self.lists(connected) => false,
            _ => self.lists(incarnation),
        }
    }

    /// The addresses that are dialed in turn: the listed ones, and then the one that the node has
    /// advertised. So an unlisted peer cannot hide a member that has the same node id.
    fn known_addresses(&self) -> impl Iterator<Item = &String> {
        let advertised = self.connected().map(|connected| &connected.address);
        self.addresses.iter().chain(advertised.filter(|it| !self.addresses.contains(it)))
    }

    /// `None` if the node is not to be dialed.
    pub fn next_address(&self) -> Option<&String> {
        let preferred = self.known_addresses().find(|it| self.preferred.as_ref() == Some(it));
        preferred.or(self.known_addresses().next())
    }

    /// The only incarnation that a dial may reach, or nil if there are several.
    pub fn expected_incarnation(&self) -> Uuid {
        match (self.unlisted(), &self.incarnations[..]) {
            (Some(unlisted), []) => unlisted.incarnation,
            (None, [only]) => *only,
            _ => Uuid::NIL,
        }
    }

    fn listing(&self) -> PreviousListing {
        PreviousListing {
            addresses: self.addresses.clone(),
            incarnations: self.incarnations.clone(),
            has_unlisted: self.unlisted().is_some(),
        }
    }

    /// Whether a change has invalidated the address of the last dial.
    ///
    /// That the node's own connection begins or ends is no reason by itself. If it were, each of
    /// two nodes would answer the other's reconnection with one of its own, forever.
    fn has_moved(&self, before: &PreviousListing, authenticates: bool) -> bool {
        let Some(best) = self.addresses.first() else { return false };
        if before.has_unlisted && before.incarnations != self.incarnations {
            // The new member is at the first address, unless TLS proves that it is that peer.
            let is_that_peer = authenticates && self.unlisted().is_none();
            !is_that_peer && *best != self.dialed_address
        } else if !before.addresses.contains(best) {
            *best != self.dialed_address
        } else {
            let has_news = before.addresses != self.addresses || self.connected().is_some();
            has_news && !self.known_addresses().any(|address| *address == self.dialed_address)
        }
    }

    /// Whether the last dial went to a listed address, and not to one that a node advertised
    /// itself.
    pub fn was_dialed_at_listed_address(&self) -> bool {
        self.addresses.contains(&self.dialed_address)
    }

    /// Records a failed dial. The next one goes to the next address.
    pub fn dial_failed(&mut self, why: String) {
        self.dial = None;
        self.dial_error = Some(why);
        self.failures = self.failures.saturating_add(1);
        let next =
            self.known_addresses().skip_while(|it| **it != self.dialed_address).nth(1).cloned();
        self.preferred = next;
    }

    pub fn dial_at_once(&mut self) {
        self.failures = 0;
        self.dial_after(0);
    }

    pub fn dial_after(&mut self, wait_ms: u64) {
        self.wait_ms = wait_ms;
        self.dial_ms = None;
    }
}

impl Transport {
    /// Sets the nodes to keep connections to, with their addresses: the union over all groups.
    ///
    /// A node id may appear with several incarnations while a wiped node is being replaced, and
    /// with a nil one, which matches any. It may also appear with several addresses, which are
    /// tried in the given order. If its first address is new, or the one that was dialed is no
    /// longer known, its connection is replaced. Connections to nodes that are no longer listed are
    /// closed, unless those nodes list us. An entry for this node itself is skipped.
    pub fn set_peers(&mut self, peers: &[(PeerIdentity, String)]) {
        let mut listed: BTreeMap<NodeId, (Vec<Uuid>, Vec<String>)> = BTreeMap::new();
        for (identity, address) in peers {
            if identity.node_id != self.options.identity.node_id {
                let (incarnations, addresses) = listed.entry(identity.node_id).or_default();
                if !incarnations.contains(&identity.incarnation) {
                    incarnations.push(identity.incarnation);
                }
                if !addresses.contains(address) {
                    addresses.push(address.clone());
                }
            }
        }
        for node_id in self.peers.keys().copied().collect::<Vec<_>>() {
            if !listed.contains_key(&node_id) {
                self.change_peer(node_id, |peer| {
                    peer.incarnations.clear();
                    peer.addresses.clear();
                });
            }
        }
        for (node_id, (incarnations, addresses)) in listed {
            self.change_peer(node_id, |peer| {
                peer.incarnations = incarnations;
                peer.addresses = addresses;
            });
            self.track_opening(node_id);
            self.send_missing_receipt(node_id);
        }
    }

    /// Names the entries of [`Transport::set_peers`] that are members of no group. They are listed
    /// only to be told of one, and must not keep a member with the same node id from connecting.
    pub fn set_emptied(&mut self, emptied: &[PeerIdentity]) {
        for (node_id, peer) in &mut self.peers {
            peer.emptied =
                emptied.iter().find(|it| it.node_id == *node_id).map(|it| it.incarnation);
        }
    }

    /// Passes the opening from a peer's welcome to the rollback detector, once it can be trusted.
    ///
    /// Without TLS, any node can claim an identity and advertise its own address, and a forged
    /// opening would make us refuse the real peer. So at an advertised address it must know the
    /// opening that we have recorded. If a member's directory was copied to a new host, the
    /// original counts as rolled back from now on.
    pub(super) fn track_opening(&mut self, node_id: NodeId) {
        let authenticates = self.authenticates();
        let Some(peer) = self.peers.get_mut(&node_id) else { return };
        let is_member = |info: &PeerInfo| {
            peer.lists(info.identity.incarnation) && (authenticates || self.rollback.knows(info))
        };
        let is_believed =
            peer.was_dialed_at_listed_address() || peer.welcome.as_ref().is_some_and(is_member);
        if let Some(info) = peer.welcome.take_if(|_| is_believed && peer.connection.is_some()) {
            self.rollback.record_opening(&info);
        }
    }

    /// Whether this incarnation of a node was passed to [`Transport::set_peers`]. Nil matches any.
    pub fn lists(&self, PeerIdentity { node_id, incarnation }: PeerIdentity) -> bool {
        let lists =
            |peer: &Peer| peer.lists(incarnation) || incarnation.is_nil() && peer.is_listed();
        self.peers.get(&node_id).is_some_and(lists)
    }

    /// The listed nodes to which envelopes can be sent.
    pub fn connected_nodes(&self) -> impl Iterator<Item = PeerIdentity> + '_ {
        self.peers.iter().filter(|(_, peer)| peer.is_listed()).filter_map(|(node_id, peer)| {
            let connection = self.slots[peer.connection?].as_ref()?;
            match connection.phase {
                ConnectionPhase::Sending { peer } | ConnectionPhase::Ending { peer } => Some(peer),
                // It is being renewed.
                _ => {
                    let record_opening =
                        connection.held.as_ref().and(peer.record_opening.as_ref())?;
                    Some(PeerIdentity {
                        node_id: *node_id,
                        incarnation: record_opening.incarnation,
                    })
                }
            }
        })
    }

    /// The nodes that are connected to us without being listed, and the addresses they advertise.
    pub fn unlisted_nodes(&self) -> impl Iterator<Item = (NodeId, &str)> {
        let peers = self.peers.iter();
        peers.filter_map(|(node_id, peer)| Some((*node_id, peer.unlisted()?.address.as_str())))
    }

    /// A node's last seen incarnation and address.
    pub fn last_seen(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        let record_opening = self.peers.get(&node_id)?.record_opening.as_ref()?;
        Some((record_opening.incarnation, &record_opening.address))
    }

    /// Like `last_seen`, but only for an authenticated node. Always `None` without TLS.
    pub fn proven(&self, node_id: NodeId) -> Option<(Uuid, &str)> {
        if !self.authenticates() {
            return None;
        }
        self.last_seen(node_id)
    }

    /// Updates a peer, and closes the connection to it if its address or incarnation no longer
    /// matches. The peer is removed if it is then neither listed nor connected to us.
    pub(super) fn change_peer(&mut self, node_id: NodeId, change: impl FnOnce(&mut Peer)) {
        self.next_timers_ms = 0;
        let authenticates = self.authenticates();
        let peer = self.peers.entry(node_id).or_insert_with(Peer::new);
        let before = peer.listing();
        let expected = peer.expected_incarnation();
        change(peer);
        let moved = peer.has_moved(&before, authenticates);
        if moved {
            peer.preferred = None;
            // Otherwise the member would count as emptied until it has been dialed.
            peer.record_opening = peer
                .record_opening
                .take()
                .filter(|record_opening| peer.lists(record_opening.incarnation));
        }
        let end = peer.connection.filter(|slot| {
            match self.slots[*slot].as_ref().map(|connection| connection.phase) {
                Some(
                    ConnectionPhase::Sending { peer: actual }
                    | ConnectionPhase::Ending { peer: actual },
                ) => moved || !peer.may_be(actual.incarnation),
                _ => moved || peer.expected_incarnation() != expected,
            }
        });
        let is_unwanted = peer.next_address().is_none();
        if moved || end.is_some() || is_unwanted {
            // Detach the connection from the peer first, so that closing it does not count as a
            // failed dial.
            peer.connection = None;
            peer.welcome = None;
            if let Some(dial) = peer.dial.take() {
                self.dials.remove(&dial);
            }
            peer.dial_at_once();
        }
        if is_unwanted && peer.advertised.is_none() {
            self.peers.remove(&node_id);
        }
        if let Some(slot) = end {
            self.mark_broken(slot);
        }
    }
}

/// Exponential backoff with jitter. A given seed always yields the same waits.
pub struct DialBackoff {
    pub min_ms: u64,
    pub max_ms: u64,
    pub random: u64,
}

impl DialBackoff {
    /// The delay in milliseconds after this many failures. It doubles from `min_ms` up to `max_ms`,
    /// minus a random jitter of up to half. Without jitter, nodes that were disconnected together
    /// would keep redialing in lockstep.
    pub fn wait_ms(&mut self, failures: u32) -> u64 {
        let doubled = self.min_ms.saturating_mul(1 << failures.min(20));
        let full = doubled.min(self.max_ms).max(1);
        full / 2 + self.next_random() % (full / 2 + 1)
    }

    /// The next number of a splitmix64 generator.
    fn next_random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.random;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_doubles_up_to_the_most_and_is_jittered() {
        let mut backoff = DialBackoff { min_ms: 100, max_ms: 2000, random: 7 };
        for (failures, full) in [(0, 100), (1, 200), (4, 1600), (5, 2000), (1000, 2000)] {
            let waits: Vec<u64> = (0..50).map(|_| backoff.wait_ms(failures)).collect();
            assert!(waits.iter().all(|wait| (full / 2..=full).contains(wait)), "{waits:?}");
            assert!(waits.windows(2).any(|pair| pair[0] != pair[1]), "no jitter: {waits:?}");
        }
    }

    #[test]
    fn the_listed_addresses_and_the_advertised_one_are_tried_in_turn() {
        let mut peer = Peer::new();
        peer.incarnations = vec![Uuid([1; 16])];
        peer.addresses = vec!["name:1".to_string(), "127.0.0.1:2".to_string()];
        let fail = |peer: &mut Peer| {
            peer.dialed_address = peer.next_address().unwrap().clone();
            peer.dial_failed("it is down".to_string());
            peer.dialed_address.clone()
        };
        assert_eq!([(); 2].map(|()| fail(&mut peer)), ["name:1", "127.0.0.1:2"]);
        peer.advertised =
            Some(Advertised { incarnation: Uuid([1; 16]), address: "127.0.0.1:3".to_string() });
        let dialed = [(); 4].map(|()| fail(&mut peer));
        assert_eq!(dialed, ["name:1", "127.0.0.1:2", "127.0.0.1:3", "name:1"]);
    }
}
