//! The answers that describe a node and its groups.

use super::json::{object, ToJson};
use crate::diagnostics::overview::{Overview, LISTED_GROUPS_MAX};
use crate::runtime::{GroupHandle, NodeHandle};
use crate::types::charter::Generation;
use crate::types::status::{GroupStatus, Member};

/// How many problems a summary has.
const PROBLEMS_MAX: usize = 64;

/// The answer to `status`: about 2 KiB for each group.
pub(super) fn whole(node: &NodeHandle) -> String {
    node.refresh_free_space();
    let groups: Vec<Json> = node.groups().iter().map(|group| Json(described(group))).collect();
    let mut line = String::new();
    object(&mut line, &[("node", &node.status()), ("health", &node.health()), ("groups", &groups)]);
    line
}

/// The answer to `summary`. `needing` has some of the groups that would stop without this node.
pub(super) fn summary(node: &NodeHandle) -> String {
    node.refresh_free_space();
    let all = node.groups();
    let mut needing = Vec::new();
    let views = all.iter().filter_map(|group| Some((group, group.reported()?)));
    let Overview { counts, listed } = Overview::of(views.map(|(group, view)| {
        needing.extend((!view.status.can_stop).then_some(group));
        view
    }));
    let position = |id| all.binary_search_by_key(&id, |group| group.options.group_id).ok();
    let listed = listed.iter().filter_map(|view| position(view.status.group_id));
    let groups: Vec<Json> = listed.map(|position| Json(described(&all[position]))).collect();
    let needing_count = needing.len() as u64;
    let needing: Vec<Json> =
        needing.iter().take(LISTED_GROUPS_MAX).map(|group| Json(described(group))).collect();
    let mut health = node.health();
    let problem_count = health.problems.len() as u64;
    health.problems.truncate(PROBLEMS_MAX);
    let mut line = String::new();
    let fields: [(&str, &dyn ToJson); 7] = [
        ("node", &node.status()),
        ("health", &health),
        ("problem_count", &problem_count),
        ("counts", &counts),
        ("groups", &groups),
        ("needing", &needing),
        ("needing_count", &needing_count),
    ];
    object(&mut line, &fields);
    line
}

pub(super) fn described(handle: &GroupHandle) -> String {
    let generation = handle.charter.as_ref().map_or(0, |charter| charter.generation);
    group(generation, &handle.status(), &handle.members())
}

/// `generation` is 0 unless a catalog has started the group.
pub(super) fn group(generation: Generation, status: &GroupStatus, members: &[Member]) -> String {
    let (mut text, members) = (String::new(), members.to_vec());
    object(&mut text, &[("status", status), ("members", &members), ("generation", &generation)]);
    text
}

/// Text that is JSON already.
struct Json(String);

impl ToJson for Json {
    fn write(&self, out: &mut String) {
        out.push_str(&self.0);
    }
}
