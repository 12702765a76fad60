//! The state that a world replicates, a map of registers, and the encoding of its proposals.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use libraft::internals::ids::{Index, Term};
use libraft::store::Command;

use crate::effect::Effect;
use crate::observation::CallId;

/// A proposed swap. Padding may follow its fields, to make payloads larger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Payload {
    pub call: CallId,
    pub key: u8,
    pub value: u64,
}

impl Payload {
    pub const BYTES: usize = 17;
    /// A command that makes `apply` fail. No client uses its register.
    pub const POISON: Payload = Payload { call: CallId::MAX, key: u8::MAX, value: 1 };

    pub fn encode(&self, padding: usize) -> Bytes {
        let mut bytes = BytesMut::with_capacity(Payload::BYTES + padding);
        bytes.put_u64_le(self.call);
        bytes.put_u8(self.key);
        bytes.put_u64_le(self.value);
        bytes.put_bytes(self.key, padding);
        bytes.freeze()
    }

    pub fn is_poison(bytes: &[u8]) -> bool {
        bytes.len() == Payload::BYTES && Payload::decode(bytes) == Some(Payload::POISON)
    }

    /// What identifies a swap to its idempotency key. Most swaps count as one call, so that they
    /// repeat each other. Of the others, all bytes count.
    pub fn identity(bytes: &[u8]) -> Option<Vec<u8>> {
        let call = Payload::decode(bytes)?.call;
        Payload::is_alike(call).then(Vec::new)
    }

    /// Whether the swap of this call is one of those that count as one call.
    pub fn is_alike(call: CallId) -> bool {
        call % 5 != 0
    }

    /// `None` for bytes that are no swap.
    pub fn decode(all: &[u8]) -> Option<Payload> {
        let mut bytes = all;
        if bytes.len() < Payload::BYTES {
            return None;
        }
        let payload =
            Payload { call: bytes.get_u64_le(), key: bytes.get_u8(), value: bytes.get_u64_le() };
        // A command of the store may look like a swap by chance.
        let is_padded = bytes.iter().all(|byte| *byte == payload.key);
        (is_padded && Command::decode(all).is_err()).then_some(payload)
    }
}

/// Whether these bytes are the poison, or an effect that a skip of the poison may void.
pub fn is_unchecked(bytes: &[u8]) -> bool {
    Payload::is_poison(bytes) || Effect::decode(bytes).is_some_and(|effect| effect.is_provisional)
}

/// The state of a state machine. Registers that were never written are 0 and not in the map.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registers {
    pub values: BTreeMap<u8, u64>,
    /// Covers every entry that was applied since the beginning, in order.
    pub hash: u64,
    /// The last entry that was applied.
    pub applied: Index,
    /// The last entry that was not [unchecked](is_unchecked). Those affect no client's register, so
    /// the checks can follow a state machine whether or not it applied them.
    pub swapped: Index,
}

impl Registers {
    /// Applies an entry and returns the previous value of its register.
    pub fn apply(&mut self, index: Index, term: Term, payload: &[u8]) -> u64 {
        self.applied = index;
        if Payload::is_poison(payload) {
            return self.values.insert(Payload::POISON.key, Payload::POISON.value).unwrap_or(0);
        }
        let effect = Effect::decode(payload).unwrap_or_default();
        if effect.is_provisional {
            return 0;
        }
        self.values.extend(effect.swaps.iter().map(|(swap, _)| (swap.key, swap.value)));
        self.swapped = index;
        self.hash = [index, term].into_iter().fold(self.hash, mixed);
        for word in payload.chunks(8) {
            let mut bytes = [0; 8];
            bytes[..word.len()].copy_from_slice(word);
            self.hash = mixed(self.hash, u64::from_le_bytes(bytes));
        }
        self.hash = mixed(self.hash, payload.len() as u64);
        let replaced = Payload::decode(payload)
            .and_then(|Payload { key, value, .. }| self.values.insert(key, value));
        replaced.unwrap_or(0)
    }

    /// Whether [`Payload::POISON`] was applied.
    pub fn is_poisoned(&self) -> bool {
        self.values.contains_key(&Payload::POISON.key)
    }

    pub fn read(&self, key: u8) -> u64 {
        self.values.get(&key).copied().unwrap_or(0)
    }

    pub fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(24 + self.values.len() * 9);
        bytes.put_u64_le(self.hash);
        bytes.put_u64_le(self.applied);
        bytes.put_u64_le(self.swapped);
        for (key, value) in &self.values {
            bytes.put_u8(*key);
            bytes.put_u64_le(*value);
        }
        bytes.freeze()
    }

    /// `None` for bytes that `encode` does not produce.
    pub fn decode(mut bytes: &[u8]) -> Option<Registers> {
        if bytes.len() < 24 || bytes.len() % 9 != 24 % 9 {
            return None;
        }
        let mut registers = Registers {
            hash: bytes.get_u64_le(),
            applied: bytes.get_u64_le(),
            swapped: bytes.get_u64_le(),
            ..Registers::default()
        };
        while bytes.has_remaining() {
            registers.values.insert(bytes.get_u8(), bytes.get_u64_le());
        }
        Some(registers)
    }
}

/// Extends `hash` by a word, with the finalizer of SplitMix64, which maps different words to
/// different hashes.
fn mixed(hash: u64, word: u64) -> u64 {
    let mut mixed = (hash.rotate_left(5) ^ word).wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_is_read_back_whatever_its_padding() {
        let payload = Payload { call: 7, key: 3, value: u64::MAX };
        for padding in [0, 1, 1000] {
            let bytes = payload.encode(padding);
            assert_eq!(bytes.len(), Payload::BYTES + padding);
            assert_eq!(Payload::decode(&bytes), Some(payload));
        }
    }

    #[test]
    fn a_payload_that_was_cut_or_changed_is_refused() {
        let bytes = Payload { call: 7, key: 3, value: 1 }.encode(4);
        assert_eq!(Payload::decode(&bytes[..Payload::BYTES - 1]), None);
        let mut changed = bytes.to_vec();
        changed[20] ^= 1;
        assert_eq!(Payload::decode(&changed), None);
    }

    #[test]
    fn a_swap_returns_what_it_replaced() {
        let mut registers = Registers::default();
        assert_eq!(registers.apply(2, 1, &Payload { call: 0, key: 1, value: 10 }.encode(0)), 0);
        assert_eq!(registers.apply(3, 1, &Payload { call: 1, key: 1, value: 20 }.encode(9)), 10);
        assert_eq!((registers.read(1), registers.read(2), registers.applied), (20, 0, 3));
    }

    #[test]
    fn the_hash_covers_index_term_padding_and_order() {
        let first = Payload { call: 0, key: 1, value: 10 };
        let second = Payload { call: 1, key: 2, value: 20 };
        let hash = |entries: &[(u64, u64, Bytes)]| {
            let mut registers = Registers::default();
            for (index, term, payload) in entries.iter() {
                registers.apply(*index, *term, payload);
            }
            registers.hash
        };
        let hashes = [
            hash(&[(2, 1, first.encode(0)), (3, 1, second.encode(0))]),
            hash(&[(2, 1, second.encode(0)), (3, 1, first.encode(0))]),
            hash(&[(2, 1, first.encode(0)), (3, 2, second.encode(0))]),
            hash(&[(2, 1, first.encode(0)), (4, 1, second.encode(0))]),
            hash(&[(2, 1, first.encode(1)), (3, 1, second.encode(0))]),
            hash(&[(2, 1, first.encode(0))]),
            0,
        ];
        let different: std::collections::BTreeSet<u64> = hashes.into_iter().collect();
        assert_eq!(different.len(), hashes.len());
    }

    #[test]
    fn a_state_is_read_back_as_it_was_written() {
        let mut registers = Registers::default();
        for call in 0..5 {
            registers.apply(
                call + 2,
                1,
                &Payload { call, key: call as u8 % 3, value: call + 100 }.encode(0),
            );
            assert_eq!(Registers::decode(&registers.encode()), Some(registers.clone()));
        }
        let bytes = registers.encode();
        assert_eq!(Registers::decode(&bytes[..bytes.len() - 1]), None);
        assert_eq!(Registers::decode(&[]), None);
    }
}
