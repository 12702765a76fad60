//! `raftctl replace` for all groups at once.
//!
//! Everything is checked before anything changes. Each step then begins from what it finds, so the
//! command can be repeated after an error or an interruption.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use libraft::catalog::{CatalogGroup, CatalogRequest};
use libraft::internals::control::GroupDetails;
use libraft::{Change, Code, Member};
use serde_json::json;

use crate::ask::{each_group, runs_several_groups, submit, view};
use crate::batch;
use crate::catalog::client::{CatalogClient, is_on};
use crate::failure::NodeError;
use crate::members::{self, has_voters_place, members_of, replacement};
use crate::progress::Progress;
use crate::result::CliResult;
use crate::target::GroupTarget;
use crate::text::some_of;
use crate::via::Via;

/// How long a node may take to delete its next replica, or to answer its leader.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// After this many groups have failed, the cause is probably a common one.
const FAILURES_MAX: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

const NEEDS_ADDRESS: &str = "name the address of the new node, after its id";

#[derive(Args)]
pub struct ReplaceArguments {
    #[command(flatten)]
    pub group: GroupTarget,
    /// The node to remove
    pub old: u64,
    /// The node that replaces it
    pub new: u64,
    /// The address at which the others reach the new node; needed unless it is in the catalog
    pub address: Option<String>,
    /// How many groups are changed at a time
    #[arg(long, default_value_t = 8, value_name = "GROUPS", value_parser = clap::value_parser!(u8).range(1..=16))]
    pub concurrency: u8,
}

pub fn run(arguments: &ReplaceArguments) -> CliResult<()> {
    let ReplaceArguments { group, old, new, address, .. } = arguments;
    let GroupTarget { target, group: named } = group;
    let in_one_group =
        || members::replace(group, *old, *new, address.as_ref().ok_or(NEEDS_ADDRESS)?);
    if named.is_some() {
        return in_one_group();
    }
    let catalog = match (runs_several_groups(&target.via)?, CatalogClient::find(&target.via)) {
        (_, Ok(Some(catalog))) => Some((catalog.id_and_evictions()?.0, catalog)),
        (true, Ok(None)) => None,
        (false, Ok(None)) => return in_one_group(),
        (_, Err(error)) => return Err(error),
    };
    let plan = ReplacePlan::make(arguments, catalog.as_ref())?;
    let in_catalog = plan.changes_catalog;
    let groups = plan.carry_out(catalog.as_ref()).map_err(|error| {
        format!("{error}. Repair the cause, and repeat the command to finish the replacement")
    })?;
    let and_catalog = if in_catalog { " and in the catalog" } else { "" };
    let noun = if groups == 1 { "group" } else { "groups" };
    if target.json {
        println!("{}", json!({ "groups": groups, "catalog": in_catalog }));
    } else if old == new {
        println!("node {new} is back in {groups} {noun}{and_catalog}");
    } else {
        println!("node {new} has taken the place of node {old} in {groups} {noun}{and_catalog}");
    }
    Ok(())
}

struct ReplacePlan<'a> {
    via: &'a Via,
    old: u64,
    new: u64,
    address: String,
    concurrency: usize,
    /// The groups of this node that its program has started itself, and that have the old node.
    plain_groups: Vec<u64>,
    /// Whether the old node is a member of the catalog.
    changes_catalog: bool,
}

impl<'a> ReplacePlan<'a> {
    /// `catalog` comes with the id of its own group.
    fn make(
        arguments: &'a ReplaceArguments,
        catalog: Option<&(u64, CatalogClient)>,
    ) -> CliResult<ReplacePlan<'a>> {
        let old = arguments.old;
        let new = arguments.new;
        let via = &arguments.group.target.via;
        let mut address = arguments.address.clone();
        let mut changes_catalog = false;
        let mut plain_groups = Vec::new();
        let mut with_both = Vec::new();
        let mut has_replicas = false;
        let have_votes =
            |group: &GroupDetails| old != new && votes(group, old) && votes(group, new);
        if let Some((catalog_id, catalog)) = catalog {
            let groups = catalog.list()?;
            let own = view(via, *catalog_id)?;
            let known = || member(&own, new).map(|it| it.address.clone());
            address = address.or_else(known);
            changes_catalog = member(&own, old).is_some();
            has_replicas = old != new && groups.iter().any(|group| is_on(group, old));
            let has_both = |group: &&CatalogGroup| {
                old != new && group.members.contains(&old) && group.members.contains(&new)
            };
            with_both.extend(have_votes(&own).then_some(*catalog_id));
            with_both.extend(groups.iter().filter(has_both).map(|group| group.group_id));
        }
        let address = address.ok_or(NEEDS_ADDRESS)?;
        for group in each_group(via)? {
            let group = group?;
            let group_id = group.status.group_id;
            if group.generation != 0 || catalog.is_some_and(|(id, _)| *id == group_id) {
                continue;
            }
            if group.members.is_empty() {
                let why = "this node does not know its members yet";
                return Err(format!("group {group_id}: {why}. Nothing was changed").into());
            }
            if member(&group, old).is_some() {
                replacement(&group, old, new, &address)
                    .map_err(|why| format!("group {group_id}: {why}. Nothing was changed"))?;
                with_both.extend(have_votes(&group).then_some(group_id));
                plain_groups.push(group_id);
            }
        }
        if !with_both.is_empty() {
            return Err(format!(
                "nodes {old} and {new} both vote in the groups {}, which would lose a voter. Give \
                 these another node first: with `raftctl move` if `raftctl groups` lists them, and \
                 otherwise with `raftctl replace --group`. Nothing was changed",
                some_of(&with_both)
            )
            .into());
        }
        if plain_groups.is_empty() && !changes_catalog && !has_replicas {
            return Err(match catalog {
                Some((catalog_id, _)) if old == new => format!(
                    "node {old} is not a member of the catalog. Add it with `raftctl add {old} \
                     {address} --group {catalog_id} --learner`, and it returns to the catalog's \
                     groups. Leave out `--learner` if it is to vote in the catalog"
                ),
                _ => format!("node {old} is not a member of any group that this node knows"),
            }
            .into());
        }
        let concurrency = arguments.concurrency.into();
        Ok(ReplacePlan { via, old, new, address, concurrency, plain_groups, changes_catalog })
    }

    /// Returns the number of groups that have the new node now, beside the catalog.
    fn carry_out(&self, catalog: Option<&(u64, CatalogClient)>) -> CliResult<usize> {
        let moved = match catalog {
            Some((catalog_id, catalog)) if self.old != self.new => {
                self.move_replicas(*catalog_id, catalog)?
            }
            _ => 0,
        };
        self.for_each(&self.plain_groups, |group_id| {
            self.change(*group_id, |group| self.replacement(group))
                .map_err(|error| format!("group {group_id}: {error}"))
        })?;
        if self.changes_catalog
            && let Some((catalog_id, _)) = catalog
        {
            self.change(*catalog_id, |own| self.replacement_in_catalog(own))
                .map_err(|error| format!("the catalog: {error}"))?;
        }
        let returned = match catalog {
            Some((_, catalog)) if self.old == self.new => self.wait_for_return(catalog)?,
            _ => 0,
        };
        Ok(moved + self.plain_groups.len() + returned)
    }

    /// An emptied node that is back in the catalog returns to its groups.
    fn wait_for_return(&self, catalog: &CatalogClient) -> CliResult<usize> {
        let mut groups = catalog.list()?;
        groups.retain(|group| is_on(group, self.new));
        self.for_each(&groups, |&CatalogGroup { group_id, .. }| {
            call(catalog, group_id, &CatalogRequest::Probe { group_id, node_id: self.new })
        })?;
        // Without those that were deleted meanwhile.
        let probed: BTreeSet<u64> = groups.iter().map(|group| group.generation).collect();
        let is_back =
            |it: &&CatalogGroup| probed.contains(&it.generation) && it.members.contains(&self.new);
        Ok(catalog.list()?.iter().filter(is_back).count())
    }

    fn move_replicas(&self, catalog_id: u64, catalog: &CatalogClient) -> CliResult<usize> {
        let ReplacePlan { via, old, new, .. } = *self;
        let join = |own: &GroupDetails| {
            let add = || Change::add_learner(new, &self.address);
            Ok(member(own, new).is_none().then(add).into_iter().collect())
        };
        self.change(catalog_id, join)
            .map_err(|error| format!("node {new} has not joined the catalog: {error}"))?;
        let mut moved = 0;
        // The program may create further groups on the old node meanwhile.
        loop {
            let mut groups = catalog.list()?;
            groups.retain(|group| is_on(group, old));
            if groups.is_empty() {
                break;
            }
            // Those that an earlier run could not move must not hold up the others again.
            groups.sort_by_key(|group| !group.settled);
            self.for_each(&groups, |group| {
                // A move that names a member only waits for the one that has begun.
                let begun = if group.leaving.contains(&old) { group.members.first() } else { None };
                let group_id = group.group_id;
                let to = begun.copied().unwrap_or(new);
                call(catalog, group_id, &CatalogRequest::Move { group_id, from: old, to })
            })?;
            let goes_elsewhere =
                |it: &CatalogGroup| it.leaving.contains(&old) && !it.members.contains(&new);
            moved += groups.iter().filter(|group| !goes_elsewhere(group)).count();
        }
        wait_for_deletions(catalog, &view(via, catalog_id)?, old)?;
        Ok(moved)
    }

    fn replacement(&self, group: &GroupDetails) -> CliResult<Vec<Change>> {
        if member(group, self.old).is_none() && votes(group, self.new) {
            Ok(Vec::new())
        } else {
            Ok(replacement(group, self.old, self.new, &self.address)?.into())
        }
    }

    /// The successor of a learner stays a learner.
    fn replacement_in_catalog(&self, own: &GroupDetails) -> CliResult<Vec<Change>> {
        if votes(own, self.old) {
            return self.replacement(own);
        }
        if self.old == self.new {
            let of_node = members_of(own, self.old).into_iter();
            let (live, silent): (Vec<_>, Vec<_>) = of_node.partition(|it| it.problem.is_empty());
            let remove = |it: &&Member| Change::remove(self.old).of(it.incarnation);
            // Its present directory was added already.
            if let ([_], [earlier]) = (&live[..], &silent[..]) {
                return Ok(vec![remove(earlier)]);
            }
            let add = Change::add_learner(self.new, &self.address);
            // A node has at most two members, so one of two goes first.
            let mut steps: Vec<Change> = live.iter().chain(&silent).rev().map(remove).collect();
            steps.insert(steps.len().saturating_sub(1), add);
            return Ok(steps);
        }
        let removal = member(own, self.old).map(|_| Change::remove(self.old));
        Ok(removal.into_iter().collect())
    }

    /// Makes the change that a group still needs, if any.
    fn change(
        &self,
        group_id: u64,
        plan: impl Fn(&GroupDetails) -> CliResult<Vec<Change>>,
    ) -> CliResult<()> {
        let mut first_failed_at = None;
        loop {
            let steps = plan(&view(self.via, group_id)?)?;
            if steps.is_empty() {
                return Ok(());
            }
            let Err(error) = submit(self.via, group_id, &steps) else { return Ok(()) };
            let failed_at = *first_failed_at.get_or_insert(Instant::now());
            // A node cannot replace the member that it is. Either it is back already, or it has
            // forgotten the group, which its leader is about to notice.
            let code = error.downcast_ref().map(|NodeError(cause)| cause.code);
            let may_be_back = self.old == self.new && code == Some(Code::MembershipInvalid);
            if !may_be_back || failed_at.elapsed() > STEP_TIMEOUT {
                return Err(error);
            }
            if self.has_answered_since(group_id, failed_at)? {
                return Ok(());
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Whether the new node has one member, from which the leader has heard since `time`.
    fn has_answered_since(&self, group_id: u64, time: Instant) -> CliResult<bool> {
        let age_ms = time.elapsed().as_millis();
        let group = view(self.via, group_id)?;
        let [member] = members_of(&group, self.new)[..] else { return Ok(false) };
        let is_known = member.feature_level > 0 && member.problem.is_empty();
        Ok(is_known && u128::from(member.last_contact_ms) < age_ms)
    }

    /// Works on some items at a time. After many errors it begins no further one.
    fn for_each<T: Sync>(
        &self,
        items: &[T],
        work: impl Fn(&T) -> Result<(), String> + Sync,
    ) -> CliResult<()> {
        let mut done = 0;
        let mut failures = Vec::new();
        let count = items.len();
        let progress = Progress::of_groups(count);
        batch::run(items, self.concurrency, work, |_, result| {
            done += usize::from(result.is_ok());
            failures.extend(result.err());
            progress.set_position(done as u64);
            if failures.len() < FAILURES_MAX {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        failures.first().map_or(Ok(()), |error| {
            Err(format!("{error}. {done} of {count} groups are done").into())
        })
    }
}

/// A call about a group that the program has deleted meanwhile succeeds.
pub fn call(
    catalog: &CatalogClient,
    group_id: u64,
    request: &CatalogRequest,
) -> Result<(), String> {
    let is_deleted =
        || catalog.list().is_ok_and(|all| all.iter().all(|it| it.group_id != group_id));
    match catalog.call(request) {
        Err(error) if !is_deleted() => Err(error.to_string()),
        _ => Ok(()),
    }
}

/// A node learns only as a member of the catalog that it is to delete its replicas. `own` is the
/// catalog's group.
pub fn wait_for_deletions(
    catalog: &CatalogClient,
    own: &GroupDetails,
    node_id: u64,
) -> CliResult<()> {
    if member(own, node_id).is_none_or(|it| !it.problem.is_empty()) {
        return Ok(());
    }
    let mut fewest = usize::MAX;
    let mut fallen_at = Instant::now();
    while fallen_at.elapsed() < STEP_TIMEOUT {
        match catalog.id_and_evictions()?.1 {
            0 => break,
            count if count < fewest => {
                fewest = count;
                fallen_at = Instant::now();
            }
            _ => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

pub fn member(group: &GroupDetails, node_id: u64) -> Option<&Member> {
    members_of(group, node_id).pop()
}

pub fn votes(group: &GroupDetails, node_id: u64) -> bool {
    members_of(group, node_id).into_iter().any(has_voters_place)
}
