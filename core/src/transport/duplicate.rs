//! Detects two copies of one data directory that run at the same time.
//!
//! Both copies would vote and acknowledge entries as the same member, so the group could elect two
//! leaders in one term or lose committed entries.
//!
//! Each opening of a data directory has a random number, which is sent in the handshake. When a
//! newcomer has the identity of a connected peer but a different opening, the existing connection
//! may be left over from a process that has exited. So the connected peer is sent a probe with the
//! newcomer's number. Only a live process echoes that number; any other data may have been in
//! flight when the process exited. If the echo arrives, both copies are running, and the newcomer
//! must stop.
//!
//! Two copies cannot be detected until both have connected to the same peer.

use std::fmt::Display;

use crate::deliberate::{Bug, is_on};
use crate::types::error::Code;
use crate::wire::frame::{self, FrameKind};
use crate::wire::{PeerInfo, Refuse};

/// The peer's opening of its data directory, identified by the random number in its hello.
#[derive(Clone, Debug, Default)]
pub struct ConnectedOpening {
    number: u64,
    /// The opening number in the peer's last answer.
    answered: Option<u64>,
}

impl ConnectedOpening {
    pub fn of(peer_info: &PeerInfo) -> ConnectedOpening {
        let number = peer_info.openings.last().map_or(0, |opening| opening.number);
        ConnectedOpening { number, answered: None }
    }

    pub fn number(&self) -> u64 {
        self.number
    }

    /// Checks whether a newcomer with the same identity may replace this connected peer. `ask`
    /// sends a frame to the connected peer, whose address is `address`.
    ///
    /// **Errors**: `Busy` if the connected peer has not answered yet: the newcomer should try
    /// again; `DirectoryInUse` if both are running.
    pub fn check_displacement(
        &self,
        newcomer: &PeerInfo,
        address: &dyn Display,
        ask: impl FnOnce(Vec<u8>),
    ) -> Result<(), Refuse> {
        let number = ConnectedOpening::of(newcomer).number;
        let node_id = newcomer.identity.node_id;
        if number == self.number || is_on(Bug::LetACopyIn) {
            return Ok(());
        }
        if self.answered == Some(number) {
            let sentence = format!(
                "two copies of the data directory of node {node_id} run, one at {} and one that is connected from \
                 {address}: stop the one that is the copy, and delete it",
                newcomer.advertised_address
            );
            return Err(Refuse::new(Code::DirectoryInUse, sentence));
        }
        // Probe on every attempt: the peer drops its response when its socket is full.
        ask(frame::encode(FrameKind::Probe, &number.to_le_bytes()));
        let sentence = format!(
            "node {node_id} is already connected: checking whether that connection is still alive"
        );
        Err(Refuse::new(Code::Busy, sentence))
    }

    /// The connected peer has answered the probe for the opening `number`.
    pub fn on_answer(&mut self, number: u64) {
        self.answered = Some(number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::DirectoryOpening;
    use crate::types::ids::{FEATURE_LEVEL, Uuid};
    use crate::types::message::PeerIdentity;

    fn opening(number: u64) -> PeerInfo {
        PeerInfo {
            cluster: "c".to_string(),
            identity: PeerIdentity { node_id: 1, incarnation: Uuid([1; 16]) },
            openings: vec![DirectoryOpening { number, position: 0 }],
            position: 0,
            receipt: None,
            plans: Vec::new(),
            feature_level: FEATURE_LEVEL,
            advertised_address: "new:1".to_string(),
            frame_bytes_max: 0,
        }
    }

    fn refusal(connected: &ConnectedOpening, newcomer: u64) -> Option<Code> {
        let answer = connected.check_displacement(&opening(newcomer), &"old:1", |_| {});
        answer.err().map(|refuse| refuse.code)
    }

    #[test]
    fn only_an_answer_for_the_newcomer_itself_shows_that_both_live() {
        let mut connected = ConnectedOpening::of(&opening(5));
        assert_eq!(refusal(&connected, 5), None, "it dials a second time");
        assert_eq!(refusal(&connected, 6), Some(Code::Busy));
        connected.on_answer(7);
        assert_eq!(refusal(&connected, 6), Some(Code::Busy));
        connected.on_answer(6);
        assert_eq!(refusal(&connected, 6), Some(Code::DirectoryInUse));
        assert_eq!(refusal(&connected, 8), Some(Code::Busy), "the next one is asked for anew");
    }
}
