//! Which directories have survived, and which are lost. A plan is made only if every member of
//! every group is one or the other.

use std::collections::{BTreeMap, BTreeSet};

use super::inventory::Inventory;
use crate::replica::{MemberRecord, Membership};
use crate::types::charter::Site;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{GroupId, NodeId, Uuid};
use crate::types::message::PeerIdentity;

pub struct Survivors<'a> {
    /// By node id.
    pub inventories: Vec<&'a Inventory>,
    /// The nodes that the operator has named as lost.
    pub named: BTreeSet<NodeId>,
    /// The directories that earlier plans have lost.
    recorded: BTreeSet<PeerIdentity>,
    /// The directories that any survivor lists for any group, with their addresses.
    listed: BTreeMap<PeerIdentity, String>,
}

impl<'a> Survivors<'a> {
    /// **Errors**: see [`plan`](super::plan()).
    pub fn new(inventories: &'a [Inventory], lost: &[NodeId]) -> Result<Survivors<'a>> {
        let mut inventories = Vec::from_iter(inventories);
        inventories.sort_by_key(|inventory| inventory.directory);
        let mut listed = BTreeMap::new();
        let holdings = inventories.iter().flat_map(|inventory| inventory.groups.values());
        for replica in holdings.filter_map(|holding| holding.replica.as_ref()) {
            for membership in &replica.memberships {
                let members = Membership::from_bytes(membership)?.members;
                listed.extend(members.into_iter().map(|it| (it.identity(), it.address)));
            }
            let records = replica.listing.iter().flat_map(|(_, listing)| listing.groups.values());
            let sites = records.flat_map(|record| &record.members);
            listed.extend(sites.map(|site| (site.identity(), site.address.clone())));
        }
        let recorded = inventories.iter().flat_map(|it| it.lost.iter().copied()).collect();
        let named = lost.iter().copied().collect();
        let survivors = Survivors { inventories, named, recorded, listed };
        survivors.check().map(|()| survivors)
    }

    fn check(&self) -> Result<()> {
        let refuse = |code, message: String| Err(Error::rejected(code, message));
        let Some(first) = self.inventories.first() else {
            let message = "a plan needs the inventory of at least one node. If all are lost, \
                           restore a backup";
            return refuse(Code::InvalidArgument, message.into());
        };
        let is_earlier = |listed: &PeerIdentity, own: PeerIdentity| {
            let PeerIdentity { node_id, incarnation } = *listed;
            let is_own = incarnation == own.incarnation || incarnation.stands_for(own.incarnation);
            node_id == own.node_id && !is_own && !incarnation.is_nil()
        };
        for (position, inventory) in self.inventories.iter().enumerate() {
            let directory = inventory.directory;
            let node_id = inventory.node_id();
            let (code, why) = if inventory.cluster != first.cluster {
                let own = &inventory.cluster;
                let other = &first.cluster;
                let why = format!(
                    "is of the cluster {own:?}, and that of node {} of {other:?}",
                    first.node_id()
                );
                (Code::InvalidArgument, why)
            } else if self.inventories[..position].iter().any(|it| it.node_id() == node_id) {
                (Code::InvalidArgument, "is given twice: pass one for each node".into())
            } else if self.recorded.contains(&directory) {
                let why = "is of a directory that an earlier plan has lost: leave it out";
                (Code::WrongIdentity, why.into())
            } else if inventory.is_marked && self.inventories.len() > 1 {
                let why = "is of a marked directory, which may lack what it has acknowledged. \
                           Leave it out and name the node as lost, or do that with all others";
                (Code::WrongIdentity, why.into())
            } else if self.named.contains(&node_id)
                && self.listed.contains_key(&directory)
                && self.listed.keys().chain(&self.recorded).all(|it| !is_earlier(it, directory))
            {
                let why = "is of its only directory, but the node is named as lost: leave out the \
                           one or the other";
                (Code::InvalidArgument, why.into())
            } else {
                continue;
            };
            return refuse(code, format!("the inventory of node {node_id} {why}"));
        }
        Ok(())
    }

    pub fn cluster(&self) -> &str {
        self.inventories.first().map_or("", |inventory| &inventory.cluster)
    }

    /// A marked directory may have forgotten votes, so none of its formations can be kept.
    pub fn has_mark(&self) -> bool {
        self.inventories.iter().any(|inventory| inventory.is_marked)
    }

    pub fn contains(&self, directory: PeerIdentity) -> bool {
        self.inventories.iter().any(|inventory| inventory.directory == directory)
    }

    /// With its address in `newest`, or else in any group. That is empty if none lists it.
    pub fn site_of(&self, directory: PeerIdentity, newest: &Membership) -> Site {
        let member = newest.members.iter().rfind(|member| member.identity() == directory);
        member.map(MemberRecord::site).unwrap_or_else(|| Site {
            node_id: directory.node_id,
            incarnation: directory.incarnation.0,
            address: self.listed.get(&directory).cloned().unwrap_or_default(),
        })
    }

    /// All known directories of the named nodes that have no inventory, and those lost before.
    pub fn lost_directories(&self) -> Vec<PeerIdentity> {
        let is_real = |it: Uuid| !it.is_nil() && !it.is_placeholder();
        let is_lost = |it: &&PeerIdentity| {
            self.named.contains(&it.node_id) && is_real(it.incarnation) && !self.contains(**it)
        };
        let lost = self.listed.keys().filter(is_lost).chain(&self.recorded);
        BTreeSet::from_iter(lost.copied()).into_iter().collect()
    }

    /// **Errors**: `UnknownMember` unless each of these members of a group has survived or is lost.
    pub fn check_accounted_for(&self, members: &[(GroupId, Site)]) -> Result<()> {
        let is_known = |site: &Site| {
            let listed = Uuid(site.incarnation);
            let is_it = |it: &PeerIdentity| {
                it.node_id == site.node_id
                    && (listed == it.incarnation || listed.stands_for(it.incarnation))
            };
            let mut known = self.inventories.iter().map(|it| &it.directory).chain(&self.recorded);
            self.named.contains(&site.node_id) || known.any(is_it)
        };
        let missing = members.iter().rev().filter(|(_, site)| !is_known(site));
        let missing: BTreeMap<NodeId, GroupId> = missing.map(|it| (it.1.node_id, it.0)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let describe = |(node_id, group_id): (&NodeId, &GroupId)| {
            if self.inventories.iter().any(|it| it.node_id() == *node_id) {
                format!("group {group_id} lists another directory of node {node_id}")
            } else {
                format!("node {node_id} is a member of group {group_id}")
            }
        };
        let all: BTreeSet<&NodeId> = self.named.iter().chain(missing.keys()).collect();
        let message = format!(
            "inventories are missing: {}. Stop such a node, and run `raftctl recover inventory` on \
             it. Only if these directories can never start again, pass `--lost {}`",
            Vec::from_iter(missing.iter().map(describe)).join("; "),
            Vec::from_iter(all.into_iter().map(NodeId::to_string)).join(",")
        );
        Err(Error::rejected(Code::UnknownMember, message))
    }
}
