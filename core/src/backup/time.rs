//! Finds the last point before a time.
//!
//! The dates in the names find the backup, and the times of its entries find the index. Both are
//! those of clocks that may have been wrong, so the point must be the only one that they allow.

use super::increment::read_entries;
use super::listing::ArchiveListing;
use super::names::BackupPath;
use super::{Archive, Backup, RestorePoint};
use crate::diagnostics::printable::utc;
use crate::replica::EntryContent;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, Index};

/// The clocks of two members may differ by this much.
const SKEW_MAX_SECONDS: u64 = 5;
/// A date that is this far ahead of the reader's clock is wrong.
const AHEAD_MAX_SECONDS: u64 = 86_400;

/// The backups that end at one index of one formation have one state, which is as old as the first.
#[derive(Clone, Copy)]
pub(super) struct DatedState<'a> {
    pub(super) seconds: u64,
    pub(super) paths: &'a [BackupPath],
}

impl DatedState<'_> {
    fn point(&self) -> (Index, u64) {
        (self.paths[0].index, self.seconds)
    }
}

pub(super) fn dated_states(paths: &[BackupPath]) -> impl Iterator<Item = DatedState<'_>> {
    let state_of = |path: &BackupPath| (path.chain.formation, path.index);
    paths.chunk_by(move |a, b| state_of(a) == state_of(b)).map(|paths| {
        let seconds = paths.iter().map(|path| path.made_at_seconds).min().unwrap_or(0);
        DatedState { seconds, paths }
    })
}

impl Archive<'_> {
    /// The state of an undeleted group just before a Unix time: after its last entry with an
    /// earlier `time_ms`. For entries without one, it is the last backup that was made before.
    /// `now_ms` is the caller's clock.
    ///
    /// **Errors**: `InvalidArgument` if the time is later than `now_ms` and the newest backup, or
    /// if a wrong clock makes several points possible; those of [`newest`](Archive::newest).
    pub fn before(&self, group_id: GroupId, time_ms: u64, now_ms: u64) -> Result<Option<Backup>> {
        let listing = self.intact_listing(group_id)?;
        let paths = Vec::from_iter(listing.undeleted());
        let seconds = time_ms / 1000;
        if time_ms > now_ms && paths.last().is_none_or(|newest| newest.made_at_seconds < seconds) {
            let message = format!(
                "{} UTC has not come yet: it is {} UTC. Add its zone to a local time, as in +01:00",
                utc(seconds),
                utc(now_ms / 1000)
            );
            return Err(Error::rejected(Code::InvalidArgument, message));
        }
        let Some(mut path) = last_before(&paths, seconds, now_ms / 1000)? else { return Ok(None) };
        let mut index = path.index;
        let mut read_index = index;
        let formation = path.chain.formation;
        for later in paths.iter().filter(|it| it.chain.formation == formation) {
            if later.after.is_none_or(|after| !(after..later.index).contains(&read_index)) {
                continue;
            }
            let (reached, is_cut) = self.read_times(*later, read_index, time_ms)?;
            if let Some(reached) = reached {
                path = *later;
                index = reached;
            }
            if is_cut {
                break;
            }
            read_index = later.index;
        }
        self.backup_at(&listing, path, index).map(Some)
    }

    /// The last entry after `after` that an increment has from before a time, and whether one
    /// follows that is later, or has no time.
    fn read_times(
        &self,
        path: BackupPath,
        after: Index,
        before_ms: u64,
    ) -> Result<(Option<Index>, bool)> {
        self.check_authentic(path.chain)?;
        let objects = self.objects(path.chain)?;
        let mut times = Vec::new();
        let read = objects.manifest(path).and_then(|manifest| {
            read_entries(objects, &manifest, |entry| {
                let time_ms = EntryContent::of(&entry).time_ms();
                times.extend(time_ms.map(|time_ms| (entry.index, time_ms)));
            })
        });
        read.map_err(|error| super::point::ending_at(error, path.chain, after))?;
        times.retain(|(index, _)| *index > after);
        cut(&times, before_ms, path)
    }

    pub(super) fn backup_at(
        &self,
        listing: &ArchiveListing,
        path: BackupPath,
        index: Index,
    ) -> Result<Backup> {
        self.check_authentic(path.chain)?;
        let point = if index == path.index {
            RestorePoint::of(*self, listing, path)
        } else {
            RestorePoint::along(*self, listing, path.chain, listing.steps(path.chain, index), index)
        };
        Ok(point?.backup().clone())
    }
}

/// What `read_times` returns for the indexes and times of an increment's entries.
///
/// **Errors**: `InvalidArgument` if the first entry that is too late is also later than what
/// follows it, so that its clock was ahead.
fn cut(times: &[(Index, u64)], before_ms: u64, path: BackupPath) -> Result<(Option<Index>, bool)> {
    let count = times.iter().take_while(|(_, time_ms)| (1..before_ms).contains(time_ms)).count();
    let (early, late) = times.split_at(count);
    let mut late = late.iter().map(|(index, time_ms)| (*index, time_ms / 1000));
    let reached = early.last().map(|(index, _)| *index);
    let Some(first) = late.next() else { return Ok((reached, false)) };
    let mut later = late.chain([(path.index, path.made_at_seconds)]);
    match later.find(|(_, seconds)| seconds.saturating_add(SKEW_MAX_SECONDS) < first.1) {
        Some(back) => Err(ambiguous(first, back)),
        None => Ok((reached, true)),
    }
}

/// The last of `paths` that is dated before this second.
///
/// **Errors**: `InvalidArgument` if the other dates contradict its own, or that of the next state.
pub(super) fn last_before(
    paths: &[BackupPath],
    seconds: u64,
    now_seconds: u64,
) -> Result<Option<BackupPath>> {
    let states = Vec::from_iter(dated_states(paths));
    let Some(position) = states.iter().rposition(|it| it.seconds < seconds) else {
        return Ok(None);
    };
    let last = states[position];
    let impossible_seconds = seconds.max(now_seconds).saturating_add(AHEAD_MAX_SECONDS);
    let doubt_seconds = seconds.min(last.seconds + SKEW_MAX_SECONDS);
    let earlier =
        Vec::from_iter(states[..=position].iter().filter(|it| it.seconds < impossible_seconds));
    if let Some(first) = earlier.iter().position(|it| it.seconds >= doubt_seconds) {
        // The last state may be later, since its clock was behind.
        let mut steps = earlier[first.saturating_sub(1)..].windows(2);
        let sure = steps.find(|it| it[1].seconds >= seconds || it[1].seconds < it[0].seconds);
        return Err(ambiguous(sure.map_or(earlier[0], |step| step[0]).point(), last.point()));
    }
    if let [next, later @ ..] = &states[position + 1..] {
        // The next states may be earlier, since their clock was ahead.
        let back =
            later.iter().find(|it| it.seconds.saturating_add(SKEW_MAX_SECONDS) < next.seconds);
        let is_impossible = next.seconds >= impossible_seconds;
        if back.is_some() || is_impossible {
            return Err(ambiguous(last.point(), back.or(later.last()).unwrap_or(next).point()));
        }
    }
    Ok(last.paths.iter().rfind(|path| path.made_at_seconds < seconds).copied())
}

/// Each point is an index and its Unix time.
fn ambiguous(first: (Index, u64), last: (Index, u64)) -> Error {
    let [first, last] =
        [first, last].map(|(index, seconds)| format!("index {index} ({} UTC)", utc(seconds)));
    let message = format!(
        "a clock was wrong, so that time may be anywhere from {first} to {last}. Choose a point from \
         `raftctl backups list --all`, with --backup and --index"
    );
    Error::rejected(Code::InvalidArgument, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_whose_clock_was_ahead_does_not_end_a_restore_early() {
        let name = format!("1/1-{:032x}/1-00000000/manifest-9-2-1000-00000000-after-4", 7);
        let path = BackupPath::parse(&name).unwrap();
        let cut_of = |seconds: &[u64]| {
            let times = Vec::from_iter((5..).zip(seconds.iter().map(|it| it * 1000)));
            cut(&times, 950_000, path).map_err(|error| error.code)
        };
        assert_eq!(cut_of(&[940, 945]), Ok((Some(6), false)));
        assert_eq!(cut_of(&[940, 950, 960]), Ok((Some(5), true)));
        assert_eq!(cut_of(&[0, 940]), Ok((None, true)));
        for seconds in [&[940, 4540][..], &[940, 990, 945, 960]] {
            assert_eq!(cut_of(seconds), Err(Code::InvalidArgument), "{seconds:?}");
        }
    }
}
