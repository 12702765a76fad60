//! How a new group forms: its initial members exchange incarnations before any of them votes.
//!
//! Every initial member sends its incarnation to all others, until it has durably stored the
//! incarnations of all and knows that all others have too. Only then does it start raft-rs. This
//! keeps a member from voting twice if its directory is wiped meanwhile: it comes back with another
//! incarnation, and every member that has stored the old one refuses it.
//!
//! They also exchange their `machine_version`, so that the lowest is in force from the first entry.
//!
//! A witness takes part in the exchange, but needs no state, and does not begin the log. It joins
//! when a member addresses it, like one that was added.
//!
//! A member stores no incarnation until it knows how the group begins (`bootstrap.rs`). An
//! operator's [`BootstrapChoice`] of that travels with the messages, and a member that hears of a
//! later one begins again. Only a member that has not stored all incarnations accepts one from an
//! operator, so no member can have formed the group with an earlier one.

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::MessageType;

use super::bootstrap::Bootstrap;
use super::roster::Roster;
use super::witness;
use super::{Members, initial_members, tombstone};
use crate::deliberate::{Bug, is_on};
use crate::options::{InitialMember, NodeOptions};
use crate::replica::context::Context;
use crate::replica::data::clock::Tick;
use crate::replica::data::membership::{
    ConfiguredRole, MachineVersion, MemberRecord, Membership, check_witnesses,
};
use crate::replica::data::meta::{
    FounderVersions, Meta, formation_id, have_same_members, members_digest,
};
use crate::replica::data::snapshot::Fetched;
use crate::replica::outbox::{Outbox, Ticket};
use crate::types::charter::generation_of;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_MIN, GroupId, NodeId, RaftId, Uuid};
use crate::types::message::{
    BootstrapChoice, Envelope, MemberKind, PeerIdentity, PeerMessage, PeerRefusal,
};

const WAITS: &str = "this node was not started as an initial member: it waits to be added";
const FORGOTTEN: &str = "the group had formed on this node, and was forgotten there";
const WIPED: &str = "was wiped while the group formed";
const OTHER_LIST: &str = "the nodes were given different lists of initial members";
const OTHER_KIND: &str = "one initial member runs a store or a catalog, and another a program's \
    own state machine. Beside that, `raftctl serve` needs --witness";
const OTHER_STATE: &str = "not all initial members begin with the same backup: give each of them \
    the same `restore_from`, or choose one with `raftctl restore`";

/// The refusal of a member whose group has formed without the data directory that asks.
const GROUP_EXISTS: Code = Code::MembershipInvalid;

/// Sorts after every listed node.
const UNLISTED: NodeId = NodeId::MAX;

type Incarnations = BTreeMap<RaftId, Uuid>;

/// How a replica begins whose group has not formed on this node.
pub enum Unformed {
    /// It is not an initial member, and waits to be added.
    Waiting,
    /// It is a founder, and needs the backup that its charter names first.
    Fetching(Bootstrap),
    Forming(Box<Forming>),
    /// Its charter lets it begin at once, with this membership: see `founding.rs`.
    Founding(Membership),
}

pub struct Forming {
    /// Sorted by node id: member i has raft id i + 1.
    members: Vec<InitialMember>,
    bootstrap: Bootstrap,
    /// That of the members, and of the beginning once that is known.
    digest: Uuid,
    /// The other members that have last said that they do not know the beginning.
    unprepared: BTreeSet<RaftId>,
    /// The incarnations that are stored durably; none while the beginning is not known.
    durable: Incarnations,
    /// The incarnations that are being written to the log.
    writing: Option<(Ticket, Incarnations)>,
    /// The other members that have stored the incarnations of all.
    complete: BTreeSet<RaftId>,
    next_round_at: Tick,
    /// Why another initial member has refused this one, or this one the other.
    refusals: BTreeMap<NodeId, Error>,
    /// When the last conflict with a node that is not listed was seen.
    unlisted_at: Tick,
    /// When a member last said that the group exists, unless one has tried to form it since.
    exists_at: Option<Tick>,
}

/// Begins to form the group, or continues where the node stopped.
pub fn start<C>(cx: &mut Context<C>) -> Unformed {
    let mut members = cx.options.group.initial_members.clone();
    members.sort_by_key(|member| member.node_id);
    let Some(own) = members.iter().position(|member| member.node_id == cx.node_id()) else {
        // A node that joins later may well be started with the same options as the initial members.
        let Meta { incarnation, expects_empty_machine, .. } = cx.meta;
        cx.meta = Meta { expects_empty_machine, ..Meta::new(incarnation) };
        return Unformed::Waiting;
    };
    let is_resumed = cx.raft_id() != RaftId::NONE && !may_restart_formation(cx);
    // A peer's first message carries its incarnation. Until then, any is accepted.
    let others = members.iter().filter(|member| member.node_id != cx.node_id());
    let peers = others.map(|other| (any_incarnation_of(other.node_id), other.address.clone()));
    cx.outbox.set_peers(peers.collect());
    let mut forming = Forming {
        members,
        bootstrap: Bootstrap::default(),
        digest: Uuid::NIL,
        unprepared: BTreeSet::new(),
        durable: Incarnations::new(),
        writing: None,
        complete: BTreeSet::new(),
        next_round_at: 0,
        refusals: BTreeMap::new(),
        unlisted_at: 0,
        exists_at: None,
    };
    if is_resumed {
        cx.meta.formation = Uuid::NIL;
    } else {
        let meta = &mut cx.meta;
        let raft_id = initial_raft_id(own);
        // A catalog may have started a replica here that has never joined its group.
        meta.raft_id = raft_id;
        meta.generation = 0;
        meta.initial_nodes = forming.members.iter().map(|member| member.node_id).collect();
        meta.stored.clear();
    }
    forming.find_bootstrap(cx, is_resumed && is_on(Bug::ForgetTheBackupAtARestart));
    Unformed::Forming(Box::new(forming))
}

/// Whether a group that is still forming starts again with other initial members, or this one as
/// another kind. It may until this member has stored the incarnations of all, since no member can
/// have formed the group before.
pub fn may_restart_formation<C>(cx: &Context<C>) -> bool {
    let meta = &cx.meta;
    let nodes = listed_nodes(cx);
    let is_another =
        !nodes.is_empty() && (nodes != meta.initial_nodes || meta.is_witness != cx.is_witness());
    let is_unformed = meta.formation.is_nil() && meta.stored.len() < meta.initial_nodes.len();
    is_another && is_unformed && meta.incarnation == cx.options.incarnation
}

/// The node ids in `initial_members`, ascending.
pub fn listed_nodes<C>(cx: &Context<C>) -> Vec<NodeId> {
    let listed = cx.options.group.initial_members.iter();
    let mut nodes: Vec<NodeId> = listed.map(|member| member.node_id).collect();
    nodes.sort_unstable();
    nodes
}

/// The beginning.
impl Forming {
    pub fn bootstrap(&self) -> &Bootstrap {
        &self.bootstrap
    }

    fn find_bootstrap<C>(&mut self, cx: &mut Context<C>, ignores_archives: bool) {
        self.digest = members_digest(cx.group_id(), &self.members, None);
        let BootstrapChoice { number, backup } = &cx.meta.choice;
        let options = &cx.options.group;
        // The others may have formed the group, whose first backups would then be found.
        let has_agreed = self.has_stored_all(cx) && cx.meta.members == self.digest;
        let needs_archive =
            options.restore_from.is_some() || options.backup_to.is_some() && !has_agreed;
        match number {
            0 if needs_archive && !ignores_archives => self.bootstrap.fetch(None),
            1.. if !backup.is_empty() && !cx.is_witness() => {
                self.bootstrap.fetch(Some(backup.clone()))
            }
            _ => {
                self.bootstrap.set_known();
                self.take_part(cx);
            }
        }
    }

    /// **Errors**: if the backup that the program has asked for cannot be used, and no other member
    /// could take this one back.
    pub fn on_fetched<C>(&mut self, cx: &mut Context<C>, result: Result<Fetched>) -> Result<()> {
        if self.bootstrap.on_fetched(cx, result) {
            self.take_part(cx);
        }
        let is_asked_for = cx.options.group.restore_from.is_some() && cx.meta.choice.number == 0;
        match self.bootstrap.lasting_error() {
            Some(error) if is_asked_for && self.members.len() == 1 => Err(error.clone()),
            _ => Ok(()),
        }
    }

    fn take_part<C>(&mut self, cx: &mut Context<C>) {
        let backup = cx.options.initial_state.as_deref();
        self.digest = members_digest(cx.group_id(), &self.members, backup);
        cx.meta.members = self.digest;
        self.next_round_at = 0;
        if !cx.meta.stored.is_empty() {
            self.durable = cx.meta.stored.clone();
            return;
        }
        let raft_id = cx.raft_id();
        let meta = &mut cx.meta;
        meta.stored.insert(raft_id, cx.options.incarnation);
        meta.versions.clear();
        let machine_version = cx.options.group.machine_version;
        let feature_level = cx.options.feature_level;
        let is_witness = cx.options.group.witness;
        meta.set_versions(raft_id, FounderVersions { machine_version, feature_level, is_witness });
        self.store(cx);
    }

    /// An operator has chosen the backup with this name, or none if that is empty.
    ///
    /// **Errors**: `GroupExists` if a member may have formed the group.
    pub fn choose<C>(&mut self, cx: &mut Context<C>, backup: String) -> Result<()> {
        let group = cx.group_id();
        let why = if cx.is_witness() {
            "has a witness on this node: ask a full member"
        } else if self.is_left_out() {
            "exists on other nodes, and is left as it is"
        } else if self.has_stored_all(cx) {
            "may exist, since its initial members have agreed on how it begins"
        } else {
            self.adopt(cx, BootstrapChoice { number: cx.meta.choice.number + 1, backup });
            return Ok(());
        };
        Err(Error::rejected(Code::GroupExists, format!("group {group} {why}")))
    }

    /// Begins the exchange again. Nothing is sent until the choice is durable.
    fn adopt<C>(&mut self, cx: &mut Context<C>, choice: BootstrapChoice) {
        let BootstrapChoice { number, backup } = &choice;
        tracing::info!(group = cx.group_id(), number, backup, "the group's beginning is chosen");
        cx.meta.choice = choice;
        cx.options.initial_state = None;
        cx.meta.stored.clear();
        self.durable.clear();
        self.complete.clear();
        self.refusals.clear();
        self.store(cx);
        self.find_bootstrap(cx, false);
    }

    fn has_stored_all<C>(&self, cx: &Context<C>) -> bool {
        cx.meta.stored.len() == self.members.len()
    }
}

/// The exchange.
impl Forming {
    pub fn refusal(&self) -> Option<&Error> {
        self.refusals.values().find(|refusal| refusal.code != GROUP_EXISTS)
    }

    /// Whether a member has said that the group exists without this data directory.
    pub fn is_left_out(&self) -> bool {
        self.exists_at.is_some()
    }

    fn node_of(&self, raft_id: RaftId) -> Option<NodeId> {
        self.members.get(initial_position(raft_id)?).map(|member| member.node_id)
    }

    /// The other members that may not have stored the incarnations of all yet.
    fn incomplete(&self, own: RaftId) -> impl Iterator<Item = (RaftId, NodeId)> + '_ {
        let all = initial_raft_ids().zip(self.members.iter().map(|member| member.node_id));
        all.filter(move |(raft_id, _)| *raft_id != own && !self.complete.contains(raft_id))
    }

    fn store<C>(&mut self, cx: &mut Context<C>) {
        self.writing = Some((cx.sync_meta(), cx.meta.stored.clone()));
    }

    pub fn on_persisted<C>(&mut self, outbox: &Outbox<C>) {
        if let Some((_, stored)) = self.writing.take_if(|(ticket, _)| outbox.is_durable(*ticket)) {
            // The others wait for this member's incarnation, and then for the complete set.
            if self.durable.is_empty() || stored.len() == self.members.len() {
                self.next_round_at = 0;
            }
            self.durable = stored;
        }
    }

    /// Repeats this member's message to those that may still need it, once per heartbeat.
    pub fn repeat<C>(&mut self, cx: &mut Context<C>) {
        self.bootstrap.advance(cx);
        if cx.clock.has_lasted(self.unlisted_at) {
            self.refusals.remove(&UNLISTED);
        }
        if self.exists_at.is_none_or(|at| cx.clock.since(at) > cx.clock.elections(3)) {
            self.refusals.retain(|_, refusal| refusal.code != GROUP_EXISTS);
        }
        if cx.now() < self.next_round_at || self.durable.is_empty() && self.writing.is_some() {
            return;
        }
        self.next_round_at = cx.now() + cx.clock.heartbeat_ticks();
        for to in self.incomplete(cx.raft_id()) {
            send_incarnations(cx, to, self.digest, &self.durable, true);
        }
    }

    /// Handles another initial member's formation message.
    pub fn on_message<C>(&mut self, cx: &mut Context<C>, peer: PeerIdentity, envelope: &Envelope) {
        let PeerMessage::Formation {
            members,
            choice,
            stored,
            answer_wanted,
            machine_version,
            feature_level,
            kind,
            ..
        } = &envelope.body
        else {
            return;
        };
        let from = envelope.from;
        if !have_same_members(*members, self.digest) || self.node_of(from) != Some(peer.node_id) {
            return self.refuse(cx, peer, from, OTHER_LIST);
        }
        if cx.meta.stored.get(&from).is_some_and(|known| *known != peer.incarnation) {
            let reason = format!("the data directory of node {} {WIPED}", peer.node_id);
            cx.refuse(peer, from, PeerRefusal::InitialMembersConflict, &reason);
            self.refusals
                .insert(peer.node_id, Error::rejected(Code::InitialMembersConflict, reason));
            return;
        }
        self.on_forming_peer(peer.node_id);
        if *choice > cx.meta.choice && !self.is_left_out() {
            self.adopt(cx, choice.clone());
        }
        let theirs: Incarnations = stored.iter().copied().collect();
        let is_prepared = *choice == cx.meta.choice && !theirs.is_empty();
        if is_prepared {
            self.unprepared.remove(&from);
        } else {
            self.unprepared.insert(from);
        }
        if !is_prepared || !self.bootstrap.is_known() {
            if theirs.get(&cx.raft_id()).is_none_or(|own| *own == cx.options.incarnation) {
                self.refusals.remove(&peer.node_id);
            }
            return;
        }
        let is_witness = *kind == MemberKind::Witness;
        if !is_witness && !cx.is_witness() {
            if *members != self.digest {
                return self.refuse(cx, peer, from, OTHER_STATE);
            }
            if *kind != kind_of(cx) && *feature_level > 0 {
                return self.refuse(cx, peer, from, OTHER_KIND);
            }
        }
        // A member that has restarted its formation may have a different version than before.
        let versions = FounderVersions {
            machine_version: *machine_version,
            feature_level: *feature_level,
            is_witness,
        };
        if let Err(reason) = self.check_witnesses(cx, from, versions) {
            return self.refuse(cx, peer, from, reason);
        }
        let is_new = cx.meta.stored.insert(from, peer.incarnation).is_none();
        let is_changed = cx.meta.set_versions(from, versions);
        if is_new || is_changed {
            self.store(cx);
        }
        if is_changed {
            self.complete.remove(&from);
        }
        // Their number is not enough: all members must have stored the same incarnations.
        let is_known = theirs.get(&cx.raft_id()) == Some(&cx.options.incarnation);
        if is_known {
            self.refusals.remove(&peer.node_id);
        }
        if theirs.len() == self.members.len() && theirs == cx.meta.stored {
            self.complete.insert(from);
        }
        let has_news = !is_known || self.durable.len() == self.members.len();
        if *answer_wanted && has_news && !self.durable.is_empty() {
            send_incarnations(cx, (from, peer.node_id), self.digest, &self.durable, false);
        }
    }

    /// Why the initial member `from` cannot form a group with those that are stored.
    fn check_witnesses<C>(
        &self,
        cx: &Context<C>,
        from: RaftId,
        theirs: FounderVersions,
    ) -> std::result::Result<(), &'static str> {
        if cx.is_witness() {
            witness::check_supported(cx, theirs.feature_level)?;
        } else if theirs.is_witness {
            witness::check_supported(cx, cx.options.feature_level)?;
        }
        let others = cx.meta.initial_witnesses().filter(|witness| *witness != from).count();
        check_witnesses(self.members.len(), others + usize::from(theirs.is_witness))
    }

    /// A member that forms the group does not have it, whatever it has said before.
    fn on_forming_peer(&mut self, node_id: NodeId) {
        let says_exists = |refusal: &Error| refusal.code == GROUP_EXISTS;
        self.refusals.retain(|of, refusal| *of != node_id || !says_exists(refusal));
        if !self.refusals.values().any(says_exists) {
            self.exists_at = None;
        }
    }

    fn refuse<C>(&mut self, cx: &mut Context<C>, peer: PeerIdentity, to: RaftId, reason: &str) {
        self.on_refused(cx, peer, PeerRefusal::InitialMembersConflict, reason);
        cx.refuse(peer, to, PeerRefusal::InitialMembersConflict, reason);
    }

    pub fn on_refused<C>(
        &mut self,
        cx: &mut Context<C>,
        peer: PeerIdentity,
        refusal: PeerRefusal,
        reason: &str,
    ) {
        let message = format!("node {} refuses this member: {reason}", peer.node_id);
        if self.refusals.is_empty() {
            tracing::warn!(group = cx.group_id(), "{message}");
        }
        // Any node may send a refusal, so those of unlisted nodes share one place.
        let is_listed = self.members.iter().any(|member| member.node_id == peer.node_id);
        if !is_listed {
            self.unlisted_at = cx.now();
        }
        let code = if refusal == PeerRefusal::FormedWithout {
            // It was a mistake, and must not decide a formation after some later disaster.
            if is_listed && cx.meta.choice.number > 0 && !self.has_stored_all(cx) {
                self.adopt(cx, BootstrapChoice::default());
            }
            self.exists_at = Some(cx.now());
            GROUP_EXISTS
        } else {
            Code::InitialMembersConflict
        };
        let key = if is_listed { peer.node_id } else { UNLISTED };
        self.refusals.insert(key, Error::rejected(code, message));
    }

    /// A peer has sent a message in `formation`. If that follows from the incarnations stored here,
    /// the peer knows that all members have stored them. Returns whether it does.
    pub fn on_formed_peer<C>(&mut self, cx: &Context<C>, formation: Uuid) -> bool {
        let has_all = self.durable.len() == self.members.len();
        let is_same = has_all && !cx.is_witness() && self.id(cx) == formation;
        if is_same {
            self.complete.extend(initial_raft_ids().take(self.members.len()));
        }
        is_same
    }

    /// Once all members have stored the incarnations of all, sets the formation in the meta, and
    /// returns the first membership.
    ///
    /// **Errors**: if the program was downgraded after this member had sent its version.
    pub fn finish<C>(&self, cx: &mut Context<C>) -> Result<Option<Membership>> {
        let is_awaited = || self.incomplete(cx.raft_id()).next().is_some();
        let lacks_some = self.durable.len() < self.members.len();
        if lacks_some || cx.is_witness() || is_awaited() && !is_on(Bug::FormBeforeAllHaveStoredAll)
        {
            return Ok(None);
        }
        let mut membership = self.membership(initial_versions(cx));
        for member in &mut membership.members {
            member.is_witness = cx.meta.versions_of(member.raft_id()).is_witness;
        }
        // An operator chooses a beginning, even an empty one, because the group has existed before.
        let is_chosen = cx.meta.choice.number > 0 && !is_on(Bug::StartEmptyWithoutAPredecessor);
        membership.has_predecessor = cx.options.initial_state.is_some() || is_chosen;
        membership.check_machine_version(cx.options.group.machine_version)?;
        cx.meta.formation = self.id(cx);
        Ok(Some(membership))
    }

    fn id<C>(&self, cx: &Context<C>) -> Uuid {
        formation_id(
            cx.meta.members,
            &self.durable,
            initial_versions(cx),
            cx.meta.initial_witnesses(),
        )
    }

    fn membership(&self, versions: FounderVersions) -> Membership {
        let members = initial_raft_ids().zip(&self.members).map(|(raft_id, member)| {
            let incarnation = self.durable.get(&raft_id).copied().unwrap_or(Uuid::NIL);
            (PeerIdentity { node_id: member.node_id, incarnation }, &member.address[..])
        });
        first_membership(members, versions)
    }

    /// A human-readable description of what the formation waits for.
    pub fn describe<C>(&self, cx: &Context<C>, members: &Members) -> String {
        let unmet = initial_raft_ids()
            .zip(&self.members)
            .filter(|(id, _)| *id != cx.raft_id() && !cx.meta.stored.contains_key(id));
        let unmet = unmet.map(|(raft_id, InitialMember { node_id, address })| {
            let cause = members.peers().describe_dial_failure(*node_id);
            match self.refusals.get(node_id) {
                Some(refusal) if cause.is_empty() => refusal.message.clone(),
                None if cause.is_empty() && self.unprepared.contains(&raft_id) => {
                    format!("node {node_id} takes no part yet: its health says why")
                }
                None if cause.is_empty() => format!(
                    "node {node_id} at {address} has not been reached, or has not started this group"
                ),
                _ => format!("node {node_id} at {address} has not been reached{cause}"),
            }
        });
        let mut causes: Vec<String> = unmet.collect();
        if causes.is_empty() {
            causes.extend(self.incomplete(cx.raft_id()).map(|(_, node)| {
                if self.refusals.contains_key(&node) {
                    format!("node {node} and this member are in conflict")
                } else {
                    format!("node {node} has not reached all the others")
                }
            }));
        }
        causes.extend(self.describe_wrong_address(&cx.options.node));
        causes.extend(self.refusals.get(&UNLISTED).map(|refusal| refusal.message.clone()));
        causes.join("; ")
    }

    /// The usual reason why initial members do not connect: this node is not at its listed address.
    fn describe_wrong_address(&self, options: &NodeOptions) -> Option<String> {
        let NodeOptions { node_id, advertised_address: actual, .. } = options;
        let listed = &self.members.iter().find(|member| member.node_id == *node_id)?.address;
        // Only the ports are compared: different names and addresses may mean the same host.
        let is_elsewhere = listed.rsplit(':').next() != actual.rsplit(':').next();
        (is_elsewhere && !actual.is_empty()).then(|| {
            format!(
                "`initial_members` says that node {node_id} is at {listed}, but it is at {actual}"
            )
        })
    }
}

/// The membership with which a group begins. `voters` are sorted by node id, and have addresses.
pub(super) fn first_membership<'a>(
    voters: impl Iterator<Item = (PeerIdentity, &'a str)>,
    versions: FounderVersions,
) -> Membership {
    let version = versions.machine_version;
    let member = |(raft_id, (node, address))| {
        let mut member = MemberRecord::new(raft_id, node, address, ConfiguredRole::Voter);
        // A member that supports a newer version introduces itself later.
        member.machine_version = version;
        member
    };
    let members: Vec<MemberRecord> = initial_raft_ids().zip(voters).map(member).collect();
    let mut membership = Membership::new(initial_raft_id(members.len()));
    membership.members = members;
    membership.feature_level = versions.feature_level.max(FEATURE_LEVEL_MIN);
    if version != 0 {
        membership.machine_versions.push(MachineVersion { since: 0, version });
    }
    membership
}

/// The initial member that campaigns at once, so that a new group need not wait for an election
/// timeout. It differs between groups, so that the nodes share the leadership.
pub fn first_candidate(group_id: GroupId, membership: &Membership) -> Option<RaftId> {
    let count = membership.full_ids().count().max(1) as u64;
    membership.full_ids().nth((group_id.wrapping_sub(1) % count) as usize)
}

/// The versions that are in force from the first entry on.
fn initial_versions<C>(cx: &Context<C>) -> FounderVersions {
    let mut versions = not_below_backup(cx, cx.meta.common_versions());
    if versions.machine_version != 0 && is_on(Bug::BeginAtVersionZero) {
        versions.machine_version = 0;
    }
    versions
}

/// The state of a backup may need the versions that were in force then.
pub(super) fn not_below_backup<C>(cx: &Context<C>, versions: FounderVersions) -> FounderVersions {
    let Some(backup) = &cx.options.initial_state else { return versions };
    FounderVersions {
        machine_version: versions.machine_version.max(backup.machine_version),
        feature_level: versions.feature_level.max(backup.feature_level),
        ..versions
    }
}

/// The raft id of the initial member at `position`, in the order of their node ids.
pub(super) fn initial_raft_id(position: usize) -> RaftId {
    RaftId::new(position as u64 + 1)
}

/// The inverse of [`initial_raft_id`].
fn initial_position(raft_id: RaftId) -> Option<usize> {
    usize::try_from(raft_id.raw().checked_sub(1)?).ok()
}

fn initial_raft_ids() -> impl Iterator<Item = RaftId> {
    (0..).map(initial_raft_id)
}

fn any_incarnation_of(node_id: NodeId) -> PeerIdentity {
    PeerIdentity { node_id, incarnation: Uuid::NIL }
}

fn kind_of<C>(cx: &Context<C>) -> MemberKind {
    match (cx.is_witness(), cx.options.is_built_in) {
        (true, _) => MemberKind::Witness,
        (false, true) => MemberKind::BuiltIn,
        (false, false) => MemberKind::Program,
    }
}

fn send_incarnations<C>(
    cx: &mut Context<C>,
    (to, node_id): (RaftId, NodeId),
    members: Uuid,
    stored: &Incarnations,
    answer_wanted: bool,
) {
    let body = PeerMessage::Formation {
        members,
        choice: cx.meta.choice.clone(),
        incarnation: cx.options.incarnation,
        stored: stored.iter().map(|(raft_id, incarnation)| (*raft_id, *incarnation)).collect(),
        answer_wanted,
        machine_version: cx.meta.versions_of(cx.raft_id()).machine_version,
        feature_level: cx.meta.versions_of(cx.raft_id()).feature_level,
        kind: kind_of(cx),
    };
    cx.send_as(Uuid::NIL, cx.raft_id(), (any_incarnation_of(node_id), to), body);
}

/// Answers a node that is forming the group, while this replica waits to be added.
pub fn answer_while_waiting<C>(cx: &mut Context<C>, peer: PeerIdentity, from: RaftId) {
    if cx.meta.is_fenced() {
        return cx.refuse(peer, from, PeerRefusal::FormedWithout, "the group is being recovered");
    }
    let reason = if cx.meta.is_tombstone() { FORGOTTEN } else { WAITS };
    cx.refuse(peer, from, PeerRefusal::InitialMembersConflict, reason);
}

/// Answers a node that is forming the group, which has formed here already.
pub fn answer_when_formed<C>(
    cx: &mut Context<C>,
    roster: &Roster<'_>,
    peer: PeerIdentity,
    from: RaftId,
    answer_wanted: bool,
) {
    if cx.meta.stored.get(&from) == Some(&peer.incarnation) {
        if !answer_wanted {
            return;
        }
        let node_id = initial_position(from).and_then(|at| cx.meta.initial_nodes.get(at)).copied();
        if let Some(node_id) = node_id {
            send_incarnations(cx, (from, node_id), cx.meta.members, &cx.meta.stored.clone(), false);
        }
        return;
    }
    let reason = if !roster.hears_leader() {
        "the group has no leader, and takes no node back without one"
    } else if roster.membership().of_node(peer.node_id).next().is_none() {
        "it is not a member of the group"
    } else if cx.options.group.refuse_emptied_nodes {
        "the group has `refuse_emptied_nodes`"
    } else if !cx.options.node.has_credentials() {
        "connections are plain, and prove nothing without `cluster_key` or `certificate`"
    } else {
        "the group takes it back by itself, as a new member"
    };
    cx.refuse(peer, from, PeerRefusal::FormedWithout, reason);
}

/// Takes the raft id and the formation from a message that addresses this node as a member, and
/// returns whether `envelope` is one. A replica that is forming does the same: its initial members
/// are then a leftover from before its directory was emptied.
///
/// **Errors**: `InitialMembersConflict` if the list of initial members has only this node.
pub fn join<C>(cx: &mut Context<C>, peer: PeerIdentity, envelope: &Envelope) -> Result<bool> {
    let is_invitation =
        names_a_member(envelope) && !envelope.formation.is_nil() && envelope.to != RaftId::NONE;
    if !is_invitation || tombstone::refuses(cx, peer, envelope) {
        return Ok(false);
    }
    initial_members::check_joining(&cx.options.group)?;
    let node = cx.options.node.node_id;
    tracing::info!(node, group = cx.group_id(), "this node was added to the group");
    cx.options.initial_state = None;
    cx.meta.choice = BootstrapChoice::default();
    cx.meta.raft_id = envelope.to;
    cx.meta.formation = envelope.formation;
    cx.meta.generation = generation_of(envelope.formation);
    cx.meta.initial_nodes.clear();
    cx.meta.stored.clear();
    cx.sync_meta();
    Ok(true)
}

/// Whether the sender of a message counts the recipient as a member. Leaders and candidates do,
/// since they address only members of a committed configuration. Candidates matter because the
/// leader that added a voter may fail before the voter hears of it, and its vote may be needed.
pub fn names_a_member(envelope: &Envelope) -> bool {
    use MessageType::{MsgRequestPreVote, MsgRequestVote};
    is_from_leader(envelope)
        || matches!(envelope.raft_type(), Some(MsgRequestPreVote | MsgRequestVote))
}

pub fn is_from_leader(envelope: &Envelope) -> bool {
    matches!(envelope.raft_type(), Some(MessageType::MsgAppend | MessageType::MsgHeartbeat))
}
