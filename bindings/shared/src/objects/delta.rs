//! The difference between two versions of a record's value.

use libraft::Bytes;
use serde::{Deserialize, Serialize};
use zstd_safe::{CCtx, CParameter, DCtx};

/// Shorter middles are not worth the search for what they share.
const SEARCHED_BYTES_MIN: usize = 128;
/// Only a longer one needs the search over long distances, which is slow to set up.
const LONG_BYTES_MIN: usize = 32 << 10;
const CHUNK_BYTES: usize = 256;

/// The new value has the old one's first and last bytes, and another middle.
#[derive(Debug, Serialize, Deserialize)]
pub struct Delta {
    head_bytes: usize,
    tail_bytes: usize,
    middle: Bytes,
    /// The length of the middle, if that is a Zstandard frame whose prefix is the old middle.
    plain_bytes: Option<usize>,
}

impl Delta {
    pub fn between(old: &[u8], new: &Bytes) -> Delta {
        let head_bytes =
            shared_bytes(old.chunks(CHUNK_BYTES).zip(new.chunks(CHUNK_BYTES)), |a, b| {
                a.iter().zip(b).take_while(|(a, b)| a == b).count()
            });
        let tails =
            old[head_bytes..].rchunks(CHUNK_BYTES).zip(new[head_bytes..].rchunks(CHUNK_BYTES));
        let tail_bytes = shared_bytes(tails, |a, b| {
            a.iter().rev().zip(b.iter().rev()).take_while(|(a, b)| a == b).count()
        });
        let middle = new.slice(head_bytes..new.len() - tail_bytes);
        match compress(&old[head_bytes..old.len() - tail_bytes], &middle) {
            Some(frame) => {
                let plain_bytes = Some(middle.len());
                Delta { head_bytes, tail_bytes, middle: frame.into(), plain_bytes }
            }
            None => Delta { head_bytes, tail_bytes, middle, plain_bytes: None },
        }
    }

    /// The length of the new value.
    pub fn new_bytes(&self) -> usize {
        let middle_bytes = self.plain_bytes.unwrap_or(self.middle.len());
        self.head_bytes.saturating_add(middle_bytes).saturating_add(self.tail_bytes)
    }

    /// The new value. `None` if `old` cannot be the value that this was made from.
    pub fn apply(&self, old: &[u8]) -> Option<Bytes> {
        let (head, rest) = old.split_at_checked(self.head_bytes)?;
        let (old_middle, tail) = rest.split_at(rest.len().checked_sub(self.tail_bytes)?);
        let Some(plain_bytes) = self.plain_bytes else {
            return Some([head, &self.middle, tail].concat().into());
        };
        let mut middle = Vec::new();
        middle.try_reserve_exact(plain_bytes).ok()?;
        let mut context = DCtx::try_create()?;
        context.ref_prefix(old_middle).ok()?;
        context.decompress(&mut middle, &self.middle).ok()?;
        Some([head, &middle, tail].concat().into())
    }
}

/// The length of the equal pairs, and what `within` finds equal in the first pair that differs.
fn shared_bytes<'a>(
    pairs: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    within: fn(&[u8], &[u8]) -> usize,
) -> usize {
    let mut bytes = 0;
    for (old, new) in pairs {
        if old != new {
            return bytes + within(old, new);
        }
        bytes += old.len();
    }
    bytes
}

/// `None` unless the frame is shorter than `new`.
fn compress(old: &[u8], new: &[u8]) -> Option<Vec<u8>> {
    if old.len().min(new.len()) < SEARCHED_BYTES_MIN {
        return None;
    }
    let mut context = CCtx::try_create()?;
    context.set_parameter(CParameter::CompressionLevel(1)).ok()?;
    context
        .set_parameter(CParameter::EnableLongDistanceMatching(old.len() >= LONG_BYTES_MIN))
        .ok()?;
    context.ref_prefix(old).ok()?;
    let mut frame = Vec::with_capacity(new.len() - 1);
    context.compress2(&mut frame, new).ok()?;
    Some(frame)
}
