//! A key in the index.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::Deref;

/// Fills three words, with the tag and the length.
const INLINE_BYTES_MAX: usize = 22;

/// A short key is stored inline. It needs no allocation, and a search follows no pointer to it.
#[derive(PartialEq, Eq)]
pub(super) enum Key {
    /// The rest of `bytes` is zero.
    Inline {
        length: u8,
        bytes: [u8; INLINE_BYTES_MAX],
    },
    Boxed(Box<[u8]>),
}

impl From<&[u8]> for Key {
    fn from(key: &[u8]) -> Key {
        let mut bytes = [0; INLINE_BYTES_MAX];
        let Some(used) = bytes.get_mut(..key.len()) else { return Key::Boxed(key.into()) };
        used.copy_from_slice(key);
        Key::Inline { length: key.len() as u8, bytes }
    }
}

impl Key {
    /// The first bytes of an inline key, padded with zeros, as a number that sorts like them.
    fn head(&self) -> Option<u128> {
        let Key::Inline { bytes, .. } = self else { return None };
        bytes.first_chunk().copied().map(u128::from_be_bytes)
    }
}

impl Deref for Key {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Key::Inline { length, bytes } => &bytes[..usize::from(*length)],
            Key::Boxed(bytes) => bytes,
        }
    }
}

impl Borrow<[u8]> for Key {
    fn borrow(&self) -> &[u8] {
        self
    }
}

/// The order of the bytes, as `Borrow` requires.
impl Ord for Key {
    fn cmp(&self, other: &Key) -> Ordering {
        match (self.head(), other.head()) {
            (Some(own), Some(other)) if own != other => own.cmp(&other),
            _ => (**self).cmp(other),
        }
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_like_their_bytes_on_both_sides_of_each_limit() {
        let mut keys = Vec::new();
        for length in [0, 1, 14, 15, 16, 20, 21, 22, 23] {
            for (fill, last) in [(0, 0), (0, 1), (1, 0), (1, 255), (255, 0), (255, 255)] {
                keys.push([vec![fill; length], vec![last]].concat());
            }
        }
        for (one, other) in keys.iter().flat_map(|one| keys.iter().map(move |other| (one, other))) {
            let own = Key::from(&one[..]);
            let others = Key::from(&other[..]);
            assert_eq!((own.cmp(&others), own == others), (one.cmp(other), one == other));
        }
    }
}
