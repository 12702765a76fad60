//! A group that has lost the majority of its members for good goes on with one of those that are left.
//!
//! Its log gets a record that makes this replica the only member, and a new formation. The other members keep the old formation.
//! So they cannot disturb the group, and stop when they meet it. If they have gone on by themselves for a while, both sides warn.

use raft::eraftpb::{EntryType, MessageType};

use super::conf_change::ConfChange;
use super::core::Replica;
use super::membership::{ConfiguredRole, Membership};
use super::meta::{recovered_formation_id, Meta};
use super::start::FOLD_BYTES_MAX;
use crate::deliberate::{is_on, Bug};
use crate::error::{Code, Error, Result};
use crate::ids::{NodeId, RaftId, Uuid};
use crate::log::{EntryReader, HardState, Record, RecoveredGroup};
use crate::message::{Envelope, PeerIdentity, PeerMessage};
use crate::status::Member;

const RECOVERED_WITHOUT: &str =
    "the group lost its majority and was recovered without this member, which may hold entries that the group does \
     not have. Look at what you need of its state. Then stop the node, run `raftctl forget-group`, start it, and add it again";

/// What the log of a stopped node says about a group.
#[derive(Clone, Debug)]
pub struct HeldGroup {
    /// 0 if the node waited to be added.
    pub raft_id: RaftId,
    pub formation: Uuid,
    /// The formations that the group had before it was recovered from the loss of its majority.
    pub former_formations: Vec<Uuid>,
    pub members: Vec<Member>,
}

impl HeldGroup {
    pub fn of(group: &RecoveredGroup) -> Result<HeldGroup> {
        if group.meta.is_empty() {
            let (formation, members) = (Uuid::NIL, Vec::new());
            return Ok(HeldGroup { raft_id: 0, formation, former_formations: Vec::new(), members });
        }
        let Meta { raft_id, formation, former_formations, .. } = Meta::from_bytes(&group.meta)?;
        let members = match group.membership.is_empty() {
            true => Vec::new(),
            false => Membership::from_bytes(&group.membership)?.to_public(),
        };
        Ok(HeldGroup { raft_id, formation, former_formations, members })
    }
}

/// The records that make this node the only member of a group. Everything in its log counts as committed from then on.
///
/// **Errors**: `MembershipInvalid` if the node is no member of the group, or the group never formed; those of `reader`.
pub fn recover_alone(
    group: &RecoveredGroup,
    reader: &dyn EntryReader,
    node_id: NodeId,
) -> Result<Vec<Record>> {
    let refuse = |message: &str| Error::rejected(Code::MembershipInvalid, message);
    if group.meta.is_empty() || group.membership.is_empty() {
        return Err(refuse("the group has never formed on this node: use `raftctl forget-group`"));
    }
    if group.unrestored.is_some_and(|(snapshot, _)| !snapshot.is_nil()) {
        let message = "this node was restoring a snapshot: recover the group on another one, if there is any, or \
                       start this node for long enough to finish";
        return Err(refuse(message));
    }
    let mut meta = Meta::from_bytes(&group.meta)?;
    let mut membership = Membership::from_bytes(&group.membership)?;
    if let Some(newest) = newest_in_log(group, reader)? {
        // Its versions and skipped entries may have been in force. This node goes on even if it was about to be removed.
        let names_it = newest.get(meta.raft_id).is_some();
        let members = if names_it { newest.members.clone() } else { membership.members };
        membership = Membership { members, ..newest };
    }
    membership.members.retain(|member| member.raft_id == meta.raft_id && member.node_id == node_id);
    let [own] = &mut membership.members[..] else {
        return Err(refuse("this node is no member of the group any more"));
    };
    (own.role, own.outgoing) = (ConfiguredRole::Voter as i32, false);
    let end = (group.last_index, group.last_term());
    meta.former_formations.push(meta.formation);
    meta.formation = recovered_formation_id(meta.formation, meta.incarnation, end);
    // No entry says that the others have left, so new members must begin behind this point.
    meta.repaired_index = group.last_index + 1;
    // There is no other state to wait for.
    (meta.skipped_index, meta.state_since) = (0, 0);
    // The former initial members must not take this replica for one of them, and form the old group anew.
    meta.initial_nodes.clear();
    meta.stored.clear();
    meta.members = Uuid::NIL;
    let membership =
        Record::Membership { index: group.last_index, membership: membership.to_bytes() };
    let term = group.hard_state.term.max(group.last_term()) + 1;
    let hard_state = HardState { term, vote: 0, commit: group.last_index };
    // The formation comes first: an interrupted recovery must not leave a second quorum within the old one.
    Ok(vec![Record::Meta(meta.to_bytes()), Record::HardState(hard_state), membership])
}

/// The membership of the last configuration entry behind the one that the log has recorded.
fn newest_in_log(group: &RecoveredGroup, reader: &dyn EntryReader) -> Result<Option<Membership>> {
    let (mut newest, mut next) = (None, group.membership_index.max(group.compacted_index) + 1);
    while next <= group.last_index {
        let entries = reader.read(next, group.last_index + 1, FOLD_BYTES_MAX)?;
        let last = entries.iter().rfind(|entry| entry.entry_type != EntryType::EntryNormal);
        if let Some(entry) = last.filter(|_| !is_on(Bug::RecoverWithAnOldMembership)) {
            newest = Some(ConfChange::from_bytes(&entry.data)?.1);
        }
        next += entries.len() as u64;
    }
    Ok(newest)
}

/// After so many election timeouts with a leader, a group has not lost its majority.
const LIVING_ELECTIONS: u64 = 10;

impl<C> Replica<C> {
    /// A member says that the group was recovered without this one. That stops the members that come back. But if somebody has
    /// recovered a node of a group that was well, the others go on.
    pub(super) fn recovered_without(&mut self, peer: PeerIdentity, message: &str) {
        let patience = LIVING_ELECTIONS * self.options.node.election_ticks;
        let lives = self.first_leader_at.is_some_and(|since| self.now - since >= patience);
        if !lives || is_on(Bug::StopForAMistakenRecovery) {
            return self.fail(Error::rejected(Code::WrongIdentity, message));
        }
        self.runs_twice(peer.node_id);
    }

    /// The recovered group and the former one both have a leader. Only a person can say which one counts.
    fn runs_twice(&mut self, node: NodeId) {
        let message = format!(
            "the group runs twice since `raftctl recover`, and node {node} is on the other side. Both may have acknowledged writes: \
             stop the clients, back up both sides, and decide which one to keep"
        );
        self.drop_message(&message);
        let until = self.now + LIVING_ELECTIONS * self.options.node.election_ticks;
        self.trouble.second_group = Some((until, Error::rejected(Code::WrongIdentity, message)));
    }

    /// Tells a member of a former formation that the group goes on without it.
    pub(super) fn refuse_former_member(&mut self, peer: PeerIdentity, envelope: &Envelope) {
        let message = RECOVERED_WITHOUT.to_string();
        let answer = Envelope {
            group_id: envelope.group_id,
            formation: envelope.formation,
            from: self.meta.raft_id,
            to: envelope.from,
            to_incarnation: peer.incarnation,
            body: PeerMessage::Refused { code: Code::WrongIdentity, message },
        };
        self.out.messages.push((peer.node_id, answer));
        match &envelope.body {
            PeerMessage::Raft(message) if message.get_msg_type() == MessageType::MsgHeartbeat => {
                self.runs_twice(peer.node_id)
            }
            _ => self.drop_message("the group was recovered without its sender"),
        }
    }
}
