//! Checks that the list of initial members in the options cannot form a second group.
//!
//! Programs pass the same options at every start, and a list forms a new group whenever all of its
//! nodes have empty directories. For a single-node list, one lost disk is enough. A replica
//! therefore never runs with such a list while its group has other members.

use crate::deliberate::{Bug, is_on};
use crate::options::GroupOptions;
use crate::replica::consensus::ReplicaStorage;
use crate::replica::data::conf_change::ConfChange;
use crate::replica::data::membership::Membership;
use crate::types::change::Change;
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{Index, NodeId};

/// Checks a change requested of the leader. Learners count too: any member can be promoted later,
/// by a leader that does not know this node's options.
///
/// **Errors**: `InitialMembersConflict` if it adds a member to a group that was started with a
/// single-node list.
pub fn check_change(options: &GroupOptions, steps: &[Change]) -> Result<()> {
    let adds = steps.iter().any(|step| step.kind.adds());
    if options.initial_members.len() != 1 || !adds || is_on(Bug::GrowFromAListOfOne) {
        return Ok(());
    }
    let message = format!(
        "group {} takes no further members, because it was started with only this node in `initial_members`: with that list, the \
         node would form a second group if it lost its disk. To grow the group, start it without `initial_members`, and add \
         the member again",
        options.group_id
    );
    Err(Error::rejected(Code::InitialMembersConflict, message))
}

/// Checks the start of a group that has formed. `membership` is in force at `commit`, and the log
/// ends at `last_index`.
///
/// **Errors**: `InitialMembersConflict` if the list has one node and the group has others; any
/// error from `storage`.
pub fn check_start(
    options: &GroupOptions,
    membership: &Membership,
    storage: &ReplicaStorage,
    (commit, last_index): (Index, Index),
) -> Result<()> {
    let [own] = &options.initial_members[..] else {
        warn_if_outdated(options, membership);
        return Ok(());
    };
    let has_others = |membership: &Membership| {
        // A node that was added has no membership until it gets its first snapshot.
        membership.members.is_empty()
            || membership.members.iter().any(|member| member.node_id != own.node_id)
    };
    // A power cut can lose the commit index of the entry that added a member.
    let mut is_shared = has_others(membership);
    storage.for_each_configuration(commit, last_index, |entry| {
        is_shared |= has_others(&ConfChange::from_bytes(&entry.data)?.1);
        Ok(())
    })?;
    if is_shared { check_joining(options) } else { Ok(()) }
}

/// Checks a replica that is, or is about to become, one of several members.
///
/// **Errors**: `InitialMembersConflict` if the list has one node.
pub fn check_joining(options: &GroupOptions) -> Result<()> {
    if options.initial_members.len() != 1 || is_on(Bug::GrowFromAListOfOne) {
        return Ok(());
    }
    let message = format!(
        "group {} has other members, but `initial_members` names only this node: with that list, the node would form a second \
         group if it lost its disk. Keep the data directory, and start the group with the list of all members, or without \
         `initial_members`",
        options.group_id
    );
    Err(Error::rejected(Code::InitialMembersConflict, message))
}

/// Warns if the group could outlive the disks of all listed nodes. This is not an error: every list
/// becomes outdated as members are replaced, and the group must still be able to restart.
fn warn_if_outdated(options: &GroupOptions, membership: &Membership) {
    let listed: Vec<NodeId> = options.initial_members.iter().map(|member| member.node_id).collect();
    let voters: Vec<NodeId> = membership.voters().map(|voter| voter.node_id).collect();
    let unlisted = voters.iter().filter(|voter| !listed.contains(voter)).count();
    if !listed.is_empty() && unlisted > voters.len() / 2 {
        tracing::warn!(
            group = options.group_id,
            "`initial_members` names the nodes {listed:?}, but the voters are {voters:?}. If the listed nodes all start with \
             empty directories, they form a second group: list the current members, or none"
        );
    }
}
