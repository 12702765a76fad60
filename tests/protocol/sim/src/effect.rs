//! What `evaluate` makes of a batch of swaps: an effect, and the messages of its refusals.

use bytes::{Buf, BufMut, Bytes};
use libraft::internals::ids::{Index, Term};

use crate::observation::CallId;
use crate::registers::{Payload, Registers};

const MARK: &[u8] = b"an effect";

/// The changes of one run of `evaluate`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    pub origin: Origin,
    /// Drawn for this run. Each of its results ends with it.
    pub token: u64,
    /// It answers the request that `wake_at` has asked for.
    pub is_woken: bool,
    /// A skip may still void it, so it has no swaps, and the checks ignore it like the poison.
    pub is_provisional: bool,
    /// Each swap with the value that it replaces.
    pub swaps: Vec<(Payload, u64)>,
}

/// The state from which an effect was computed, and the entry that it was computed for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    hash: u64,
    applied: Index,
    index: Index,
    term: Term,
    time_ms: u64,
}

impl Origin {
    pub fn new(registers: &Registers, index: Index, term: Term, time_ms: u64) -> Origin {
        let hash = registers.hash ^ u64::from(registers.is_poisoned());
        Origin { hash, applied: registers.applied, index, term, time_ms }
    }
}

impl Effect {
    pub fn encode(&self, padding: usize) -> Bytes {
        let Origin { hash, applied, index, term, time_ms } = self.origin;
        let mut bytes = MARK.to_vec();
        for number in [hash, applied, index, term, time_ms, self.token, self.swaps.len() as u64] {
            bytes.put_u64_le(number);
        }
        bytes.put_u8(self.is_woken.into());
        bytes.put_u8(self.is_provisional.into());
        for (swap, replaced) in &self.swaps {
            bytes.put_slice(&swap.encode(0));
            bytes.put_u64_le(*replaced);
        }
        bytes.put_bytes(self.token as u8, padding);
        bytes.into()
    }

    /// `None` for bytes that are no effect.
    pub fn decode(bytes: &[u8]) -> Option<Effect> {
        let mut bytes = bytes.strip_prefix(MARK)?;
        let [hash, applied, index, term, time_ms, token, count] =
            [(); 7].map(|()| bytes.get_u64_le());
        let is_woken = bytes.get_u8() == 1;
        let is_provisional = bytes.get_u8() == 1;
        let mut swaps = Vec::new();
        for _ in 0..count {
            let swap = Payload::decode(bytes.split_off(..Payload::BYTES)?)?;
            swaps.push((swap, bytes.get_u64_le()));
        }
        let origin = Origin { hash, applied, index, term, time_ms };
        Some(Effect { origin, token, is_woken, is_provisional, swaps })
    }
}

/// The message with which one run of `evaluate` refuses a call.
pub fn refusal_of(call: CallId, index: Index, token: u64) -> String {
    format!("{call} {index} {token}")
}

/// The call and the index in such a message.
pub fn refused_in(message: &str) -> Option<(CallId, Index)> {
    let mut numbers = message.split(' ').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}
