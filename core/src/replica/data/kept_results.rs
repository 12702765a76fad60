//! The results and refusals of the calls whose idempotency keys a group holds.
//!
//! They are a cache beside the [`KeyTable`](super::key_table::KeyTable), and may differ between
//! members. If not all of them fit, the small ones stay.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};

use super::key_table::KeyPlace;
use crate::types::ids::{Index, Term};
use crate::types::refusal::{EntryResult, Refusal};

/// The most memory for the results of one group.
const BYTES_MAX: u64 = 32 << 20;
/// About what a result takes besides its bytes.
const OVERHEAD_BYTES: u64 = 128;
/// A sweep frees this fraction of the room, so that its cost is spread over many results.
const SWEEP_PARTS: u64 = 8;

#[derive(Clone, Debug)]
pub struct KeptResults {
    results: BTreeMap<KeyPlace, (Term, EntryResult)>,
    bytes: u64,
    bytes_max: u64,
}

impl Default for KeptResults {
    fn default() -> KeptResults {
        KeptResults { results: BTreeMap::new(), bytes: 0, bytes_max: BYTES_MAX }
    }
}

impl KeptResults {
    pub fn get(&self, place: KeyPlace) -> Option<&(Term, EntryResult)> {
        self.results.get(&place)
    }

    pub fn memory_bytes(&self) -> u64 {
        self.bytes
    }

    /// The group's share of the node's memory. It holds from the next result on.
    pub fn set_share(&mut self, share_bytes: u64) {
        self.bytes_max = share_bytes.min(BYTES_MAX);
    }

    /// Keeps a copy of a result, which may be a small part of a large buffer. The newest result is
    /// the likeliest to be asked for, so it stays unless it alone exceeds the room.
    pub fn keep(&mut self, place: KeyPlace, term: Term, result: Result<&[u8], &str>) {
        if result.unwrap_or_else(str::as_bytes).len() as u64 + OVERHEAD_BYTES > self.bytes_max {
            return;
        }
        let result = result.map(Bytes::copy_from_slice).map_err(Refusal::new);
        self.bytes += memory_bytes(&result);
        if let Some((_, earlier)) = self.results.insert(place, (term, result)) {
            self.bytes -= memory_bytes(&earlier);
        }
        if self.bytes > self.bytes_max {
            self.sweep(place);
        }
    }

    /// Drops the largest results but `spared`, and of equal ones the oldest.
    fn sweep(&mut self, spared: KeyPlace) {
        let sizes = self.results.iter().map(|(place, it)| (Reverse(memory_bytes(&it.1)), *place));
        let mut order = Vec::from_iter(sizes.filter(|(_, place)| *place != spared));
        order.sort_unstable();
        for (_, place) in order {
            if self.bytes <= self.bytes_max - self.bytes_max / SWEEP_PARTS {
                break;
            }
            self.remove(place);
        }
    }

    pub fn remove(&mut self, place: KeyPlace) {
        if let Some((_, result)) = self.results.remove(&place) {
            self.bytes -= memory_bytes(&result);
        }
    }

    /// Drops the results of the entries up to `index`.
    pub fn remove_through(&mut self, index: Index) {
        let later = self.results.split_off(&KeyPlace::of_command(index + 1));
        let expired = std::mem::replace(&mut self.results, later);
        self.bytes -= expired.values().map(|(_, result)| memory_bytes(result)).sum::<u64>();
    }

    pub fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.reserve(self.bytes as usize);
        for (place, (term, result)) in &self.results {
            let content = borrowed(result).unwrap_or_else(str::as_bytes);
            place.encode(bytes);
            bytes.put_u64_le(*term);
            bytes.put_u8(result.is_err().into());
            bytes.put_u32_le(content.len() as u32);
            bytes.put_slice(content);
        }
    }

    /// Reads results to the end of `bytes`, and keeps those that are `wanted`.
    pub fn decode(mut bytes: &[u8], wanted: impl Fn(KeyPlace) -> bool) -> Option<KeptResults> {
        let mut kept = KeptResults::default();
        while !bytes.is_empty() {
            let place = KeyPlace::decode(&mut bytes)?;
            let term = bytes.try_get_u64_le().ok()?;
            let is_refusal = bytes.try_get_u8().ok()? == 1;
            let length = bytes.try_get_u32_le().ok()? as usize;
            let content = bytes.split_off(..length)?;
            let result = if is_refusal { Err(str::from_utf8(content).ok()?) } else { Ok(content) };
            if wanted(place) {
                kept.keep(place, term, result);
            }
        }
        Some(kept)
    }
}

/// A result as [`KeptResults::keep`] takes it.
pub fn borrowed(result: &EntryResult) -> Result<&[u8], &str> {
    result.as_deref().map_err(Refusal::message)
}

fn memory_bytes(result: &EntryResult) -> u64 {
    borrowed(result).unwrap_or_else(str::as_bytes).len() as u64 + OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_small_results_and_the_newest_stay_when_not_all_fit() {
        let mut kept = KeptResults::default();
        kept.set_share(10_000);
        let lengths = [10, 4_000, 10, 3_000, 10, 5_000, 20_000];
        for (index, length) in (1..).zip(lengths) {
            kept.keep(KeyPlace::of_command(index), 1, Ok(&vec![0; length]));
        }
        let is_kept = |index: &Index| kept.get(KeyPlace::of_command(*index)).is_some();
        assert_eq!(Vec::from_iter((1..=7).filter(is_kept)), [1, 3, 4, 5, 6]);
        assert_eq!(kept.memory_bytes(), 8_030 + 5 * OVERHEAD_BYTES);
    }
}
