//! The text of a plan, for the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Formatter};

use super::plan::{Decision, Plan, RecoveryAction};
use crate::types::ids::NodeId;

/// How many runs of ids a list shows.
const RUNS_MAX: usize = 12;

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "Recovery plan {} for the cluster {:?}", self.id, self.cluster)?;
        let survivors = self.nodes.iter().map(|(directory, _)| directory.node_id);
        writeln!(f, "Surviving: {}.", nodes(survivors))?;
        if self.lost_nodes.is_empty() {
            writeln!(f, "No node is named as lost.")?;
        } else {
            writeln!(f, "Lost for good: {}.", nodes(self.lost_nodes.iter().copied()))?;
        }
        self.write_groups(f)?;
        self.write_catalog(f)?;
        if f.alternate() {
            writeln!(f)?;
            for decision in self.groups.iter() {
                self.write_line(f, decision)?;
            }
        }
        Ok(())
    }
}

impl Plan {
    fn write_groups(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let all = || self.groups.iter().filter(|decision| !self.is_catalog(decision));
        let those = |is_wanted: fn(&Decision) -> bool| {
            Some(Vec::from_iter(all().filter(|it| is_wanted(it)))).filter(|it| !it.is_empty())
        };
        if let Some(kept) = those(|it| matches!(it.action, RecoveryAction::Kept { .. })) {
            writeln!(f, "\nKept as they are: {}.", groups(&kept))?;
        }
        if let Some(recovered) = those(|it| matches!(it.action, RecoveryAction::Recovered { .. })) {
            writeln!(f, "\nRecovered without a majority: {}.", groups(&recovered))?;
            writeln!(f, "  Writes that only the lost nodes had are lost, even acknowledged ones.")?;
            writeln!(f, "  A backup has more only if it was made while the survivors were away.")?;
            for (source, decisions) in by_node(&recovered, source_of) {
                writeln!(f, "  From the log of node {source}: {}.", groups(&decisions))?;
            }
            for (node_id, decisions) in by_node(&recovered, ahead_of_source) {
                let groups = groups(&decisions);
                writeln!(f, "  Node {node_id} has later writes but no state: {groups}.")?;
                writeln!(f, "    They are lost too. The log of a witness cannot be continued.")?;
            }
        }
        let skips = |it: &Decision| {
            matches!(it.action, RecoveryAction::Recovered { may_keep_skipped: true, .. })
        };
        if let Some(skipping) = those(skips) {
            writeln!(f, "  May keep the effect of a skipped entry: {}.", groups(&skipping))?;
        }
        if let Some(overwritten) = those(|it| !it.overwritten.is_empty()) {
            writeln!(f, "\nOverwritten with the state that continues, once that serves:")?;
            for (node_id, decisions) in by_node(&overwritten, |it| &it.overwritten) {
                writeln!(f, "  On node {node_id}: {}.", groups(&decisions))?;
            }
        }
        if let Some(evicted) = those(|it| !it.evicted.is_empty()) {
            writeln!(f, "\nRemains of deleted groups, which are removed:")?;
            for (node_id, decisions) in by_node(&evicted, |it| &it.evicted) {
                writeln!(f, "  On node {node_id}: {}.", groups(&decisions))?;
            }
        }
        if let Some(lost) = those(|it| it.action == RecoveryAction::Lost && it.generation != 0) {
            writeln!(f, "\nLost, and in need of a backup: {}.", groups(&lost))?;
            writeln!(f, "  The catalog lists such a group until `raftctl restore --all` restores")?;
            writeln!(f, "  it, or `raftctl delete-group` deletes it.")?;
        }
        if let Some(lost) = those(|it| it.action == RecoveryAction::Lost && it.generation == 0) {
            writeln!(f, "\nWithout a state, and in need of a backup: {}.", groups(&lost))?;
            writeln!(
                f,
                "  What the nodes hold of such a group stays as it is. To restore it, start"
            )?;
            writeln!(f, "  its initial members on empty directories, and run `raftctl restore`.")?;
        }
        Ok(())
    }

    fn write_catalog(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let own = self.groups.iter().find(|decision| self.is_catalog(decision));
        let Some(Decision { action: RecoveryAction::Recovered { source, succession, .. }, .. }) =
            own
        else {
            return writeln!(f, "\nA group that only the lost nodes held needs a backup.");
        };
        let id = self.catalog;
        writeln!(
            f,
            "\nThe catalog (group {id}) is rebuilt on node {source}, without pending moves."
        )?;
        match self.catalog_copy {
            Some(node_id) => writeln!(f, "  Its newest copy is that of node {node_id}.")?,
            None => writeln!(f, "  No copy of it can be read, so only the replicas count.")?,
        }
        writeln!(f, "  A creation or a deletion that no survivor knows of is forgotten.")?;
        if !succession.members.is_empty() && succession.members.iter().all(|it| !it.is_voter) {
            writeln!(f, "  Node {source} is its only voter.")?;
        }
        Ok(())
    }

    fn write_line(&self, f: &mut Formatter<'_>, decision: &Decision) -> fmt::Result {
        write!(f, "group {}: ", decision.group_id)?;
        match &decision.action {
            RecoveryAction::Recovered { source, succession, .. } if self.is_catalog(decision) => {
                write!(f, "rebuilt on node {source}, as formation {}", succession.formation)?
            }
            RecoveryAction::Recovered { source, last_entry: (term, index), succession, .. } => {
                write!(
                    f,
                    "recovered from node {source}, up to index {index} of term {term}, as formation {}",
                    succession.formation
                )?
            }
            RecoveryAction::Kept { .. } => write!(f, "kept")?,
            RecoveryAction::Lost => write!(f, "lost")?,
            RecoveryAction::Deleted => write!(f, "deleted")?,
        }
        for (what, on) in [("overwritten", &decision.overwritten), ("removed", &decision.evicted)] {
            if !on.is_empty() {
                write!(f, "; {what} on {}", nodes(on.iter().copied()))?;
            }
        }
        writeln!(f)
    }
}

fn source_of(decision: &Decision) -> &[NodeId] {
    match &decision.action {
        RecoveryAction::Recovered { source, .. } => std::slice::from_ref(source),
        _ => &[],
    }
}

fn ahead_of_source(decision: &Decision) -> &[NodeId] {
    match &decision.action {
        RecoveryAction::Recovered { ahead, .. } => ahead,
        _ => &[],
    }
}

fn by_node<'a>(
    decisions: &[&'a Decision],
    nodes_of: fn(&Decision) -> &[NodeId],
) -> BTreeMap<NodeId, Vec<&'a Decision>> {
    let mut by_node = BTreeMap::<NodeId, Vec<&Decision>>::new();
    for decision in decisions {
        for node_id in nodes_of(decision) {
            by_node.entry(*node_id).or_default().push(decision);
        }
    }
    by_node
}

fn nodes(ids: impl Iterator<Item = NodeId>) -> String {
    let ids = Vec::from_iter(ids.map(|id| id.to_string()));
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}

/// Such as "group 7", or "52 groups (7, 9, 100-149)".
fn groups(decisions: &[&Decision]) -> String {
    let ids: BTreeSet<u64> = decisions.iter().map(|decision| decision.group_id).collect();
    let mut runs = Vec::<(u64, u64)>::new();
    for &id in &ids {
        match runs.last_mut() {
            Some((_, last)) if *last + 1 == id => *last = id,
            _ => runs.push((id, id)),
        }
    }
    let run = |(first, last): &(u64, u64)| {
        if first == last { first.to_string() } else { format!("{first}-{last}") }
    };
    let shown = Vec::from_iter(runs.iter().take(RUNS_MAX).map(run)).join(", ");
    match ids.len() {
        1 => format!("group {shown}"),
        count if runs.len() > RUNS_MAX => format!("{count} groups ({shown}, ...)"),
        count => format!("{count} groups ({shown})"),
    }
}
