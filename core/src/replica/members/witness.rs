//! A witness votes and keeps the log, but has no state machine, and no snapshot.
//!
//! Its log reaches back to what every full voter has, so that it can bring them up to date if it
//! must lead. The leader lets it drop or skip only such entries, and gives no vote otherwise. So a
//! promotion first marks its learner, from which entry on the witness keeps its log for that too.
//!
//! A node is a witness because it runs the group as one. It says so in its reports, and the leader
//! records that in the membership before the witness gets a log or a vote.

use super::{ChangeHandler, Reports, Roster};
use crate::deliberate::{Bug, is_on};
use crate::replica::context::Context;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::membership::{ConfiguredRole, MemberRecord, Membership};
use crate::replica::data::snapshot::FORMATION_INDEX;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_STANDBYS, FEATURE_LEVEL_WITNESSES, Index, RaftId};
use crate::types::message::PeerMessage;

/// The members for which a witness keeps its log.
pub fn served_members(membership: &Membership) -> impl Iterator<Item = &MemberRecord> {
    membership.full_members().filter(|member| is_served(membership, member))
}

fn is_served(membership: &Membership, member: &MemberRecord) -> bool {
    has_vote(member)
        || member.awaits_vote
        || member.is_promoting
        || membership.feature_level < FEATURE_LEVEL_STANDBYS
}

/// The last entry that all served members have, and that a witness may therefore drop. A member
/// that is served later has more than this before it gets a vote: see [`check_full_voters`].
pub fn released_index(reports: &Reports<'_>) -> Index {
    let held = served_members(reports.membership()).map(|it| held_index(reports, it.raft_id()));
    let index = held.min().unwrap_or(0).min(reports.own.configured_index);
    if index < reports.own.configured_index && is_on(Bug::ReleaseWhatOneServerHas) {
        return reports.own.configured_index;
    }
    index
}

/// The last entry that a member has durably, and knows to be committed, as far as this leader
/// knows.
fn held_index(reports: &Reports<'_>, member: RaftId) -> Index {
    let matched = reports.consensus.matched(member).unwrap_or(0);
    matched.min(reports.last_report_of(member).configured_index)
}

/// Like [`held_index`], but only for entries that a witness with a vote lacks. In a group of up to
/// four voters, such an entry was committed by all the others.
fn known_index(reports: &Reports<'_>, member: &MemberRecord) -> Index {
    let membership = reports.membership();
    if has_vote(member) && !membership.is_joint() && membership.voters().count() <= 4 {
        return reports.own.configured_index;
    }
    held_index(reports, member.raft_id())
}

/// Where this leader lets the log of a witness without a vote begin. It never decreases.
fn earliest_start(reports: &Reports<'_>) -> Index {
    reports.consensus.log().compacted_index().max(reports.members.changed_at())
}

fn has_vote(member: &MemberRecord) -> bool {
    member.outgoing || member.role() == ConfiguredRole::Voter
}

/// Whether a member is a witness, even if the membership does not say so yet.
pub fn is_witness(roster: &Roster<'_>, member: RaftId) -> bool {
    roster.membership().is_witness(member)
        || roster.peers().get(member).is_some_and(|peer| peer.reported.witness.is_some())
}

/// Whether this leader needs a witness to commit that has no room for further proposals.
pub fn is_quorum_full(roster: &Roster<'_>) -> bool {
    let is_full =
        |voter| roster.report_of_peer(voter).and_then(|it| it.witness).is_some_and(|it| it.is_full);
    let membership = roster.membership();
    membership.voters().any(|voter| voter.is_witness && is_full(voter.raft_id()))
        && !membership.is_majority(|voter| roster.is_up_to_date(voter) && !is_full(voter))
}

/// Why a group at this feature level can have no witness.
pub fn check_supported<C>(
    cx: &Context<C>,
    feature_level: u32,
) -> std::result::Result<(), &'static str> {
    if cx.options.is_catalog || cx.options.charter.is_some() {
        Err("a catalog and its groups have no witnesses")
    } else if feature_level < FEATURE_LEVEL_WITNESSES {
        Err("a witness needs feature level 2: upgrade libraft on all members")
    } else {
        Ok(())
    }
}

fn new_voters<'a>(
    reports: &'a Reports<'_>,
    next: &'a Membership,
) -> impl Iterator<Item = &'a MemberRecord> {
    next.voters().filter(|voter| !reports.membership().is_voter(voter.raft_id()))
}

/// **Errors**: `Busy` unless each witness that gets a vote in `next` has a log that reaches back to
/// all served members there.
pub fn check_new_witnesses<C>(
    cx: &Context<C>,
    reports: &Reports<'_>,
    next: &Membership,
) -> Result<()> {
    for witness in new_voters(reports, next).filter(|it| is_witness(reports, it.raft_id())) {
        let refuse = |why: &str| {
            Error::rejected(Code::Busy, format!("node {} is a witness: {why}", witness.node_id))
        };
        check_supported(cx, next.feature_level).map_err(refuse)?;
        // A witness that has reported in this term takes no start from an earlier leader.
        let report = reports.report_of(witness.raft_id()).and_then(|it| it.witness);
        let start = report.map_or(0, |it| it.compacted_index);
        let needed = start.max(earliest_start(reports));
        let stays = |it: &&MemberRecord| {
            it.role() != ConfiguredRole::Leaving
                && is_served(next, it)
                && !is_witness(reports, it.raft_id())
        };
        let lags = |it: &&MemberRecord| held_index(reports, it.raft_id()) < needed;
        if let Some(member) = next.members.iter().filter(stays).find(lags) {
            let node_id = member.node_id;
            return Err(refuse(&format!(
                "its log cannot reach back to that of node {node_id}, which must catch up or be \
                 removed"
            )));
        }
        if start == 0 || !witness.is_witness {
            return Err(refuse("it has no log yet, or does not answer"));
        }
    }
    Ok(())
}

/// **Errors**: `Busy` unless the logs of the witnesses in `next` reach back to each full member
/// that gets a vote there. What was released before that member was served ends before the last
/// configuration entry. A member that has never answered may be of either kind, and gets no vote.
pub fn check_full_voters(reports: &Reports<'_>, next: &Membership) -> Result<()> {
    // A witness takes no entries until the membership says what it is.
    let is_unknown = |id| {
        !is_witness(reports, id)
            && reports.report_of(id).is_none()
            && reports.consensus.matched(id).unwrap_or(0) == 0
    };
    if let Some(voter) = new_voters(reports, next).find(|it| is_unknown(it.raft_id())) {
        let message = format!("node {} has not answered the leader yet", voter.node_id);
        return Err(Error::rejected(Code::Busy, message));
    }
    let witnesses = next.members.iter().filter(|it| it.is_witness && has_vote(it));
    let start =
        |it: &MemberRecord| reports.last_report_of(it.raft_id()).witness.unwrap_or_default();
    let Some(start) = witnesses.map(|it| start(it).compacted_index).max() else { return Ok(()) };
    let needed = start.max(reports.members.changed_at());
    let lags = |it: &&MemberRecord| !it.is_witness && held_index(reports, it.raft_id()) < needed;
    let Some(member) = new_voters(reports, next).find(lags) else { return Ok(()) };
    let message = format!(
        "node {} lacks the log up to index {needed}, which the witness may have dropped",
        member.node_id
    );
    Err(Error::rejected(Code::Busy, message))
}

impl<C> ChangeHandler<'_, C> {
    /// Marks the learners that get a vote beside a witness in `next`.
    ///
    /// **Errors**: `Busy` until all are.
    pub(super) fn serve_new_voters(&mut self, next: &Membership) -> Result<()> {
        let membership = self.members.membership();
        let is_due = |it: &&MemberRecord| next.is_voter(it.raft_id()) && !is_served(membership, it);
        let has_witness = next.members.iter().any(|it| it.is_witness && has_vote(it));
        let Some(learner) = membership.full_members().find(is_due) else { return Ok(()) };
        if !has_witness || is_on(Bug::PromoteWhomNoWitnessServes) {
            return Ok(());
        }
        let mut members = membership.members.clone();
        for member in &mut members {
            member.is_promoting |= !member.is_witness && is_due(&&*member);
        }
        self.consensus.propose_configuration(&ConfChange::mark(membership, &members));
        let message = format!("the witness does not keep its log for node {} yet", learner.node_id);
        Err(Error::rejected(Code::Busy, message))
    }

    /// Records the witnesses in the membership, and lets the logs begin that this leader cannot
    /// continue. Called at every tick.
    pub fn serve_witnesses(&mut self) {
        let members = self.members;
        let membership = members.membership();
        for member in &membership.members {
            let id = member.raft_id();
            let roster = Roster::new(self.cx, self.consensus, members);
            let Some(report) = roster.report_of_peer(id).and_then(|it| it.witness) else {
                continue;
            };
            let is_empty = report.compacted_index == 0 && self.consensus.matched(id) == Some(0);
            if !member.is_witness {
                let is_supported = check_supported(self.cx, membership.feature_level).is_ok();
                if is_supported && self.check_idle().is_ok() {
                    self.consensus.propose_configuration(&ConfChange::mark_witness(membership, id));
                }
            } else if is_empty || self.consensus.needs_snapshot(id) {
                self.send_log_start(member);
            }
        }
    }

    /// The witness skips the entries up to that start.
    fn send_log_start(&mut self, witness: &MemberRecord) {
        let membership = self.members.membership();
        let reports = self.reports();
        let index = if has_vote(witness) {
            let known = served_members(membership).map(|it| known_index(&reports, it));
            known.min().unwrap_or(0).max(FORMATION_INDEX)
        } else if self.consensus.has_pending_configuration()
            || !self.consensus.has_committed_in_term()
        {
            // An entry that gives it a vote may still be committed.
            return;
        } else {
            earliest_start(&reports)
        };
        let log_term = self.consensus.log().term_of(index);
        if let (Some(log_term), true) = (log_term, index >= self.members.changed_at()) {
            let term = self.consensus.term();
            let membership = membership.to_bytes();
            let start = PeerMessage::LogStart { term, index, log_term, membership };
            self.members.send(self.cx, witness.raft_id(), start);
        }
    }
}
