//! The catalog's `backup_to`, which is the archive of its groups.
//!
//! The catalog has no backup of its own: each backup describes its group, and the archive has a
//! note of each deletion. A deletion stays in the catalog's state until that note is stored.

use std::collections::VecDeque;
use std::sync::Arc;

use super::agent::{Agent, TaskKind};
use super::state::CatalogCommand;
use crate::backup::{Archive, Backup, RestorePoint};
use crate::deliberate::{Bug, is_on};
use crate::runtime::Lane;
use crate::store::waiting::unless;
use crate::types::charter::{GENERATION_MAX, Generation};
use crate::{Code, Error, GroupId, Pending, ProblemKind, Result, Role};

/// No clock and no archive may claim a higher generation, or they could use all of them up.
pub const CLOCK_GENERATION_MAX: Generation = GENERATION_MAX / 2;
const ARCHIVE_GENERATION_MAX: Generation = GENERATION_MAX / 4 * 3;

/// How many election timeouts pass before the archive is asked again for a group that is missing.
const MISSING_ELECTIONS: u32 = 10;

/// What the archive has of a group id.
#[derive(Default)]
pub struct ArchivedGroup {
    /// The highest one of a backup or a deletion.
    pub generation: Generation,
    /// Whether it has backups of a group that was not deleted.
    pub has_backups: bool,
    /// They are older than a later group with the id, which an operator has restored or started
    /// empty, and which was deleted. They return only on request, and do not keep the id.
    pub are_leftovers: bool,
}

impl ArchivedGroup {
    /// Whether the id belongs to a group that only its backups are left of.
    pub fn awaits_restore(&self) -> bool {
        self.has_backups && !self.are_leftovers
    }
}

impl Agent {
    /// Runs `work` on a thread that may block.
    ///
    /// **Errors**: those of `work`; `InvalidArgument` if the catalog has no `backup_to`.
    pub fn with_archive<T: Send + 'static>(
        &self,
        work: impl FnOnce(Archive<'_>) -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        self.in_lane(Lane::Catalog, work)
    }

    fn in_lane<T: Send + 'static>(
        &self,
        lane: Lane,
        work: impl FnOnce(Archive<'_>) -> Result<T> + Send + 'static,
    ) -> Pending<'static, T> {
        let storage = self.archive.clone();
        let keys = self.group.backup_keys();
        self.scheduler.spawn_in(lane, move || {
            let message = "the catalog has no archive: give its options `backup_to`";
            let storage = storage.ok_or(Error::rejected(Code::InvalidArgument, message))?;
            work(Archive::new(&*storage).with_keys(&keys))
        })
    }

    /// **Errors**: those of the archive; `Timeout`.
    pub async fn archived_group(&self, group_id: GroupId) -> Result<ArchivedGroup> {
        if self.archive.is_none() {
            return Ok(ArchivedGroup::default());
        }
        // Ask the catalog first, or a deletion that is noted meanwhile is missed in both places.
        let is_deleted = self.applied.state().deletion(group_id).is_some();
        let reading = self.with_archive(move |archive| {
            let generation = archive.generation_max(group_id)?;
            if generation > ARCHIVE_GENERATION_MAX {
                let message = format!("it names the impossible generation {generation}");
                return Err(Error::rejected(Code::Corrupted, message));
            }
            let has_backups = !is_deleted && archive.has_backups(group_id)?;
            let are_leftovers = has_backups && archive.has_only_leftovers(group_id)?;
            Ok(ArchivedGroup { generation, has_backups, are_leftovers })
        });
        self.in_time(reading).await.map_err(|error| {
            error.prefixed(&format!(
                "group {group_id} is not created while `backup_to` cannot be read, since that may \
                 have backups of it"
            ))
        })
    }

    /// Reads all of a backup. A group that began with a damaged one could only be deleted.
    ///
    /// **Errors**: `NotFound`, `Corrupted`, `WrongIdentity`, and those of the archive.
    pub async fn verified(&self, name: &str) -> Result<Backup> {
        let name = name.to_string();
        let applied = self.applied.clone();
        let cluster = self.node.identity().cluster.clone();
        let verifying = self.in_lane(Lane::Verification, move |archive| {
            let point = RestorePoint::named(archive, &name)?;
            let backup = of_cluster(point.backup().clone(), &cluster)?;
            point.verify(&|| {
                if applied.ended.is_set() {
                    return Err(Error::rejected(Code::Stopped, "the catalog has ended"));
                }
                Ok(())
            })?;
            Ok(backup)
        });
        verifying.await
    }

    /// Stores the note of an id's deletion, if one is due.
    pub async fn note_deletion(&self, group_id: GroupId) -> Result<()> {
        let Some(generation) = self.applied.state().deletion(group_id) else { return Ok(()) };
        if self.archive.is_some() {
            let noting = self.with_archive(move |it| it.note_deletion(group_id, generation));
            match self.in_time(noting).await {
                Err(_) if is_on(Bug::GiveUpOnANote) => {}
                noted => noted?,
            }
        }
        self.propose(CatalogCommand::Noted { group_id, generation }).await.map(drop)
    }

    pub async fn in_time<T: Send + 'static>(&self, call: Pending<'static, T>) -> Result<T> {
        let answer = self.deadline().limit(Box::pin(async { call.await })).await?;
        answer
            .unwrap_or_else(|| Err(Error::rejected(Code::Timeout, "the archive has not answered")))
    }
}

/// **Errors**: `WrongIdentity` for a backup of another cluster.
pub fn of_cluster(backup: Backup, cluster: &str) -> Result<Backup> {
    if backup.cluster == cluster {
        return Ok(backup);
    }
    let message = format!(
        "the backup {} belongs to the cluster '{}', and this is '{}'",
        backup.name,
        backup.cluster.escape_debug(),
        cluster.escape_debug()
    );
    Err(Error::rejected(Code::WrongIdentity, message))
}

/// A catalog without any group may have lost them with all disks. It then reports those of the
/// archive, for as long as it lacks them.
pub async fn watch_missing(agent: &Agent) {
    if agent.archive.is_none() || agent.applied.state().records().next().is_some() {
        return;
    }
    let interval = MISSING_ELECTIONS * agent.node.options().election_timeout();
    let pause = || async {
        let slept = unless(agent.applied.ended.wait(), agent.scheduler.sleep(interval)).await;
        matches!(slept, Ok(Ok(())))
    };
    let newest = loop {
        match agent.with_archive(|archive| archive.newest_names()).await {
            Ok(newest) => break newest,
            Err(_) if pause().await => {}
            Err(_) => return,
        }
    };
    let mut ids = VecDeque::from_iter(newest.keys().copied());
    for (group_id, name) in newest.into_iter().filter_map(|(id, name)| Some((id, name?))) {
        agent.node.backups().waits().first_seen.lock().entry(group_id).or_insert(name);
    }
    while let Some(&group_id) = ids.front() {
        let has_record = agent.applied.state().record(group_id).is_some();
        let is_missing = if has_record {
            Ok(false)
        } else {
            // Generation 0 is that of a group which the program starts itself.
            agent.archived_group(group_id).await.map(|it| it.awaits_restore() && it.generation != 0)
        };
        match is_missing {
            Ok(false) => {
                ids.pop_front();
            }
            unsure_or_missing => {
                agent.work.lock().missing = unsure_or_missing.is_ok().then_some(group_id);
                if !pause().await {
                    return;
                }
            }
        }
    }
    agent.work.lock().missing = None;
}

/// Makes sure that the catalog's leader notes the deletions whose callers have not.
pub fn begin_noting(agent: &Arc<Agent>) {
    agent.ensure_task(TaskKind::NoteDeletions, agent.group.group_id(), |agent, _| {
        let is_due = agent.applied.state().deletions().next().is_some();
        is_due.then_some(async move { note_all(&agent).await.map(|()| true) })
    });
}

async fn note_all(agent: &Agent) -> Result<()> {
    let due: Vec<GroupId> = agent.applied.state().deletions().collect();
    // The first attempt is the caller's.
    agent.scheduler.sleep(agent.node.options().election_timeout()).await?;
    if agent.group.status()?.role != Role::Leader {
        agent.work.lock().unnoted = None;
        return Ok(());
    }
    for group_id in due {
        let noted = agent.note_deletion(group_id).await;
        let unnoted = &mut agent.work.lock().unnoted;
        let earlier = unnoted.take();
        if let Err(error) = noted {
            let detail = format!(
                "the deletion of group {group_id} is not noted in `backup_to` yet, so a restore \
                 would bring it back: {}",
                error.message
            );
            let since = earlier.map(|it| it.since_seconds).unwrap_or_else(|| {
                tracing::warn!(group = agent.group.group_id(), "{detail}");
                agent.scheduler.unix_time().as_secs()
            });
            let problem = ProblemKind::BackupsFail.with(detail);
            *unnoted = Some(problem.of_group(agent.group.group_id()).since(since));
            return Err(error);
        }
    }
    Ok(())
}
