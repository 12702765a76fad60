//! Makes a recovery plan, as a pure function of the inventories and the lost nodes.
//!
//! A group whose survivors are a quorum is kept. Any other continues from its most advanced replica
//! that has a state. The catalog is rebuilt to list the result. It evicts a replica only if its
//! very generation is known to be deleted: a higher one may be of another history.
//! `docs/internals/protocol.md` says why that is safe.

use std::collections::{BTreeMap, BTreeSet};

use super::holders::{SurvivingReplica, SurvivingReplicas, two_histories};
use super::inventory::{Inventory, StoredGroup};
use super::plan::{Decision, Plan, RecoveryAction};
use super::survivors::Survivors;
use super::text_file::digest_of;
use crate::catalog::rebuild::{CatalogListing, rebuilt_entries};
use crate::catalog::{Eviction, RebuiltRecord};
use crate::deliberate::{Bug, is_on};
use crate::replica::{FormerMember, MemberRecord, Membership, Succession};
use crate::types::charter::{Charter, Generation, Site, with_generation};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId, Uuid};

/// Plans how the nodes of these inventories continue without the `lost` nodes. It reads and changes
/// nothing, and the same input always gives the same plan.
///
/// A node whose directory was emptied is among the `lost`, and may have an inventory of its new
/// one. The directories that an earlier plan has lost need not be named again.
///
/// **Errors**: `UnknownMember` if a member of a group has no inventory and is not named as lost;
/// `GroupExists`, which names both, if two unrelated groups have one id; `WrongIdentity` for an
/// inventory of a directory that an earlier plan has lost, or of a marked one beside others;
/// `InvalidArgument` if the inventories and `lost` do not fit together; `Corrupted`.
pub fn plan(inventories: &[Inventory], lost: &[NodeId]) -> Result<Plan> {
    let survivors = Survivors::new(inventories, lost)?;
    let nodes = Vec::from_iter(survivors.inventories.iter().map(|it| (it.directory, it.digest())));
    let id = digest_of(&(&nodes, &survivors.named));
    let catalog = catalog_of(&survivors)?;
    let mut planner = RecoveryPlanner { survivors: &survivors, id, catalog, members: Vec::new() };

    let mut groups = Vec::new();
    for group_id in planner.ids(|holding| holding.generation == 0 && holding.replica.is_some()) {
        if group_id != catalog {
            groups.push(
                planner.decide(&SurvivingReplicas::of(&survivors.inventories, group_id, 0)?).0,
            );
        }
    }
    let own = SurvivingReplicas::of(&survivors.inventories, catalog, 0)?;
    let copies = CatalogCopies::of(&own);
    let mut ids = planner.ids(|holding| generations(holding).any(|it| it != 0));
    ids.extend(copies.ids());
    let mut records = Vec::new();
    for group_id in ids {
        let (decision, record) = planner.rebuild(group_id, &copies)?;
        groups.push(decision);
        records.push(record);
    }
    if catalog != 0 {
        groups.extend(planner.rebuild_catalog(&own));
    }
    groups.sort_by_key(|it| (it.group_id, it.generation));

    let holdings = survivors.inventories.iter().flat_map(|it| it.groups.values());
    let last_generation = holdings.flat_map(generations).fold(copies.last_generation(), u64::max);

    survivors.check_accounted_for(&planner.members)?;
    Ok(Plan {
        id,
        cluster: survivors.cluster().to_string(),
        nodes,
        lost: survivors.lost_directories(),
        lost_nodes: survivors.named.iter().copied().collect(),
        groups,
        catalog,
        catalog_entries: rebuilt_entries(last_generation, records),
        catalog_copy: copies.newest.map(|(node_id, _)| node_id),
    })
}

/// The id of the catalog; 0 if the survivors have no replica of one, or of its groups.
fn catalog_of(survivors: &Survivors<'_>) -> Result<GroupId> {
    let holdings = survivors.inventories.iter().flat_map(|it| it.groups.values());
    let ids = holdings.filter(|it| it.replica.is_some() && it.catalog != 0).map(|it| it.catalog);
    match &Vec::from_iter(BTreeSet::from_iter(ids))[..] {
        [] => Ok(0),
        [only] => Ok(*only),
        several => {
            let message = format!(
                "these nodes belong to the catalogs {several:?}: make a plan for the nodes of each"
            );
            Err(Error::rejected(Code::InvalidArgument, message))
        }
    }
}

/// The generations of which a directory has a trace.
fn generations(holding: &StoredGroup) -> impl Iterator<Item = Generation> + '_ {
    holding.undeleted_state.iter().map(|it| it.generation).chain([holding.generation])
}

/// The generation of an id that has replicas, and is not known to be `deleted`. `recorded` is the
/// one that the catalog lists.
///
/// **Errors**: `GroupExists` if another group may have the id too.
fn surviving_generation(
    group_id: GroupId,
    holdings: &[(NodeId, &StoredGroup)],
    deleted: &BTreeSet<Generation>,
    recorded: Option<Generation>,
) -> Result<Option<Generation>> {
    let mut sides = BTreeMap::<Generation, Vec<NodeId>>::new();
    for (node_id, holding) in holdings {
        if holding.replica.is_some() && !deleted.contains(&holding.generation) {
            sides.entry(holding.generation).or_default().push(*node_id);
        }
    }
    let surviving = sides.keys().copied().rfind(|generation| *generation != 0);
    let describe = |(generation, nodes): (&Generation, &Vec<NodeId>)| match generation {
        0 => format!("one that the program starts itself on the nodes {nodes:?}"),
        _ => format!("generation {generation} on the nodes {nodes:?}"),
    };
    let mut named = Vec::from_iter(sides.iter().map(describe));
    // A copy that lists an earlier generation is merely outdated.
    if let Some(later) = recorded.filter(|it| surviving.is_some_and(|held| held < *it)) {
        named.push(format!("generation {later}, which has no replica, in the catalog"));
    }
    if named.len() > 1 && !is_on(Bug::ChooseTheHigherGeneration) {
        return Err(two_histories(group_id, &named));
    }
    Ok(surviving)
}

/// The surviving copies of the catalog.
struct CatalogCopies<'a> {
    newest: Option<(NodeId, &'a CatalogListing)>,
    all: Vec<&'a CatalogListing>,
}

impl<'a> CatalogCopies<'a> {
    fn of(holders: &SurvivingReplicas<'a>) -> CatalogCopies<'a> {
        let copies = || {
            let copy = |it: &SurvivingReplica<'a>| {
                let (last_entry, listing) = it.replica.listing.as_ref()?;
                Some(((it.depth(), *last_entry), it.directory.node_id, listing))
            };
            holders.all.iter().rev().filter_map(copy)
        };
        let newest = copies().max_by_key(|(rank, ..)| *rank);
        let all = copies().map(|(.., listing)| listing).collect();
        CatalogCopies { newest: newest.map(|(_, node_id, listing)| (node_id, listing)), all }
    }

    fn ids(&self) -> impl Iterator<Item = GroupId> + '_ {
        let listed = self.newest.iter().flat_map(|(_, listing)| listing.groups.keys());
        let deleted = self.all.iter().flat_map(|it| &it.deletions).map(|(group_id, _)| group_id);
        listed.chain(deleted).copied()
    }

    fn deletions_of(&self, id: GroupId) -> impl Iterator<Item = Generation> + '_ {
        let of_id = self.all.iter().flat_map(move |it| it.deletions.range((id, 0)..=(id, !0)));
        of_id.map(|(_, generation)| *generation)
    }

    fn last_generation(&self) -> Generation {
        self.all.iter().map(|listing| listing.last_generation).max().unwrap_or(0)
    }
}

struct RecoveryPlanner<'a> {
    survivors: &'a Survivors<'a>,
    id: Uuid,
    catalog: GroupId,
    /// The directories that could hold a newer state of a group than the plan knows.
    members: Vec<(GroupId, Site)>,
}

impl<'a> RecoveryPlanner<'a> {
    fn ids(&self, is_wanted: impl Fn(&StoredGroup) -> bool) -> BTreeSet<GroupId> {
        let all = self.survivors.inventories.iter().flat_map(|it| &it.groups);
        all.filter(|(_, holding)| is_wanted(holding)).map(|(group_id, _)| *group_id).collect()
    }

    /// Also returns the voters that the group is to have: none if it is lost.
    fn decide(&mut self, holders: &SurvivingReplicas<'_>) -> (Decision, Vec<Site>) {
        self.note_members(holders);
        let kept = if self.survivors.has_mark() { None } else { holders.with_quorum() };
        if let Some((formation, newest)) = kept {
            let kept =
                decision(holders, RecoveryAction::Kept { formation }, |it| !it.runs_in(formation));
            return (kept, self.voters(newest));
        }
        let (Some(source), Some(newest)) = (holders.source(), holders.memberships().last()) else {
            return (decision(holders, RecoveryAction::Lost, |_| false), Vec::new());
        };
        let site = self.survivors.site_of(source.directory, newest);
        let succession = self.succession(holders, site, newest);
        let others = succession.members.iter().filter(|it| it.is_voter).map(|it| it.site.clone());
        let mut voters = Vec::from_iter(others.chain([succession.source.clone()]));
        voters.sort_by_key(|site| site.node_id);
        (recovered(holders, succession), voters)
    }

    /// Decides which generation of an id continues, and returns what the catalog is to know of it.
    fn rebuild(
        &mut self,
        group_id: GroupId,
        copies: &CatalogCopies<'_>,
    ) -> Result<(Decision, RebuiltRecord)> {
        let holdings = self.survivors.inventories.iter();
        let holdings: Vec<(NodeId, &StoredGroup)> =
            holdings.filter_map(|it| Some((it.node_id(), it.groups.get(&group_id)?))).collect();
        let listed = copies.newest.and_then(|(_, listing)| listing.groups.get(&group_id));
        let tombstones = holdings.iter().filter(|it| it.1.was_deleted).map(|it| it.1.generation);
        let deleted: BTreeSet<Generation> =
            tombstones.chain(copies.deletions_of(group_id)).collect();
        let recorded = listed.map(|it| it.generation).filter(|it| !deleted.contains(it));
        let surviving = surviving_generation(group_id, &holdings, &deleted, recorded)?;
        let traces = holdings.iter().flat_map(|(_, holding)| generations(holding));
        let newest = traces.chain(recorded).chain(deleted.last().copied()).max().unwrap_or(0);
        let generation = surviving.unwrap_or(newest);
        let listed = listed.filter(|it| it.generation == generation);

        // A replica that the program has started itself does not know the `data`.
        let data_of = |generation| {
            let held = holdings.iter().filter(|(_, it)| it.generation == generation);
            let listed = copies.all.iter().filter_map(|it| it.groups.get(&group_id));
            let listed = listed.filter(|it| it.generation == generation).map(|it| &it.data);
            let known = held.map(|(_, it)| &it.data).filter(|data| !data.is_empty());
            listed.chain(known).next().cloned()
        };
        // If it has left only tombstones of moves, the catalog knows whether it still exists.
        let exists = !deleted.contains(&generation)
            && (surviving.is_some() || listed.is_some() || generation > copies.last_generation());

        let eviction = |(node_id, holding): &(NodeId, &StoredGroup)| {
            let is_over = deleted.contains(&holding.generation);
            let (generation, data) = match (&holding.undeleted_state, &holding.replica) {
                (Some(it), _) => {
                    (it.generation, it.data.clone().or_else(|| data_of(it.generation))?)
                }
                (_, Some(_)) if is_over => {
                    (holding.generation, data_of(holding.generation).unwrap_or_default())
                }
                _ => return None,
            };
            Some((*node_id, Eviction { generation, data }))
        };
        let evictions: Vec<(NodeId, Eviction)> = holdings.iter().filter_map(eviction).collect();
        let evicted = evictions.iter().filter(|(_, it)| it.generation != generation || !exists);
        let evicted = evicted.map(|(node_id, _)| *node_id).collect();
        let mut record = RebuiltRecord { group_id, evictions, ..RebuiltRecord::default() };
        if !exists {
            record.deleted = deleted.last().copied().unwrap_or(0);
            let action = RecoveryAction::Deleted;
            return Ok((
                Decision { group_id, generation, action, overwritten: Vec::new(), evicted },
                record,
            ));
        }

        let holders = SurvivingReplicas::of(&self.survivors.inventories, group_id, generation)?;
        let (decision, voters) = self.decide(&holders);
        if decision.action == RecoveryAction::Lost {
            let members = listed.into_iter().flat_map(|it| &it.members);
            self.members.extend(members.map(|site| (group_id, site.clone())));
        }
        let data = data_of(generation).unwrap_or_default();
        record.charter =
            Some(Charter { generation, catalog: self.catalog, data, ..Charter::default() });
        record.leaving = self.leaving(&holders, &decision, &voters);
        record.members = voters;
        // A directory that has held a later generation starts no earlier one.
        for (node_id, _) in holdings.iter().filter(|(_, it)| it.generation > generation) {
            record.members.retain(|site| site.node_id != *node_id);
            record.leaving.retain(|leaving| leaving != node_id);
        }
        Ok((Decision { evicted, ..decision }, record))
    }

    /// The other nodes that run a group until it has settled, and then delete their replicas. A
    /// kept group may need the vote of a member that has no replica yet.
    fn leaving(
        &self,
        holders: &SurvivingReplicas<'_>,
        decision: &Decision,
        voters: &[Site],
    ) -> Vec<NodeId> {
        let mut nodes: BTreeSet<NodeId> =
            holders.all.iter().map(|it| it.directory.node_id).collect();
        if matches!(decision.action, RecoveryAction::Kept { .. }) {
            let members = holders.memberships().iter().flat_map(|it| &it.members);
            let surviving =
                members.map(MemberRecord::identity).filter(|it| self.survivors.contains(*it));
            nodes.extend(surviving.map(|it| it.node_id));
        }
        nodes.retain(|node_id| voters.iter().all(|site| site.node_id != *node_id));
        nodes.into_iter().collect()
    }

    /// The catalog gets a new log, so its source needs no state. A voter is preferred, so that the
    /// catalog keeps the number of its voters.
    fn rebuild_catalog(&mut self, holders: &SurvivingReplicas<'_>) -> Option<Decision> {
        self.note_members(holders);
        let Some(newest) = holders.memberships().last() else { return self.begin_catalog(holders) };
        let source = holders.all.iter().min_by_key(|holder| {
            let mut own = newest.members.iter().filter(|it| it.identity() == holder.directory);
            (!own.clone().any(MemberRecord::is_or_becomes_voter), own.next().is_none())
        })?;
        let site = self.survivors.site_of(source.directory, newest);
        Some(recovered(holders, self.succession(holders, site, newest)))
    }

    /// No survivor has a log of the catalog. The members of its groups become its members.
    fn begin_catalog(&self, holders: &SurvivingReplicas<'_>) -> Option<Decision> {
        let mut sites = BTreeMap::new();
        for (_, site) in &self.members {
            if self.survivors.contains(site.identity()) || !sites.contains_key(&site.node_id) {
                sites.insert(site.node_id, site.clone());
            }
        }
        let source = sites.values().find(|it| self.survivors.contains(it.identity()))?.clone();
        sites.remove(&source.node_id);
        let members = sites.into_values().map(|site| FormerMember { site, is_voter: false });
        let alone = self.succession(holders, source, &Membership::default());
        Some(recovered(holders, Succession { members: members.collect(), ..alone }))
    }

    fn succession(
        &self,
        holders: &SurvivingReplicas<'_>,
        source: Site,
        newest: &Membership,
    ) -> Succession {
        let formation = digest_of(&(self.id, holders.group_id, holders.generation));
        let formation = with_generation(formation, holders.generation);
        let others = holders.all.iter().filter(|it| it.directory != source.identity());
        let others = others.map(|it| self.survivors.site_of(it.directory, newest));
        // A directory that no log lists any more completes no quorum.
        let awaited = others.filter(|site| !site.address.is_empty()).collect();
        let predecessors = holders.formations();
        Succession { predecessors, ..Succession::new(formation, source, newest, awaited) }
    }

    /// One for each node that has a voter's place, by node id. Of two members on one node, it is
    /// the surviving one, or else the later.
    fn voters(&self, newest: &Membership) -> Vec<Site> {
        let voters = newest.members.iter().filter(|member| member.is_or_becomes_voter());
        let nodes: BTreeSet<NodeId> = voters.map(|member| member.node_id).collect();
        let survives = |member: &&MemberRecord| self.survivors.contains(member.identity());
        let site = |node_id| newest.of_node(node_id).max_by_key(survives).map(MemberRecord::site);
        nodes.into_iter().filter_map(site).collect()
    }

    fn note_members(&mut self, holders: &SurvivingReplicas<'_>) {
        let members = holders.memberships().iter().flat_map(|it| &it.members);
        self.members.extend(members.map(|member| (holders.group_id, member.site())));
    }
}

fn decision(
    holders: &SurvivingReplicas<'_>,
    action: RecoveryAction,
    gives_way: impl Fn(&SurvivingReplica<'_>) -> bool,
) -> Decision {
    let SurvivingReplicas { group_id, generation, .. } = *holders;
    let overwritten = holders.all.iter().filter(|it| gives_way(it)).map(|it| it.directory.node_id);
    let overwritten = Vec::from_iter(BTreeSet::from_iter(overwritten));
    Decision { group_id, generation, action, overwritten, evicted: Vec::new() }
}

fn recovered(holders: &SurvivingReplicas<'_>, succession: Succession) -> Decision {
    let source = succession.source.node_id;
    let own = holders.all.iter().find(|it| it.directory.node_id == source);
    let last_entry = own.map_or((0, 0), |it| it.replica.last_entry);
    let may_keep_skipped = own.is_some_and(|it| it.replica.may_keep_skipped);
    let succession = Box::new(succession);
    let ahead = holders.all.iter().filter(|it| it.replica.last_entry > last_entry);
    let ahead = ahead.map(|it| it.directory.node_id).collect();
    let action =
        RecoveryAction::Recovered { source, last_entry, may_keep_skipped, ahead, succession };
    decision(holders, action, |it| it.directory.node_id != source)
}
