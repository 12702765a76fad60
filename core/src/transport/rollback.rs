//! Detects a peer whose data directory was rolled back, either to an older copy or by a disk that
//! lost synced data.
//!
//! Such a peer has forgotten votes and entries on which the group relies.
//!
//! In every handshake a node lists the openings of its data directory, each with a random number
//! and the journal position at which it began. Every frame carries the position up to which its
//! journal is durable. Its peers persist the latest of both in their own journals. A peer is
//! refused if its list lacks the recorded opening, or if a later opening began before the recorded
//! position: it cannot be the same directory.
//!
//! A virtual machine that is reverted with its memory stays in the same opening. So a handshake
//! also states the present position, which must not be below what was known *before the peer was
//! asked*. What is known when the statement arrives proves nothing: later frames may have overtaken
//! it on another connection. A welcome answers our hello. A hello answers nothing, so a node whose
//! hello is behind is asked for a new one.
//!
//! The refusal carries the peer's latest receipt, which proves the loss to the peer itself.
//!
//! The refused node marks its directory and stops: see `refusal.rs`. A loss cannot be detected
//! unless a reachable peer has seen the lost progress.

use std::collections::BTreeMap;

use crate::directory::{DirectoryOpening, OPENINGS_MAX, Receipt, Secret};
use crate::log::Lsn;
use crate::types::error::{Code, Error};
use crate::types::ids::{NodeId, Uuid};
use crate::types::message::PeerIdentity;
use crate::wire::{PeerInfo, Refuse};

/// Limit on tracked peers. No real cluster has more; it guards against forged identities.
const PEERS_MAX: usize = 4096;
/// Node id, incarnation, opening number, position, whether there is a receipt, and the receipt.
const ROW_BYTES: usize = 8 + 16 + 8 + 8 + 1 + 32;

#[derive(Default)]
pub struct RollbackDetector {
    known: BTreeMap<(NodeId, Uuid), SeenProgress>,
    changed: bool,
}

/// The latest known durable progress of a peer's directory.
struct SeenProgress {
    reached: DirectoryOpening,
    /// From the last welcome that had one.
    receipt: Option<Receipt>,
}

/// What was known at one moment of the progress of each incarnation of a node.
pub struct KnownPositions(Vec<(Uuid, DirectoryOpening)>);

impl KnownPositions {
    pub fn are_ahead_of(&self, peer: &PeerInfo) -> bool {
        self.0
            .iter()
            .any(|(of, reached)| *of == peer.identity.incarnation && is_behind(peer, *reached))
    }
}

/// Whether `receipt` was issued by this directory and attests progress that it now lacks.
pub fn proves_rollback(receipt: &Receipt, secret: &Secret, own: &PeerInfo) -> bool {
    let lacks = |reached| !continues(&own.openings, reached) || is_behind(own, reached);
    secret.verify(receipt).is_some_and(lacks)
}

/// Whether a node is in the same opening as at `reached`, but at an earlier position.
fn is_behind(node: &PeerInfo, reached: DirectoryOpening) -> bool {
    node.openings.last().is_some_and(|opening| opening.number == reached.number)
        && node.position < reached.position
}

/// Whether a directory with these openings still has everything that it had at `reached`.
fn continues(openings: &[DirectoryOpening], reached: DirectoryOpening) -> bool {
    let later = match openings.iter().position(|opening| opening.number == reached.number) {
        Some(at) => &openings[at + 1..],
        // The opening may be older than the oldest in the list, which is limited in length.
        None if openings.len() == OPENINGS_MAX => openings,
        None => return false,
    };
    // A log on a separate disk may have been rolled back after any of these openings.
    later.iter().all(|opening| opening.position >= reached.position)
}

impl RollbackDetector {
    /// Restores the persisted state after a restart. An incomplete row is ignored.
    pub fn restore_peer_records(&mut self, memory: &[u8]) {
        for row in memory.as_chunks::<ROW_BYTES>().0 {
            let number = |at: usize| {
                let mut bytes = [0; 8];
                bytes.copy_from_slice(&row[at..at + 8]);
                u64::from_le_bytes(bytes)
            };
            let incarnation = Uuid::from_slice(&row[8..24]).unwrap_or_default();
            let reached = DirectoryOpening { number: number(24), position: number(32) };
            let receipt = if row[40] == 1 { Receipt::from_slice(&row[41..]) } else { None };
            self.known.insert((number(0), incarnation), SeenProgress { reached, receipt });
        }
    }

    /// Filters `memory` to the nodes for which `is_member` is true.
    pub fn filter_records(memory: &[u8], is_member: impl Fn(NodeId) -> bool) -> Vec<u8> {
        let mut kept = RollbackDetector { changed: true, ..RollbackDetector::default() };
        kept.restore_peer_records(memory);
        kept.known.retain(|(node_id, _), _| is_member(*node_id));
        kept.take_peer_records().unwrap_or_default()
    }

    /// The state to persist, if it has changed since the last call.
    pub fn take_peer_records(&mut self) -> Option<Vec<u8>> {
        if !std::mem::take(&mut self.changed) {
            return None;
        }
        let mut memory = Vec::with_capacity(self.known.len() * ROW_BYTES);
        for ((node_id, incarnation), SeenProgress { reached, receipt }) in &self.known {
            memory.extend_from_slice(&node_id.to_le_bytes());
            memory.extend_from_slice(&incarnation.0);
            memory.extend_from_slice(&reached.number.to_le_bytes());
            memory.extend_from_slice(&reached.position.to_le_bytes());
            memory.push(receipt.is_some().into());
            match receipt {
                Some(receipt) => memory.extend_from_slice(receipt.as_bytes()),
                None => memory.extend_from_slice(&[0; 32]),
            }
        }
        Some(memory)
    }

    pub fn positions_of(&self, node_id: NodeId) -> KnownPositions {
        let known =
            self.known.range((node_id, Uuid::NIL)..).take_while(|(key, _)| key.0 == node_id);
        KnownPositions(known.map(|((_, incarnation), seen)| (*incarnation, seen.reached)).collect())
    }

    /// Refuses a peer whose list of openings does not continue the remembered one, or whose
    /// position is below what was known when it was asked for it.
    pub fn check(
        &self,
        peer: &PeerInfo,
        when_asked: Option<&KnownPositions>,
    ) -> Result<(), Refuse> {
        let PeerIdentity { node_id, incarnation } = peer.identity;
        let is_reverted = when_asked.is_some_and(|known| known.are_ahead_of(peer));
        match self.known.get(&(node_id, incarnation)) {
            Some(seen) if is_reverted || !continues(&peer.openings, seen.reached) => {
                Err(Refuse { receipt: seen.receipt, ..rollback_refusal(node_id) })
            }
            _ => Ok(()),
        }
    }

    /// Whether a peer has the opening that is recorded for it. Without TLS, that excludes only
    /// an impostor that cannot connect to the peer, as in [`RollbackDetector::heard`].
    pub fn knows(&self, peer: &PeerInfo) -> bool {
        let seen = self.known.get(&(peer.identity.node_id, peer.identity.incarnation));
        seen.is_some_and(|seen| peer.openings.iter().any(|it| it.number == seen.reached.number))
    }

    /// Remembers the newest opening of a peer whose identity is trusted.
    pub fn record_opening(&mut self, peer: &PeerInfo) {
        let Some(newest) = peer.openings.last() else { return };
        let key = (peer.identity.node_id, peer.identity.incarnation);
        if self.known.len() >= PEERS_MAX && !self.known.contains_key(&key) {
            return;
        }
        let seen =
            self.known.entry(key).or_insert(SeenProgress { reached: *newest, receipt: None });
        if seen.reached.number != newest.number {
            seen.reached = *newest;
        }
        // A node sends no receipt until it has started its groups. The previous one remains valid.
        seen.receipt = peer.receipt.or(seen.receipt);
        self.changed = true;
    }

    /// Records that a peer's journal is durable up to `position`. `number` identifies the peer's
    /// opening; an impostor does not know it, so it cannot change the position.
    pub fn heard(&mut self, peer: PeerIdentity, number: u64, position: Lsn) {
        let known =
            self.known.get_mut(&(peer.node_id, peer.incarnation)).map(|seen| &mut seen.reached);
        let is_news =
            |known: &&mut DirectoryOpening| known.number == number && known.position < position;
        if let Some(known) = known.filter(is_news) {
            known.position = position;
            self.changed = true;
        }
    }
}

fn rollback_refusal(node_id: NodeId) -> Refuse {
    let sentence = format!(
        "the data directory of node {node_id} lacks what it had: it was replaced by an older copy, or its disk lost what \
         was written. If it was recovered since, it may have writes of its own: keep a copy. {}",
        Error::REPLACE_NODE
    );
    Refuse::new(Code::WrongIdentity, sentence)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ids::FEATURE_LEVEL;

    fn peer_info(openings: &[(u64, Lsn)]) -> PeerInfo {
        let opening = |(number, position): &(u64, Lsn)| DirectoryOpening {
            number: *number,
            position: *position,
        };
        PeerInfo {
            cluster: "c".to_string(),
            identity: PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) },
            openings: openings.iter().map(opening).collect(),
            position: Lsn::MAX,
            receipt: None,
            plans: Vec::new(),
            feature_level: FEATURE_LEVEL,
            advertised_address: String::new(),
            frame_bytes_max: 0,
        }
    }

    /// A restarted detector that has recorded opening 20 of node 1, durable up to position 500.
    fn informed() -> RollbackDetector {
        let mut detector = RollbackDetector::default();
        let record_opening = peer_info(&[(10, 0), (20, 100)]);
        detector.record_opening(&record_opening);
        detector.heard(record_opening.identity, 20, 500);
        detector.heard(record_opening.identity, 10, 900);
        let mut restarted = RollbackDetector::default();
        restarted
            .restore_peer_records(&detector.take_peer_records().expect("there is something new"));
        assert!(detector.take_peer_records().is_none());
        restarted
    }

    #[test]
    fn a_directory_that_has_advanced_is_accepted() {
        let detector = informed();
        detector.check(&peer_info(&[(10, 0), (20, 100)]), None).unwrap();
        detector.check(&peer_info(&[(10, 0), (20, 100), (30, 500)]), None).unwrap();
        let many: Vec<(u64, Lsn)> =
            (100..100 + OPENINGS_MAX as u64).map(|at| (at, 500 + at)).collect();
        detector.check(&peer_info(&many), None).unwrap();
    }

    #[test]
    fn an_older_copy_is_refused_whenever_it_was_made() {
        let detector = informed();
        for openings in [
            // Copied before opening 20, and opened as often as the original since.
            &[(10, 0), (21, 100)][..],
            // Copied during opening 20, before the journal had reached position 500.
            &[(10, 0), (20, 100), (31, 499)],
            &[],
        ] {
            let refuse = detector.check(&peer_info(openings), None).unwrap_err();
            assert!(refuse.sentence.contains("older copy"), "{}", refuse.sentence);
            assert!(refuse.sentence.contains("else delete nothing"), "{}", refuse.sentence);
        }
        // A new incarnation of the same node is not compared with the old one.
        let identity = PeerIdentity { node_id: 1, incarnation: Uuid([2; 16]) };
        detector.check(&PeerInfo { identity, ..peer_info(&[(5, 0)]) }, None).unwrap();
    }

    #[test]
    fn a_receipt_proves_a_rollback_only_to_the_directory_that_lacks_what_it_states() {
        let secret = Secret::new([1; 32]);
        let receipt = Some(secret.issue(DirectoryOpening { number: 20, position: 300 }));
        let mut detector = RollbackDetector::default();
        detector.record_opening(&PeerInfo { receipt, ..peer_info(&[(10, 0), (20, 100)]) });
        // A run that ends before its groups have started, so it sends no receipt.
        detector.record_opening(&peer_info(&[(10, 0), (20, 100), (30, 300)]));
        let mut restarted = RollbackDetector::default();
        restarted.restore_peer_records(&RollbackDetector::filter_records(
            &detector.take_peer_records().unwrap(),
            |id| id == 1,
        ));
        let presented = restarted.check(&peer_info(&[]), None).unwrap_err().receipt.unwrap();
        let proves = |secret: &Secret, openings: &[(u64, Lsn)]| {
            proves_rollback(&presented, secret, &peer_info(openings))
        };
        assert!(proves(&secret, &[(10, 0), (21, 400)]), "copied while it was stopped");
        assert!(proves(&secret, &[(10, 0), (20, 100), (31, 299)]), "copied while it ran");
        assert!(!proves(&secret, &[(10, 0), (20, 100)]));
        assert!(!proves(&secret, &[(10, 0), (20, 100), (30, 300)]));
        assert!(!proves(&Secret::new([2; 32]), &[(10, 0), (21, 400)]));
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let mut detector = RollbackDetector::default();
        for node_id in 1..PEERS_MAX as u64 + 100 {
            let identity = PeerIdentity { node_id, incarnation: Uuid([1; 16]) };
            detector.record_opening(&PeerInfo { identity, ..peer_info(&[(1, 0)]) });
        }
        assert_eq!(detector.known.len(), PEERS_MAX);
    }

    #[test]
    fn a_log_that_was_put_back_after_a_further_start_is_noticed() {
        let mut detector = RollbackDetector::default();
        let record_opening = peer_info(&[(5, 0)]);
        detector.record_opening(&record_opening);
        detector.heard(record_opening.identity, 5, 100);
        assert!(detector.check(&peer_info(&[(5, 0), (6, 100), (7, 120)]), None).is_ok());
        assert!(detector.check(&peer_info(&[(5, 0), (6, 100), (7, 50)]), None).is_err());
    }
}
