//! How a group begins that a catalog has created.
//!
//! Its charter names the data directories that found it. The catalog has agreed on the charter, so
//! a founder waits for no other, and a majority of them is enough to serve. A directory founds a
//! generation at most once: it keeps its log until it has a tombstone. Any other directory waits to
//! be added. If the charter names a backup, a founder fetches that first. It joins the group like a
//! new member if the others have elected a leader meanwhile.
//!
//! The id of a deleted group can be used again, with a higher generation. A replica ignores the
//! messages of other generations, even before it has joined its own. One that the program has
//! started without a charter takes the generation of the formation that it joins.

use super::bootstrap::Bootstrap;
use super::formation::{Unformed, first_membership, initial_raft_id, not_below_backup};
use crate::deliberate::{Bug, is_on};
use crate::replica::context::Context;
use crate::replica::data::meta::{FounderVersions, Meta, chartered_formation_id};
use crate::types::charter::{Charter, admits, generation_of};
use crate::types::error::{Code, Error, Result};
use crate::types::ids::{FEATURE_LEVEL_EFFECTS, Uuid};

/// Checks the meta from the log against the charter. Returns whether it is only the tombstone of an
/// earlier group, which the charter supersedes.
///
/// **Errors**: `GroupExists` if it belongs to another group.
pub fn supersedes<C>(cx: &mut Context<C>, charter: &Charter) -> Result<bool> {
    let held = cx.meta.generation;
    let wanted = charter.generation;
    if held == wanted || held < wanted && cx.meta.is_tombstone() {
        return Ok(held < wanted || cx.meta.is_tombstone() && is_on(Bug::FoundAGroupAgain));
    }
    let other = match held {
        0 => "a group with this id that no catalog has created".to_string(),
        _ => format!("generation {held}"),
    };
    let advice = if cx.meta.is_tombstone() {
        "This directory cannot hold an earlier generation. Move the catalog's group off this node"
    } else {
        "That data is kept. Move the catalog's group off this node"
    };
    let message = format!(
        "the catalog has generation {wanted} of group {}, but this node has held {other}. {advice}",
        cx.group_id()
    );
    Err(Error::rejected(Code::GroupExists, message))
}

/// Begins a replica that has never voted in the charter's generation.
///
/// **Errors**: `OpenFailed` if the program is too old for the group.
pub fn start<C>(cx: &mut Context<C>, charter: &Charter) -> Result<Unformed> {
    let generation = charter.generation;
    let expects_empty_machine = cx.has_on_disk_machine();
    cx.meta = Meta { generation, expects_empty_machine, ..Meta::new(cx.options.incarnation) };
    proceed(cx, charter)
}

/// The rest of [`start`], which a founder repeats when it has fetched its backup. Its state machine
/// may have opened meanwhile.
pub fn proceed<C>(cx: &mut Context<C>, charter: &Charter) -> Result<Unformed> {
    let own = charter.founders.iter().position(|founder| {
        founder.node_id == cx.node_id() && Uuid(founder.incarnation) == cx.options.incarnation
    });
    let Some(own) = own else { return Ok(Unformed::Waiting) };
    let founders = charter.founders.iter().map(|it| (it.identity(), &it.address[..]));
    let backup = cx.options.initial_state.as_deref();
    if backup.is_none() && !charter.backup.is_empty() {
        let mut bootstrap = Bootstrap::default();
        bootstrap.fetch(Some(charter.backup.clone()));
        return Ok(Unformed::Fetching(bootstrap));
    }
    // The leader learns later, from heartbeat responses, which feature level the members support.
    // But a program that evaluates from the first entry on has the level that effects need.
    let versions =
        FounderVersions { machine_version: charter.machine_version, ..FounderVersions::default() };
    let mut versions = not_below_backup(cx, versions);
    if cx.options.evaluates_at(versions.machine_version) {
        versions.feature_level = versions.feature_level.max(FEATURE_LEVEL_EFFECTS);
    }
    let mut membership = first_membership(founders, versions);
    membership.has_predecessor = backup.is_some();
    membership.check_machine_version(cx.options.group.machine_version)?;
    cx.meta.raft_id = initial_raft_id(own);
    cx.meta.formation = chartered_formation_id(cx.group_id(), charter);
    cx.meta.initial_nodes = charter.founders.iter().map(|founder| founder.node_id).collect();
    // A log that begins must not lack its meta, whichever records a crash keeps.
    cx.sync_meta();
    Ok(Unformed::Founding(membership))
}

/// Whether a message with this formation is from an earlier or a later group with the same id.
pub fn is_foreign<C>(cx: &Context<C>, formation: Uuid) -> bool {
    // As in `supersedes`, a tombstone gives way to a higher generation.
    let is_successor = cx.options.charter.is_none()
        && cx.meta.is_tombstone()
        && generation_of(formation) > cx.meta.generation;
    !admits(cx.meta.generation, formation) && !is_successor && !is_on(Bug::JoinAnyGeneration)
}
