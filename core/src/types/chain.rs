//! A chain: a sequence of bytes in pieces, of which the long ones are shared instead of copied.
//!
//! Most of what goes to a peer or into the journal is the data of entries, which is in memory
//! already. With entries of 16 KiB, copying it each time was a third of a leader's work.

use std::borrow::Cow;

use bytes::Bytes;

/// Shorter pieces are copied, because that is faster than passing each of them to the system
/// separately.
pub const SHARED_BYTES_MIN: usize = 4096;

/// A sequence of copied and shared bytes.
/// **Memory**: a shared piece keeps its whole underlying allocation alive.
#[derive(Debug, Default)]
pub struct ByteChain {
    /// All copied bytes, in order.
    copied: Vec<u8>,
    /// The shared pieces, in order, each with the number of copied bytes before it.
    shared: Vec<(usize, Bytes)>,
    shared_bytes: usize,
}

/// A position in a chain. The default is the beginning.
#[derive(Clone, Copy, Debug, Default)]
pub struct ChainPosition {
    copied: usize,
    shared: usize,
    shared_bytes: usize,
}

impl ByteChain {
    pub fn len(&self) -> usize {
        self.copied.len() + self.shared_bytes
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The copied bytes. The caller may append to them, but must not remove any.
    pub fn copied(&mut self) -> &mut Vec<u8> {
        &mut self.copied
    }

    /// Appends bytes. Short ones are copied, and long ones are shared.
    pub fn push(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_BYTES_MIN {
            self.copied.extend_from_slice(bytes);
            return;
        }
        self.shared.push((self.copied.len(), bytes.clone()));
        self.shared_bytes += bytes.len();
    }

    /// Appends another chain without its first `skip` bytes, which must be copied ones.
    pub fn append(&mut self, other: &ByteChain, skip: usize) {
        let mut from = skip;
        for (to, bytes) in &other.shared {
            self.copied.extend_from_slice(&other.copied[std::mem::replace(&mut from, *to)..*to]);
            self.push(bytes);
        }
        self.copied.extend_from_slice(&other.copied[from..]);
    }

    pub fn end(&self) -> ChainPosition {
        ChainPosition {
            copied: self.copied.len(),
            shared: self.shared.len(),
            shared_bytes: self.shared_bytes,
        }
    }

    /// Overwrites copied bytes starting at `position`.
    pub fn overwrite(&mut self, position: ChainPosition, bytes: &[u8]) {
        self.copied[position.copied..position.copied + bytes.len()].copy_from_slice(bytes);
    }

    /// Removes everything that was appended after `position`.
    pub fn truncate(&mut self, position: ChainPosition) {
        self.copied.truncate(position.copied);
        self.shared.truncate(position.shared);
        self.shared_bytes = position.shared_bytes;
    }

    pub fn clear(&mut self) {
        self.copied.clear();
        self.shared.clear();
        self.shared_bytes = 0;
    }

    /// Empties the chain, and returns the memory of the copied bytes, so that it can be freed on
    /// another thread.
    pub fn release(&mut self) -> Vec<u8> {
        self.clear();
        std::mem::take(&mut self.copied)
    }

    /// The memory for copied bytes, which `clear` keeps.
    pub fn capacity(&self) -> usize {
        self.copied.capacity()
    }

    pub fn slices(&self) -> impl Iterator<Item = &[u8]> + Clone {
        self.slices_from(ChainPosition::default(), 0)
    }

    /// The pieces that were appended after `position`, without their first `skip` bytes, which must
    /// be copied ones.
    pub fn slices_from(
        &self,
        position: ChainPosition,
        skip: usize,
    ) -> impl Iterator<Item = &[u8]> + Clone {
        let mut from = position.copied + skip;
        let mut shared = &self.shared[position.shared..];
        std::iter::from_fn(move || {
            let to = shared.first().map_or(self.copied.len(), |(to, _)| *to);
            if from < to {
                return Some(&self.copied[std::mem::replace(&mut from, to)..to]);
            }
            shared.split_off_first().map(|(_, bytes)| &bytes[..])
        })
    }

    /// All pieces. Shared pieces are not copied; the others are.
    pub fn pieces(&self) -> impl Iterator<Item = Bytes> + '_ {
        let mut from = 0;
        let shared = self.shared.iter().flat_map(move |(to, bytes)| {
            let before = &self.copied[std::mem::replace(&mut from, *to)..*to];
            [Bytes::copy_from_slice(before), bytes.clone()]
        });
        let last = self.shared.last().map_or(0, |(to, _)| *to);
        shared.chain(std::iter::once(Bytes::copy_from_slice(&self.copied[last..])))
    }

    /// The whole chain as one contiguous slice.
    pub fn flat(&self) -> Cow<'_, [u8]> {
        match self.shared[..] {
            [] => Cow::Borrowed(&self.copied),
            _ => {
                let mut flat = Vec::with_capacity(self.len());
                for slice in self.slices() {
                    flat.extend_from_slice(slice);
                }
                Cow::Owned(flat)
            }
        }
    }
}

impl From<Vec<u8>> for ByteChain {
    fn from(copied: Vec<u8>) -> ByteChain {
        ByteChain { copied, ..ByteChain::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn long(byte: u8) -> Bytes {
        vec![byte; SHARED_BYTES_MIN].into()
    }

    fn is_shared(chain: &ByteChain, bytes: &Bytes) -> bool {
        chain.slices().any(|slice| slice.as_ptr() == bytes.as_ptr())
    }

    #[test]
    fn bytes_come_out_as_they_went_in_and_long_ones_are_not_copied() {
        let mut chain = ByteChain::default();
        let one = long(1);
        let two = long(2);
        let short = Bytes::from(vec![3; SHARED_BYTES_MIN - 1]);
        chain.push(&one);
        chain.copied().extend_from_slice(b"between");
        chain.push(&short);
        chain.push(&two);
        chain.push(&two);
        chain.copied().push(9);
        let expected = [&one, &b"between"[..], &short, &two, &two, &[9]].concat();
        assert_eq!(chain.flat(), expected);
        assert_eq!(chain.len(), expected.len());
        assert_eq!(chain.slices().collect::<Vec<_>>().concat(), expected);
        assert!(is_shared(&chain, &one) && is_shared(&chain, &two) && !is_shared(&chain, &short));
    }

    #[test]
    fn what_was_appended_since_a_place_can_be_seen_and_taken_away() {
        let mut chain = ByteChain::from(b"head".to_vec());
        chain.push(&long(1));
        let position = chain.end();
        chain.copied().extend_from_slice(b"abcd");
        chain.push(&long(2));
        chain.copied().extend_from_slice(b"tail");
        chain.overwrite(position, b"AB");
        let since: Vec<u8> = chain.slices_from(position, 1).collect::<Vec<_>>().concat();
        assert_eq!(since, [&b"Bcd"[..], &long(2), b"tail"].concat());
        chain.truncate(position);
        assert_eq!(chain.flat(), [&b"head"[..], &long(1)].concat());
        assert_eq!(chain.len(), 4 + SHARED_BYTES_MIN);
        assert_eq!(chain.slices_from(position, 0).count(), 0);
        chain.clear();
        assert!(chain.is_empty());
    }

    #[test]
    fn a_chain_is_appended_without_a_copy_of_what_it_shares() {
        let one = long(1);
        let two = long(2);
        let mut later = ByteChain::from(b"header".to_vec());
        later.copied().push(7);
        later.push(&two);
        later.copied().push(8);
        let mut chain = ByteChain::default();
        chain.push(&one);
        chain.append(&later, 6);
        assert_eq!(chain.flat(), [&one, &[7][..], &two, &[8]].concat());
        assert!(is_shared(&chain, &one) && is_shared(&chain, &two));
    }
}
