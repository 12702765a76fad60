//! Creates a group. Its beginning, empty or one exact backup, is in its charter, so its founders
//! cannot differ. An id that has backups continues from the newest, unless an operator says
//! otherwise: any other beginning would look healthy, and its backups would displace the real ones.
//! No operator can give a group an id that a node holds: see `survey.rs`.

use std::sync::OnceLock;

use super::agent::{Agent, WaitCondition};
use super::archive::{ArchivedGroup, CLOCK_GENERATION_MAX};
use super::group::{CatalogGroup, DATA_BYTES_MAX, GroupSpec, MEMBERS_MAX, checked};
use super::state::{CatalogCommand, GroupRecord};
use crate::deliberate::{Bug, is_on};
use crate::types::charter::{Charter, Generation, Site, with_generation};
use crate::{Code, Error, GroupId, GroupOptions, NodeId, Outcome, Result, Uuid};

/// Why a group is created.
#[derive(Clone, Copy, PartialEq)]
pub enum CreationIntent {
    /// As the program does.
    Create,
    /// An operator has chosen its beginning, whatever backups it has.
    Override,
    /// A lost group is to come back. It is no error if it has, but it is if it was deleted since.
    Restore,
}

/// Keeps a group's entry in `AgentWork::chosen`.
struct ChosenGuard<'a>(&'a Agent, GroupId);

impl Drop for ChosenGuard<'_> {
    fn drop(&mut self) {
        self.0.work.lock().chosen.remove(&self.1);
    }
}

impl Agent {
    pub async fn create(
        &self,
        mut spec: GroupSpec,
        intent: CreationIntent,
    ) -> Result<CatalogGroup> {
        let group_id = spec.group_id;
        self.check_spec(&spec)?;
        let is_free = || self.applied.state().is_free(group_id, &spec.backup);
        self.read().await?;
        if is_free() {
            let _choice = if spec.members.is_empty() {
                Some(self.choose(group_id, spec.voters, &mut spec.members)?)
            } else {
                None
            };
            match self.charter(&spec, intent).await {
                Ok(charter) => {
                    let created =
                        self.propose(CatalogCommand::Create { group_id, charter }).await?;
                    if let Some(generation) = created {
                        return self
                            .wait_serving(group_id, generation, "was created", &|_| false)
                            .await;
                    }
                }
                // The backups or replicas may be those of a group that another call has just
                // created.
                Err(error) if matches!(error.code, Code::BackupsExist | Code::GroupExists) => {
                    self.read().await?;
                    if is_free() {
                        return Err(error);
                    }
                }
                // The earlier steps have had no effect on the group.
                Err(error) => return Err(Error { outcome: Outcome::Rejected, ..error }),
            }
        }
        let record = self.applied.state().record(group_id).cloned();
        if let Some(record) = record {
            if record.is_lost() {
                return Err(lost(group_id));
            }
            // This call is often repeated, and a group that has lost its replicas has not settled.
            if !record.is_settled() {
                self.check_has_replica(group_id, &record).await?;
            }
        }
        match self.wait_created(group_id).await? {
            Some(existing) if intent == CreationIntent::Restore => Ok(existing),
            _ => Err(exists(group_id, "exists already")),
        }
    }

    fn choose(
        &self,
        id: GroupId,
        voters: u64,
        members: &mut Vec<NodeId>,
    ) -> Result<ChosenGuard<'_>> {
        let refuse = |why| {
            Err(Error::rejected(Code::InvalidArgument, format!("`voters` is {voters}, but {why}")))
        };
        if !(1..=MEMBERS_MAX as u64).contains(&voters) {
            return refuse(format!("must be 1 to {MEMBERS_MAX}"));
        }
        let availabilities = self.availabilities()?;
        let mut work = self.work.lock();
        *members = self.planner(availabilities, &work).choose(voters as usize);
        if members.len() < voters as usize {
            return refuse(format!("the catalog has only {} nodes that stay", members.len()));
        }
        work.chosen.insert(id, members.clone());
        Ok(ChosenGuard(self, id))
    }

    fn check_spec(&self, spec: &GroupSpec) -> Result<()> {
        let &GroupSpec { group_id, machine_version, ref data, .. } = spec;
        GroupOptions { machine_version, ..GroupOptions::new(group_id) }.check()?;
        if data.len() > DATA_BYTES_MAX {
            let message = format!("`data` has {} bytes, but may have {DATA_BYTES_MAX}", data.len());
            return Err(Error::rejected(Code::TooLarge, message));
        }
        if group_id == self.group.group_id() {
            return Err(exists(group_id, "is the catalog itself: choose another id"));
        }
        if self.has_ordinary_group(group_id) {
            return Err(exists(
                group_id,
                "is on this node, outside the catalog: choose another id",
            ));
        }
        Ok(())
    }

    async fn charter(&self, spec: &GroupSpec, intent: CreationIntent) -> Result<Charter> {
        let GroupSpec { group_id, members, mut data, mut machine_version, backup, .. } =
            spec.clone();
        machine_version = machine_version.max(self.machine_version_min);
        let members = checked(members)?;
        let source = if backup.is_empty() {
            None
        } else {
            Some(self.verified(&backup).await.map_err(|error| {
                error.prefixed(&format!("group {group_id} cannot begin with that backup"))
            })?)
        };
        // All founders must begin at one point, whatever is added to the archive meanwhile.
        let backup = source.as_ref().map_or(backup, |source| source.name.clone());
        let founders = self.founders(members.clone()).await?;
        self.check_majority_has_space(members, "the group")?;
        self.check_unused(group_id).await?;
        // The catalog remembers only one deletion of an id.
        self.note_deletion(group_id).await.map_err(|error| {
            error.prefixed(&format!("the deletion of group {group_id} is not noted in `backup_to`"))
        })?;
        let archived = self.archived_group(group_id).await?;
        if intent == CreationIntent::Create && !is_on(Bug::CreateBesideBackups) {
            self.check_displaces_nothing(group_id, &backup, &archived).await?;
        }
        if let Some(source) = source {
            let is_deleted = source.is_deleted || !archived.has_backups;
            if intent == CreationIntent::Restore && is_deleted {
                let message = format!("group {group_id} has been deleted since, and stays so");
                return Err(Error::rejected(Code::GroupNotFound, message));
            }
            machine_version = machine_version.max(source.machine_version);
            if data.is_empty() {
                data = source.data;
            }
        }
        // The clock keeps a catalog that has formed anew from reusing one that has no backup.
        let clock = self.scheduler.unix_time().as_millis().min(CLOCK_GENERATION_MAX.into());
        let generation = (clock as Generation).max(archived.generation + 1);
        if archived.awaits_restore() {
            let formation = with_generation(Uuid::NIL, generation);
            let admitting = self.with_archive(move |archive| archive.admit(group_id, formation));
            let admitted = self.in_time(admitting).await;
            // A restored group is a successor without the note, so a full archive keeps none down.
            if backup.is_empty() {
                admitted?;
            }
        }
        let catalog = self.group.group_id();
        Ok(Charter { catalog, generation, founders, machine_version, data, backup })
    }

    /// An id that has backups, or is lost, may begin only with its own newest backup.
    async fn check_displaces_nothing(
        &self,
        id: GroupId,
        backup: &str,
        archived: &ArchivedGroup,
    ) -> Result<()> {
        if !archived.awaits_restore() {
            let is_lost = self.applied.state().record(id).is_some_and(GroupRecord::is_lost);
            return if is_lost { Err(lost(id)) } else { Ok(()) };
        }
        if !backup.is_empty() {
            let newest = self.with_archive(move |archive| archive.newest(id, None)).await?;
            if newest.is_some_and(|newest| newest.name == backup) {
                return Ok(());
            }
        }
        let message = format!(
            "group {id} has backups in `backup_to`, so it begins only with the newest of them. \
             Bring it back with `raftctl restore --all`, or give up its data with `raftctl \
             start-empty --group {id}`"
        );
        Err(Error::rejected(Code::BackupsExist, message))
    }

    /// Only these directories can found the group, so a majority of them must exist. Waits for
    /// nodes that have just started, or that the catalog is taking back.
    async fn founders(&self, members: Vec<NodeId>) -> Result<Vec<Site>> {
        let end = self.deadline();
        let mut backoff = self.backoff();
        loop {
            let sites = members.iter().map(|node_id| self.site_of(*node_id));
            let sites: Vec<Site> = sites.collect::<Result<_>>()?;
            let is_away = |it: &&Site| self.node.reach(it.node_id) != Some(Uuid(it.incarnation));
            let away: Vec<NodeId> = sites.iter().filter(is_away).map(|it| it.node_id).collect();
            if 2 * away.len() < sites.len() {
                return Ok(sites);
            }
            if end.has_passed() {
                let message = format!(
                    "a majority of the members must run, but the nodes {away:?} cannot be reached, \
                     or were emptied and have not returned to the catalog"
                );
                return Err(Error::rejected(Code::Unreachable, message));
            }
            backoff.pause().await?;
        }
    }

    /// Waits until a new group has settled, and for this node's replica, which that does not need.
    /// Also ends when that replica fails, or the record `is_enough`.
    async fn wait_serving(
        &self,
        group_id: GroupId,
        generation: Generation,
        decided: &str,
        is_enough: WaitCondition<'_>,
    ) -> Result<CatalogGroup> {
        let failure = OnceLock::new();
        let ends = |record: &GroupRecord| match self.has_started(group_id, record) {
            Ok(has_started) => has_started && record.is_settled() || is_enough(record),
            Err(error) => {
                failure.get_or_init(|| error);
                true
            }
        };
        let waited = self.wait_record(group_id, generation, decided, &ends).await;
        let Some(Error { code, message, .. }) = failure.into_inner() else { return waited };
        let message =
            format!("group {group_id} {decided}, but does not serve on this node: {message}");
        Err(Error::unknown(code, message))
    }

    /// Waits for another call's creation. This call may be its repetition, whose caller then relies
    /// on the group. A change of its members has no time limit, so that is not awaited.
    async fn wait_created(&self, group_id: GroupId) -> Result<Option<CatalogGroup>> {
        let generation = self.applied.state().record(group_id).map(|it| it.charter.generation);
        let Some(generation) = generation else { return Ok(None) };
        let is_moving = |record: &GroupRecord| !record.is_settled() && !record.is_forming();
        self.wait_serving(group_id, generation, "exists already", &is_moving).await.map(Some)
    }

    /// Whether this node's replica of a group has applied an entry, if the node is to have one.
    ///
    /// **Errors**: why the replica has failed, or that it was stopped before that entry.
    fn has_started(&self, group_id: GroupId, record: &GroupRecord) -> Result<bool> {
        // In this order, since a start ends only when its replica exists.
        let generation = record.charter.generation;
        let is_pending = self.is_pending(group_id);
        match self.node.group(group_id).filter(|it| it.generation() == generation) {
            _ if !record.is_on(self.node_id()) => Ok(true),
            Some(replica) => replica.has_started(),
            None if is_pending => Ok(false),
            None => self.node.inventory().had_started(group_id, generation),
        }
    }
}

fn exists(group_id: GroupId, why: &str) -> Error {
    Error::rejected(Code::GroupExists, format!("group {group_id} {why}"))
}

fn lost(group_id: GroupId) -> Error {
    exists(group_id, "is lost: bring it back with `raftctl restore`, or delete it")
}
