//! How a new group forms: its initial members get to know each other before anyone votes.
//!
//! Every initial member sends its incarnation to all others, until it has durably stored the incarnations of
//! all and knows that all others have too. Only then does it start raft-rs. This keeps a member from voting
//! twice if its directory is wiped meanwhile: it comes back with another incarnation, and everyone who
//! stored the old one refuses it.
//!
//! They also exchange their `machine_version`, so that the lowest one is in force from the first entry on.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::core::{Phase, Replica, ReplicaOptions};
use super::event::InitialState;
use super::membership::{ConfiguredRole, MachineVersion, Member, Membership};
use super::meta::{formation_id, have_same_members, members_digest, Meta};
use super::removal::Removal;
use super::start;
use crate::deliberate::{is_on, Bug};
use crate::log::Record;
use crate::options::InitialMember;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{
    NodeId, RaftId, Uuid, FEATURE_LEVEL_MIN, FEATURE_LEVEL_SKIPS_AND_VERSIONS,
};
use crate::types::message::{Envelope, PeerIdentity, PeerMessage};

const WAITS: &str = "this node was not started as an initial member: it waits to be added";
const FORGOTTEN: &str = "the group had formed on this node, and was forgotten there (`raftctl forget-group`): this node never forms \
    it again. Add the node to the running group, or form a group with another id";
const WIPED: &str = "was wiped while the group formed: stop all initial members, and if `raftctl inspect` shows no voters on any, \
    run `raftctl forget-group` on each";
const OTHER_LIST: &str = "the nodes were given different lists of initial members";
const OTHER_STATE: &str = "not all initial members begin with the same backup: \
     start the group on each of them with the same `restore_from` and `restore_index`";

pub struct Forming {
    /// Sorted by node id: member i has raft id i + 1.
    members: Vec<InitialMember>,
    /// The incarnations that are stored durably.
    durable: BTreeMap<RaftId, Uuid>,
    /// The incarnations that are being written to the log, and the number of the effects with that record.
    writing: Option<(u64, BTreeMap<RaftId, Uuid>)>,
    /// The other members that have stored the incarnations of all.
    complete: BTreeSet<RaftId>,
    next_round: u64,
    /// Why another initial member has refused this one, or this one another.
    pub refusal: Option<Error>,
}

impl Forming {
    fn node_of(&self, raft_id: RaftId) -> Option<NodeId> {
        let position = usize::try_from(raft_id.checked_sub(1)?).ok()?;
        self.members.get(position).map(|member| member.node_id)
    }

    /// The nodes that may not have stored the incarnations of all yet.
    pub fn missing(&self, own: RaftId) -> Vec<NodeId> {
        let is_missing = |raft_id: &RaftId| !self.complete.contains(raft_id);
        self.others(own).filter(is_missing).filter_map(|raft_id| self.node_of(raft_id)).collect()
    }

    /// The initial members whose incarnations are not among the `stored` ones.
    pub fn unmet<'a>(
        &'a self,
        stored: &'a BTreeMap<RaftId, Uuid>,
    ) -> impl Iterator<Item = &'a InitialMember> {
        let members = (1..).zip(&self.members);
        members.filter(|(raft_id, _)| !stored.contains_key(raft_id)).map(|(_, member)| member)
    }

    fn others(&self, own: RaftId) -> impl Iterator<Item = RaftId> {
        (1..=self.members.len() as u64).filter(move |raft_id| *raft_id != own)
    }

    fn membership(&self, version: u64) -> Membership {
        let member = |(position, member): (usize, &InitialMember)| {
            let raft_id = position as u64 + 1;
            let incarnation = self.durable.get(&raft_id).copied().unwrap_or(Uuid::NIL);
            Member {
                raft_id,
                node_id: member.node_id,
                incarnation: Bytes::copy_from_slice(&incarnation.0),
                address: member.address.clone(),
                role: ConfiguredRole::Voter as i32,
                outgoing: false,
                text: String::new(),
                // A member that understands more introduces itself later.
                machine_version: version,
            }
        };
        let mut membership = Membership {
            next_raft_id: self.members.len() as u64 + 1,
            members: self.members.iter().enumerate().map(member).collect(),
            last_user_index: None,
            // The leader learns later, from heartbeat responses, whether the members support more.
            feature_level: FEATURE_LEVEL_MIN,
            skipped: Vec::new(),
            machine_versions: Vec::new(),
        };
        if version != 0 {
            // All members support the level, since each has sent a version.
            membership.feature_level = FEATURE_LEVEL_SKIPS_AND_VERSIONS;
            membership.machine_versions.push(MachineVersion { since: 0, version });
        }
        membership
    }
}

/// Starts a replica whose group has not formed on this node. An initial member forms it, once it has the backup that the options
/// name. Any other node waits to be added.
pub fn start<C>(replica: &mut Replica<C>) {
    let ReplicaOptions { group, node, initial_state, .. } = &replica.options;
    let is_named = group.initial_members.iter().any(|member| member.node_id == node.node_id);
    let is_resumed = is_named && replica.meta.raft_id != 0 && !may_begin_anew(replica);
    let lacks_backup = is_named && group.restore_from.is_some() && initial_state.is_none();
    if lacks_backup && !(is_resumed && is_on(Bug::ForgetTheBackupAtARestart)) {
        replica.phase = Phase::Fetching(None);
    } else if is_resumed {
        resume(replica);
    } else {
        begin(replica);
    }
}

fn begin<C>(replica: &mut Replica<C>) {
    let mut members = replica.options.group.initial_members.clone();
    members.sort_by_key(|member| member.node_id);
    let own = members.iter().position(|member| member.node_id == replica.options.node.node_id);
    let Some(own) = own else {
        // A node that joins later may well be started with the same options as the initial members.
        let Meta { incarnation, expects_empty_machine, .. } = replica.meta;
        replica.meta = Meta { expects_empty_machine, ..Meta::new(incarnation) };
        return;
    };
    let raft_id = own as u64 + 1;
    replica.meta.raft_id = raft_id;
    replica.meta.initial_nodes = members.iter().map(|member| member.node_id).collect();
    replica.meta.stored = BTreeMap::from([(raft_id, replica.options.incarnation)]);
    replica.meta.versions.clear();
    replica.meta.set_version(raft_id, replica.options.group.machine_version);
    replica.meta.members = digest(replica, &members);
    enter(replica, members, BTreeMap::new());
    replica.store_incarnations();
}

/// Whether a group that is still forming may start again with other initial members. It may until this
/// member has stored the incarnations of all. Before that it cannot have told anyone that it has, so nobody
/// can have formed the group.
pub fn may_begin_anew<C>(replica: &Replica<C>) -> bool {
    let (meta, options) = (&replica.meta, &replica.options);
    let mut nodes: Vec<NodeId> = options.group.initial_members.iter().map(|m| m.node_id).collect();
    nodes.sort_unstable();
    let is_another = !nodes.is_empty() && nodes != meta.initial_nodes;
    let unformed = meta.formation.is_nil() && meta.stored.len() < meta.initial_nodes.len();
    is_another && unformed && meta.incarnation == options.incarnation
}

/// Continues to form a group that was still forming when the node stopped.
fn resume<C>(replica: &mut Replica<C>) {
    let mut members = replica.options.group.initial_members.clone();
    members.sort_by_key(|member| member.node_id);
    replica.meta.formation = Uuid::NIL;
    replica.meta.members = digest(replica, &members);
    let stored = replica.meta.stored.clone();
    enter(replica, members, stored);
}

fn digest<C>(replica: &Replica<C>, members: &[InitialMember]) -> Uuid {
    let options = &replica.options;
    members_digest(options.group.group_id, members, options.initial_state.as_ref())
}

fn enter<C>(
    replica: &mut Replica<C>,
    members: Vec<InitialMember>,
    durable: BTreeMap<RaftId, Uuid>,
) {
    let own = replica.options.node.node_id;
    let others = members.iter().filter(|member| member.node_id != own);
    let peers = others.map(|member| {
        // The peer's first message says which incarnation it has. Until then, any will do.
        let identity = PeerIdentity { node_id: member.node_id, incarnation: Uuid::NIL };
        (identity, member.address.clone())
    });
    replica.out.peers = Some(peers.collect());
    replica.phase = Phase::Forming(Forming {
        members,
        durable,
        writing: None,
        complete: BTreeSet::new(),
        next_round: 0,
        refusal: None,
    });
}

impl<C> Replica<C> {
    /// Whether the driver has to copy the backup that `restore_from` names into the snapshot store, and then step
    /// [`super::Event::BackupFetched`]. Meanwhile a running group may add this node: its directory may only have been emptied.
    pub fn awaits_backup(&self) -> bool {
        matches!(self.phase, Phase::Fetching(None))
    }

    pub(super) fn backup_fetched(&mut self, result: Result<InitialState>) {
        if !self.awaits_backup() {
            return;
        }
        match result {
            Ok(initial_state) => {
                self.options.initial_state = Some(initial_state);
                start(self);
            }
            // No other node can take back the only initial member.
            Err(error) if self.options.group.initial_members.len() == 1 => self.fail(error),
            Err(error) => {
                tracing::error!(group = self.options.group.group_id, "{error}");
                self.phase = Phase::Fetching(Some(error));
            }
        }
    }

    fn store_incarnations(&mut self) {
        let Phase::Forming(forming) = &mut self.phase else { return };
        self.out.records.push(Record::Meta(self.meta.to_bytes()));
        self.out.must_sync = true;
        self.persist.requires_sync();
        forming.writing = Some((self.persist.next_number(), self.meta.stored.clone()));
    }

    /// Records up to `number` are durable.
    pub(super) fn forming_persisted(&mut self, number: u64) {
        let Phase::Forming(forming) = &mut self.phase else { return };
        let is_durable = forming.writing.as_ref().is_some_and(|(needed, _)| *needed <= number);
        if let Some((_, stored)) = forming.writing.take_if(|_| is_durable) {
            forming.durable = stored;
            forming.next_round = 0;
        }
    }

    /// Repeats this member's own message to those that may still need it, and begins the group once all
    /// members have stored all incarnations.
    pub(super) fn form(&mut self) {
        self.tell_round();
        self.try_form();
    }

    fn tell_round(&mut self) {
        let Phase::Forming(forming) = &mut self.phase else { return };
        if self.now < forming.next_round || forming.durable.is_empty() {
            return;
        }
        forming.next_round = self.now + self.options.node.heartbeat_ticks;
        let own = self.meta.raft_id;
        let wanting = forming.others(own).filter(|raft_id| !forming.complete.contains(raft_id));
        for raft_id in wanting.collect::<Vec<_>>() {
            self.tell_formation(raft_id, true);
        }
    }

    /// Begins the group if `formation`, which a peer has sent, is the id that follows from the incarnations
    /// that this member has durably stored. The peer then knows that all members have stored them. Returns
    /// whether raft-rs runs now.
    pub(super) fn learns_formation(&mut self, formation: Uuid) -> bool {
        let version = self.initial_version();
        let Phase::Forming(forming) = &mut self.phase else { return false };
        let knows_all = forming.durable.len() == forming.members.len();
        if !knows_all || formation_id(self.meta.members, &forming.durable, version) != formation {
            return false;
        }
        forming.complete = forming.others(self.meta.raft_id).collect();
        self.try_form();
        self.raft.is_some()
    }

    /// Begins the group once all have stored the incarnations of all.
    fn try_form(&mut self) {
        let Phase::Forming(forming) = &self.phase else { return };
        let members = forming.members.len();
        if forming.durable.len() < members {
            return;
        }
        let lacks_some = forming.complete.len() + 1 < members;
        if lacks_some && !is_on(Bug::FormBeforeAllHaveStoredAll) {
            return;
        }
        let version = self.initial_version();
        let membership = forming.membership(version);
        if let Err(error) = membership.check_machine_version(self.options.group.machine_version) {
            // The program was replaced by an older one after this member had sent its version.
            return self.fail(error);
        }
        self.meta.formation = formation_id(self.meta.members, &forming.durable, version);
        if let Err(error) = start::begin_group(self, membership) {
            self.fail(error);
        }
    }

    /// The version of the state machine that is in force from the first entry on. It is never below that of a backup.
    fn initial_version(&self) -> u64 {
        let restored = self.options.initial_state.as_ref().map_or(0, |state| state.machine_version);
        let version = self.meta.initial_version().max(restored);
        if version != 0 && is_on(Bug::BeginAtVersionZero) {
            return 0;
        }
        version
    }

    fn tell_formation(&mut self, to: RaftId, answer_wanted: bool) {
        let stored = match &self.phase {
            Phase::Forming(forming) => &forming.durable,
            // A member that is still forming needs the complete list.
            _ => &self.meta.stored,
        };
        let stored = stored.iter().map(|(raft_id, incarnation)| (*raft_id, *incarnation)).collect();
        let incarnation = self.options.incarnation;
        let members = self.meta.members;
        let machine_version = self.meta.version_of(self.meta.raft_id);
        let body =
            PeerMessage::Formation { members, incarnation, stored, answer_wanted, machine_version };
        let node = match &self.phase {
            Phase::Forming(forming) => forming.node_of(to),
            _ => self.meta.initial_nodes.get(to as usize - 1).copied(),
        };
        let Some(node) = node else { return };
        let envelope = Envelope {
            group_id: self.options.group.group_id,
            formation: Uuid::NIL,
            from: self.meta.raft_id,
            to,
            to_incarnation: Uuid::NIL,
            body,
        };
        self.out.messages.push((node, envelope));
    }

    /// Handles what another initial member says about itself, and about the incarnations that it has stored.
    pub(super) fn on_formation(&mut self, peer: PeerIdentity, envelope: &Envelope) {
        let PeerMessage::Formation { members, incarnation, stored, answer_wanted, machine_version } =
            &envelope.body
        else {
            return;
        };
        let from = envelope.from;
        if *incarnation != peer.incarnation || from == 0 || from == self.meta.raft_id {
            return self.drop_message("a formation message contradicts its connection");
        }
        match &self.phase {
            Phase::Fetching(_) | Phase::Removed(_) | Phase::Stopped => {}
            Phase::Waiting => {
                let reason = if self.meta.is_tombstone() { FORGOTTEN } else { WAITS };
                self.refuse_peer(peer, from, Code::InitialMembersConflict, reason);
            }
            Phase::Active => {
                let known = self.meta.stored.get(&from) == Some(incarnation);
                if !known {
                    let reason = format!(
                        "the group exists already, without this data directory. {}",
                        self.way_back(peer)
                    );
                    self.refuse_peer(peer, from, Code::InitialMembersConflict, &reason);
                } else if *answer_wanted {
                    self.tell_formation(from, false);
                }
            }
            Phase::Forming(forming) => {
                if *members != self.meta.members || forming.node_of(from) != Some(peer.node_id) {
                    let is_same_list = have_same_members(*members, self.meta.members);
                    let reason = if is_same_list { OTHER_STATE } else { OTHER_LIST };
                    self.on_refused(peer, from, Code::InitialMembersConflict, reason);
                    return self.refuse_peer(peer, from, Code::InitialMembersConflict, reason);
                }
                if self.meta.stored.get(&from).is_some_and(|known| known != incarnation) {
                    let reason = format!("the data directory of node {} {WIPED}", peer.node_id);
                    self.refuse_peer(peer, from, Code::InitialMembersConflict, &reason);
                    if let Phase::Forming(forming) = &mut self.phase {
                        forming.refusal =
                            Some(Error::rejected(Code::InitialMembersConflict, reason));
                    }
                    return;
                }
                self.meet(from, (*incarnation, *machine_version), stored, *answer_wanted);
            }
        }
    }

    /// How a node that is forming the group again gets into the one that exists.
    fn way_back(&self, peer: PeerIdentity) -> &'static str {
        if !self.hears_leader() {
            "It has no leader, and takes no node back without one. If a majority has lost its disks, bring one back, or see \
             `raftctl recover`"
        } else if self.membership.of_node(peer.node_id).next().is_none() {
            "This node is no member of it: use `raftctl add`"
        } else {
            "It takes the node back by itself if connections are protected (`cluster_key`); else add the node as a new member, and \
             remove the old one (`raftctl replace`)"
        }
    }

    fn meet(
        &mut self,
        from: RaftId,
        (incarnation, version): (Uuid, u64),
        stored: &[(RaftId, Uuid)],
        answer_wanted: bool,
    ) {
        let is_new = self.meta.stored.insert(from, incarnation).is_none();
        // A member that has begun anew may have another version than before.
        let is_changed = self.meta.set_version(from, version);
        if is_new || is_changed {
            self.store_incarnations();
        }
        let Phase::Forming(forming) = &mut self.phase else { return };
        if is_changed {
            forming.complete.remove(&from);
        }
        let theirs: BTreeMap<RaftId, Uuid> = stored.iter().copied().collect();
        // Compare the incarnations, not only their number: all members must have stored the same ones.
        if theirs.len() == forming.members.len() && theirs == self.meta.stored {
            forming.complete.insert(from);
        }
        if answer_wanted && !forming.durable.is_empty() {
            self.tell_formation(from, false);
        }
    }

    /// Tells a peer that the group will never accept it as the member that it claims to be.
    pub(super) fn refuse_peer(&mut self, peer: PeerIdentity, to: RaftId, code: Code, reason: &str) {
        self.refuse(peer, (self.meta.formation, self.meta.raft_id, to), code, reason);
    }

    /// Refuses a message in the name of the member that it was addressed to, which this replica is not.
    pub(super) fn refuse_sender(
        &mut self,
        peer: PeerIdentity,
        envelope: &Envelope,
        code: Code,
        reason: &str,
    ) {
        self.refuse(peer, (envelope.formation, envelope.to, envelope.from), code, reason);
    }

    fn refuse(
        &mut self,
        peer: PeerIdentity,
        (formation, from, to): (Uuid, RaftId, RaftId),
        code: Code,
        reason: &str,
    ) {
        // The peer repeats its message at every tick, until a person acts.
        self.refusals_sent += 1;
        if self.refusals_sent.is_power_of_two() {
            tracing::warn!(
                group = self.options.group.group_id,
                node = peer.node_id,
                count = self.refusals_sent,
                "a message is refused: {reason}"
            );
        }
        let body = PeerMessage::Refused { code, message: reason.to_string() };
        let envelope = Envelope {
            group_id: self.options.group.group_id,
            formation,
            from,
            to,
            to_incarnation: peer.incarnation,
            body,
        };
        self.out.messages.push((peer.node_id, envelope));
    }

    /// Handles a [`PeerMessage::Refused`] of the member `from`.
    pub(super) fn on_refused(
        &mut self,
        peer: PeerIdentity,
        from: RaftId,
        code: Code,
        message: &str,
    ) {
        let message: String = message.chars().take(512).collect();
        match (&mut self.phase, code) {
            (Phase::Forming(forming), Code::InitialMembersConflict) => {
                let message = format!("node {} refuses this member: {message}", peer.node_id);
                if forming.refusal.is_none() {
                    tracing::warn!(group = self.options.group.group_id, "{message}");
                }
                forming.refusal = Some(Error::rejected(code, message));
            }
            (Phase::Active, Code::WrongIdentity) => self.recovered_without(peer),
            (Phase::Active, Code::GroupExists) => self.warn_of_rival(&message, Some(from)),
            (Phase::Active, Code::GroupNotFound) => self.member_forgotten(from),
            (Phase::Active | Phase::Removed(_), Code::Removed) => self.removal_confirmed_by(from),
            (Phase::Removed(_), Code::UnknownMember) => self.removed(Removal::Confirmed),
            _ => self.drop_message("a refusal that makes no sense"),
        }
    }
}
