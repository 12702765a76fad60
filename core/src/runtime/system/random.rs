//! Random numbers for jitter and ids: SplitMix64, with a seed from the operating system.

use std::time::SystemTime;

use crate::deliberate::{Bug, is_on};
use crate::directory::Secret;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::Uuid;

/// The first sequence number of a boot has at most 40 bits, so that it takes few bytes. With that,
/// the numbers of two boots with a million calls each overlap about once in a million.
const FIRST_SEQUENCE_SHIFT: u32 = 24;

pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn from_system() -> Result<Random> {
        let mut seed = [0; 8];
        fill(&mut seed)?;
        Ok(Random(u64::from_le_bytes(seed)))
    }

    pub(crate) fn from_seed(seed: u64) -> Random {
        Random(seed)
    }

    /// The first sequence number of this boot, for the ids of proposals, reads and snapshots. It is
    /// random, because a data directory that was restored from an old copy uses the same boot
    /// counter again. Otherwise a new proposal could get the id of an old one that is still in the
    /// log.
    pub(crate) fn first_sequence(&self) -> u64 {
        if is_on(Bug::ReuseProposalIds) {
            return 1;
        }
        1 + (Random(!self.0).next() >> FIRST_SEQUENCE_SHIFT)
    }

    /// The next number (Steele, Lea and Flood 2014, "Fast splittable pseudorandom number
    /// generators").
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}

/// The incarnation for a new data directory: a version 7 UUID, which begins with a timestamp. A
/// node's incarnations can therefore be ordered, provided that its clock is right.
pub(crate) fn new_incarnation() -> Result<Uuid> {
    let mut bytes = [0; 10];
    fill(&mut bytes)?;
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64);
    Ok(Uuid(uuid::Builder::from_unix_timestamp_millis(now_ms, &bytes).into_uuid().into_bytes()))
}

/// The secret for a data directory that has none.
pub(crate) fn new_secret() -> Result<Secret> {
    let mut bytes = [0; 32];
    fill(&mut bytes)?;
    Ok(Secret::new(bytes))
}

pub(super) fn fill(bytes: &mut [u8]) -> Result<()> {
    getrandom::fill(bytes).map_err(|error| {
        Error::rejected(Code::Io, format!("the system has no random numbers: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boots_begin_to_count_at_numbers_of_their_own() {
        let mut firsts: Vec<u64> =
            (0..1_000).map(|seed| Random::from_seed(seed).first_sequence()).collect();
        assert!(firsts.iter().all(|first| (1..=1 << 40).contains(first)));
        firsts.sort_unstable();
        firsts.dedup();
        assert_eq!(firsts.len(), 1_000);
    }
}
