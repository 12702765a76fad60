//! Marks keep a prune from removing blocks that a running backup depends on.
//!
//! Each operation writes its own mark first and then checks for marks of the other kind. So if a
//! backup and a prune start concurrently, at least one of them sees the other and aborts. A mark is
//! renewed every minute, by a separate object: a listing is sure to have only those names that
//! exist throughout. A mark whose last time is off by more than an hour, in either direction, is
//! *stale*, and the operation that finds it removes it. A process that was only suspended, or whose
//! clock is wrong, notices that its mark is gone, and aborts too.
//!
//! The mark of a scheduled operation names its *owner*, and is removed much sooner. That is safe
//! however long its calls take: see `pending.rs`.
//!
//! The mark of a scheduled prune lists the blocks that it may remove, so backups need not abort for
//! it: see `prune.rs`.

use std::collections::BTreeSet;

use super::archive::cluster_number;
use super::candidates::{encode, Candidates};
use super::claim::is_stale_claim;
use super::pending::Removal;
use super::BackupContext;
use crate::diagnostics::printable::{printable, NAME_BYTES_MAX};
use crate::snapshot::block::BlockHash;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::storage::Storage;

pub(super) const MARKS: &str = "backup-marks/";
const RENEWALS: &str = "backup-marks/renewal-";
/// The attempts span a short outage.
const PAUSES_BEFORE_ATTEMPTS: [usize; 4] = [0, 5, 25, 100];
const RENEWED_AFTER_SECONDS: u64 = 60;
const DEAD_AFTER_SECONDS: u64 = 3600;
const OWNED_DEAD_AFTER_SECONDS: u64 = 600;
/// How often the marks are listed, while each listing has one that is dead or has vanished.
const LISTINGS_MAX: usize = 8;

/// Returns the seconds since the Unix epoch; 0 if unknown.
pub(crate) type Clock<'a> = &'a dyn Fn() -> u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    Backup,
    Prune,
}

impl Work {
    fn name(self) -> &'static str {
        match self {
            Work::Backup => "backup",
            Work::Prune => "prune",
        }
    }
}

/// The replica whose schedule runs an operation. It runs one of each kind at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Owner {
    /// Two clusters with the same ids may both be making the first backup in an archive.
    cluster: u64,
    node_id: NodeId,
    group_id: GroupId,
}

impl Owner {
    pub(crate) fn new(cluster: &str, node_id: NodeId, group_id: GroupId) -> Owner {
        Owner { cluster: cluster_number(cluster), node_id, group_id }
    }
}

/// An operation in progress that excludes this one.
pub(super) struct Rival {
    pub(super) work: Work,
    name: String,
}

impl Rival {
    pub(super) fn id(&self) -> &str {
        self.name[MARKS.len()..].split('-').nth(1).unwrap_or_default()
    }
}

/// The mark of a backup or prune in progress.
pub(crate) struct Mark {
    work: Work,
    id: Uuid,
    owner: Option<Owner>,
    /// When it was written, in seconds since the Unix epoch; 0 if unknown.
    put_at: u64,
    renewed_at: Option<u64>,
    /// Of a scheduled prune: the archive has refused the list, so the mark excludes backups.
    lacks_candidates: bool,
    has_displaced_another: bool,
    /// Those of the prunes beside which a backup runs.
    candidates: Vec<Candidates>,
    /// The removals that earlier prunes have left unanswered.
    removals: Vec<Removal>,
}

pub(super) fn hex(id: Uuid) -> String {
    format!("{:032x}", u128::from_be_bytes(id.0))
}

/// Whether the time at the end of a name is off by more than `seconds`, in either direction.
pub(super) fn is_older(name: &str, now: u64, seconds: u64) -> bool {
    let put_at = name.rsplit('-').next().and_then(|seconds| seconds.parse::<u64>().ok());
    now > 0 && put_at.is_some_and(|put_at| put_at.abs_diff(now) > seconds)
}

/// The names of all marks and records, and some that have just been removed. One listing may miss
/// both names of an object that is being replaced. A block's protection is replaced at most twice:
/// the mark by the record of its removal, and that by the record of a failure.
pub(super) fn list_marks(archive: &dyn Storage) -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for _ in 0..3 {
        names.extend(archive.list(MARKS)?);
    }
    Ok(names)
}

fn pause(context: &dyn BackupContext, count: usize) -> Result<()> {
    (0..count).try_for_each(|_| context.check_not_cancelled().map(|()| context.pause()))
}

fn is_stale_renewal(name: &str, now: u64) -> bool {
    name.starts_with(RENEWALS) && is_older(name, now, DEAD_AFTER_SECONDS)
}

fn parse(name: &str) -> Option<(Work, Option<Owner>)> {
    let parts: Vec<&str> = name.strip_prefix(MARKS)?.split('-').collect();
    let work = [Work::Backup, Work::Prune].into_iter().find(|work| work.name() == parts[0])?;
    let [_, _, cluster, node_id, group_id, _] = parts[..] else { return Some((work, None)) };
    let owner = || {
        let cluster = u64::from_str_radix(cluster, 16).ok()?;
        Some(Owner { cluster, node_id: node_id.parse().ok()?, group_id: group_id.parse().ok()? })
    };
    Some((work, owner()))
}

impl Mark {
    /// **Errors**: `Busy` if an operation of the other kind is in progress; any error
    /// from the archive.
    pub(super) fn put(archive: &dyn Storage, work: Work, id: Uuid, clock: Clock) -> Result<Mark> {
        let mut mark = Mark::new(work, id, None, clock());
        let refusal =
            mark.write(archive).and_then(|()| mark.find_rival(archive, clock, &|_, _| true));
        let begun = refusal.and_then(|refusal| refusal.map_or(Ok(()), Err));
        if begun.is_err() {
            // A put that has failed may have taken effect.
            mark.discard(archive);
        }
        begun.map(|()| mark)
    }

    /// The operation may begin once the mark is written, and `find_rival` has then found none.
    pub(crate) fn new(work: Work, id: Uuid, owner: Option<Owner>, now: u64) -> Mark {
        let (has_displaced_another, candidates, removals) = Default::default();
        Mark {
            work,
            id,
            owner,
            put_at: now,
            renewed_at: None,
            lacks_candidates: false,
            has_displaced_another,
            candidates,
            removals,
        }
    }

    pub(crate) fn write(&self, archive: &dyn Storage) -> Result<()> {
        // An empty file needs no block, so a prune can begin on a disk that is full.
        archive.put(&self.name(), &[])
    }

    /// Writes the mark of a scheduled prune. If the archive keeps refusing the candidates, the mark
    /// is empty, and so excludes backups.
    pub(super) fn write_with(
        &mut self,
        archive: &dyn Storage,
        candidates: &BTreeSet<BlockHash>,
        context: &dyn BackupContext,
    ) -> Result<()> {
        let content = encode(candidates);
        let mut refusal = String::new();
        for pauses in PAUSES_BEFORE_ATTEMPTS {
            // Prunes begin one by one, so pauses before the first mark would delay other archives.
            pause(context, if candidates.is_empty() { 0 } else { pauses })?;
            match archive.put(&self.name(), &content) {
                Ok(()) => return Ok(()),
                Err(error) => refusal = error.message,
            }
            // Each attempt has its own name: a put that arrives late must not revive the mark.
            self.discard(archive);
            self.put_at += 1;
        }
        self.lacks_candidates = true;
        self.write(archive)?;
        tracing::warn!("backups wait for a prune whose list the archive has refused: {refusal}");
        Ok(())
    }

    /// Whether the archive has refused the candidates, and another attempt is due for a prune that
    /// has waited or worked `since` a time.
    pub(super) fn is_announcement_due(&self, since: u64, now: u64) -> bool {
        self.lacks_candidates && now.abs_diff(since) >= RENEWED_AFTER_SECONDS
    }

    /// Replaces the mark of a scheduled prune by one that lists these candidates.
    pub(super) fn announce(
        &mut self,
        archive: &dyn Storage,
        candidates: &BTreeSet<BlockHash>,
        context: &dyn BackupContext,
    ) -> Result<()> {
        let put_at = context.unix_seconds().max(self.put_at + 1);
        let mut new = Mark::new(self.work, self.id, self.owner, put_at);
        // Even a fresh mark may be removed at any moment, and must then stay so.
        new.write_with(archive, candidates, context)
            .and_then(|()| self.check(archive))
            .inspect_err(|_| new.discard(archive))?;
        let old_name = self.name();
        (self.put_at, self.lacks_candidates) = (new.put_at, new.lacks_candidates);
        archive.remove(&old_name)
    }

    pub(super) fn id(&self) -> Uuid {
        self.id
    }

    /// Whether a stale mark was removed for this one. Its process may still have been running.
    pub(super) fn has_displaced_another(&self) -> bool {
        self.has_displaced_another
    }

    pub(super) fn take_removals(&mut self) -> Vec<Removal> {
        std::mem::take(&mut self.removals)
    }

    pub(super) fn take_candidates(&mut self) -> Vec<Candidates> {
        std::mem::take(&mut self.candidates)
    }

    fn name(&self) -> String {
        let owner =
            self.owner.map(|it| format!("-{:016x}-{}-{}", it.cluster, it.node_id, it.group_id));
        let (work, owner) = (self.work.name(), owner.unwrap_or_default());
        format!("{MARKS}{work}-{}{owner}-{}", hex(self.id), self.put_at)
    }

    /// Returns `Busy` if there is an operation that excludes this one: see `find_rivals`.
    pub(crate) fn find_rival(
        &mut self,
        archive: &dyn Storage,
        clock: Clock,
        is_busy: &dyn Fn(GroupId, Work) -> bool,
    ) -> Result<Option<Error>> {
        let rivals = self.find_rivals(archive, clock, is_busy)?;
        let rival = rivals.iter().max_by_key(|rival| rival.work == Work::Prune);
        Ok(rival.map(|rival| self.refusal(archive, rival)))
    }

    /// Removes the marks of dead operations, and returns the live ones that exclude this one.
    /// `is_busy` returns whether the schedule of a group runs such work on the owner's node.
    pub(super) fn find_rivals(
        &mut self,
        archive: &dyn Storage,
        clock: Clock,
        is_busy: &dyn Fn(GroupId, Work) -> bool,
    ) -> Result<Vec<Rival>> {
        let (own_name, mut rivals) = (self.name(), Vec::new());
        for _ in 0..LISTINGS_MAX {
            // Before its mark was removed, an operation may have replaced it or begun a removal.
            let mut is_outdated = false;
            rivals.clear();
            self.removals.clear();
            self.candidates.clear();
            // In this order: after a stall, a new record would seem to be dated far in the future.
            let (names, now) = (list_marks(archive)?, clock());
            for name in names.iter().filter(|name| **name != own_name).cloned() {
                match Removal::parse(&name) {
                    Some(removal) if removal.has_expired(now) => archive.remove(&name)?,
                    // It is no obstacle, so a failure is none either.
                    None if is_stale_claim(&name, now) || is_stale_renewal(&name, now) => {
                        drop(archive.remove(&name))
                    }
                    removal => self.removals.extend(removal),
                }
                let Some((work, owner)) = parse(&name) else { continue };
                let is_abandoned = self.owner.zip(owner).is_some_and(|(own, other)| {
                    (own.cluster, own.node_id) == (other.cluster, other.node_id)
                        && ((own, self.work) == (other, work) || !is_busy(other.group_id, work))
                });
                if !self.excludes(work, owner) {
                    if is_abandoned {
                        // It is no obstacle to this operation, so a failure is none either.
                        let _ = archive.remove(&name);
                    }
                    continue;
                }
                let (rival, mut content) = (Rival { work, name }, Vec::new());
                let renewal = format!("{RENEWALS}{}-", rival.id());
                let mut renewals = names.iter().filter(|name| name.starts_with(&renewal));
                let is_stale = |name: &String| self.outlives(name, owner, now);
                if is_abandoned || is_stale(&rival.name) && renewals.all(is_stale) {
                    archive.remove(&rival.name)?;
                    (is_outdated, self.has_displaced_another) = (true, true);
                } else if self.work == Work::Backup && owner.is_some() {
                    is_outdated |= !archive.get(&rival.name, &mut content).unwrap_or(false);
                }
                match Candidates::decode(rival.id(), &content) {
                    Some(candidates) => self.candidates.push(candidates),
                    None => rivals.push(rival),
                }
            }
            if !is_outdated {
                break;
            }
        }
        Ok(rivals)
    }

    /// `Busy`, with the name of the rival's mark.
    pub(super) fn refusal(&self, archive: &dyn Storage, rival: &Rival) -> Error {
        let (other, own) = (rival.work.name(), self.work.name());
        let advice = match (self.work, parse(&rival.name)) {
            (Work::Backup, Some((_, Some(_)))) => {
                "It excludes backups because the archive is full or failing, and may itself wait \
                 for a backup that has a mark in that folder"
            }
            _ => "If its process died, delete that file, or wait for an hour",
        };
        let message = format!(
            "a {other} is under way in the archive, as {} says: try the {own} again when it has \
             ended. {advice}",
            archive.display(&printable(&rival.name, NAME_BYTES_MAX))
        );
        Error::rejected(Code::Busy, message)
    }

    /// Prunes by hand do not exclude each other, so that an interrupted one can be repeated.
    fn excludes(&self, work: Work, owner: Option<Owner>) -> bool {
        work != self.work || work == Work::Prune && self.owner.or(owner).is_some()
    }

    /// Whether another mark is stale, or is that of a former leader of the same group.
    fn outlives(&self, name: &str, owner: Option<Owner>, now: u64) -> bool {
        let Some(other) = owner else { return is_older(name, now, DEAD_AFTER_SECONDS) };
        self.owner.is_some_and(|own| own != other && own == Owner { node_id: own.node_id, ..other })
            || is_older(name, now, OWNED_DEAD_AFTER_SECONDS)
    }

    /// Renews the mark if renewal is due. Call it frequently.
    pub(crate) fn renew(&mut self, archive: &dyn Storage, now: u64) -> Result<()> {
        if now.abs_diff(self.renewed_at.unwrap_or(self.put_at)) < RENEWED_AFTER_SECONDS {
            return Ok(());
        }
        self.check(archive)?;
        archive.put(&self.renewal_name(now), &[])?;
        self.remove_renewal(archive);
        self.renewed_at = Some(now);
        Ok(())
    }

    fn renewal_name(&self, at: u64) -> String {
        format!("{RENEWALS}{}-{at}", hex(self.id))
    }

    /// One that cannot be removed expires.
    fn remove_renewal(&self, archive: &dyn Storage) {
        let _ = self.renewed_at.map(|at| archive.remove(&self.renewal_name(at)));
    }

    /// Fails if another operation has removed the mark as stale.
    pub(super) fn check(&self, archive: &dyn Storage) -> Result<()> {
        self.list_checked(archive).map(drop)
    }

    /// Like `check`, and returns the names of all marks.
    pub(super) fn list_checked(&self, archive: &dyn Storage) -> Result<Vec<String>> {
        let names = archive.list(MARKS)?;
        self.expiry_among(&names).map_or(Ok(names), Err)
    }

    /// The error to report if the mark is known to be gone.
    pub(super) fn expiry(&self, archive: &dyn Storage) -> Result<Option<Error>> {
        Ok(self.expiry_among(&archive.list(MARKS)?))
    }

    fn expiry_among(&self, names: &[String]) -> Option<Error> {
        if names.contains(&self.name()) {
            return None;
        }
        let cause = match self.owner {
            None => "it stalled for more than an hour or the clocks of two hosts differ by as much",
            Some(_) => {
                "the group has a new leader, it stalled for more than ten minutes, or the clocks \
                 of two hosts differ by as much"
            }
        };
        let message =
            format!("the {} was presumed dead, because {cause}: start it again", self.work.name());
        Some(Error::rejected(Code::Timeout, message))
    }

    /// Removes the mark of an operation that has run. Others would wait for it.
    ///
    /// **Errors**: the last one from the archive, with the remedy.
    pub(super) fn remove(&self, archive: &dyn Storage, context: &dyn BackupContext) -> Result<()> {
        let mut removed = archive.remove(&self.name());
        for pauses in PAUSES_BEFORE_ATTEMPTS {
            let may_pass = removed.as_ref().is_err_and(|error| error.code != Code::Timeout);
            if may_pass && pause(context, pauses).is_ok() {
                removed = archive.remove(&self.name());
            }
        }
        self.remove_renewal(archive);
        removed.map_err(|error| {
            let message = format!(
                "the {} has ended, but its mark stays: delete {}, or wait for an hour: {}",
                self.work.name(),
                archive.display(&self.name()),
                error.message
            );
            Error { message, ..error }
        })
    }

    /// Like `remove`, without pauses, for a mark that may not exist or that its owner clears later.
    pub(crate) fn discard(&self, archive: &dyn Storage) {
        let _ = archive.remove(&self.name()).or_else(|_| archive.remove(&self.name()));
        self.remove_renewal(archive);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::disk::MemoryDisk;
    use crate::snapshot::DirectoryStorage;

    #[test]
    fn the_mark_of_a_process_that_died_counts_for_an_hour_and_one_that_only_slept_is_notified() {
        let archive = DirectoryStorage::open(Arc::new(MemoryDisk::new()), 0).unwrap();
        let put = |work, id, now| Mark::put(&archive, work, Uuid([id; 16]), &|| now);
        let mut slept = put(Work::Backup, 1, 10_000).unwrap();
        slept.renew(&archive, 10_100).unwrap();
        put(Work::Backup, 2, 10_100).expect("two backups do not exclude each other");
        let Err(busy) = put(Work::Prune, 3, 10_100 + 3600) else { panic!("it is not an hour old") };
        assert_eq!(busy.code, Code::Busy);
        assert!(busy.message.contains("backup-marks/backup-"), "{busy}");

        let prune = put(Work::Prune, 4, 10_101 + 3600).unwrap();
        assert_eq!(slept.check(&archive).unwrap_err().code, Code::Timeout);
        assert_eq!(slept.renew(&archive, 20_000).unwrap_err().code, Code::Timeout);
        assert!(put(Work::Backup, 5, 10_102 + 3600).is_err());
        prune.discard(&archive);
        put(Work::Backup, 6, 10_102 + 3600).unwrap();
    }
}
