//! A problem states what a node has observed, and one table gives each kind its sentence, its
//! severity and its section of the manual. Causes and advice are in `docs/problems.md`.
//!
//! `make generate` writes the kinds of the other languages from the table. Their numbers are part
//! of the ABI.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::types::ids::{GroupId, NodeId};

/// Something that a node has observed, and that needs attention if it lasts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Problem {
    /// What was observed. Programs can match it.
    pub kind: ProblemKind,
    /// Whether it keeps the node from being ready. It follows from the kind.
    pub severity: Severity,
    /// The group that it concerns, unless it concerns the whole node.
    pub group_id: Option<GroupId>,
    /// The other node that it concerns, if there is one.
    pub node_id: Option<NodeId>,
    /// When the node first observed it, in seconds since the Unix epoch. 0 in the error of a call.
    pub since_seconds: u64,
    /// The particulars, which may be empty. They may change between versions: do not parse them.
    pub detail: String,
    /// The section of the manual that explains the causes, and what to do.
    pub link: String,
    /// One line for people, with the group, the sentence of the kind, the detail and the link.
    pub message: String,
}

/// How a problem affects its node. A node with any problem is not healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(i32)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Severity {
    /// The node serves, and stays ready.
    Warning = 1,
    /// The node is not ready: it cannot serve, or cannot take the place of another node.
    Unready = 2,
}

/// Declares the kinds. The doc comment of each is its sentence.
macro_rules! table {
    ($(#[$attribute:meta])* pub enum ProblemKind {
        $(#[doc = $sentence:literal] #[severity($severity:ident)] $kind:ident = $number:literal,)*
    }) => {
        $(#[$attribute])*
        pub enum ProblemKind {
            $(#[doc = $sentence] $kind = $number,)*
        }

        impl ProblemKind {
            /// Every kind, in the order of the numbers.
            pub const ALL: &'static [ProblemKind] = &[$(ProblemKind::$kind),*];

            /// What a problem of this kind states.
            pub fn sentence(self) -> &'static str {
                match self { $(ProblemKind::$kind => $sentence),* }.trim_start()
            }

            /// Whether a problem of this kind keeps its node from being ready.
            pub const fn severity(self) -> Severity {
                match self { $(ProblemKind::$kind => Severity::$severity),* }
            }
        }
    };
}

table! {
    /// What a node has observed. Each kind has a section in `docs/problems.md`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    #[repr(i32)]
    #[cfg_attr(not(feature = "internals"), non_exhaustive)]
    pub enum ProblemKind {
        // 1xx: the node.
        /// A newer version of libraft has reported a kind that this one does not know.
        #[severity(Warning)] Unknown = 100,
        /// The node is out of service.
        #[severity(Unready)] NodeFailed = 101,
        /// The node was closed.
        #[severity(Unready)] NodeClosed = 102,
        /// The event loop of the node does not run.
        #[severity(Unready)] EventLoopStuck = 103,
        /// Another node has seen more of this data directory than it holds.
        #[severity(Unready)] RolledBack = 104,
        /// No group runs on this node.
        #[severity(Unready)] NoGroups = 105,
        /// Work has failed, and is being retried.
        #[severity(Warning)] WorkFails = 106,
        /// Blocking work makes no progress.
        #[severity(Warning)] JobHangs = 107,
        /// The certificate of this node has expired.
        #[severity(Warning)] CertificateExpired = 108,
        /// This node listens on a loopback address, which other hosts cannot reach.
        #[severity(Warning)] ListensOnLoopback = 109,

        // 2xx: the log and the snapshots.
        /// The log has no space left, and refuses new entries.
        #[severity(Unready)] LogFull = 201,
        /// The disk of this node does not answer.
        #[severity(Unready)] DiskHangs = 202,
        /// The journal is full, and entries wait for the checkpoint store.
        #[severity(Unready)] LogBehind = 203,
        /// Older entries of the log cannot be read in time.
        #[severity(Warning)] LogUnreadable = 204,
        /// The stored snapshots are not accessible.
        #[severity(Warning)] SnapshotsUnavailable = 205,
        /// The stored snapshot is damaged or gone, so the state may exist only in memory.
        #[severity(Warning)] SnapshotLost = 206,
        /// This node cannot save or send snapshots.
        #[severity(Warning)] SnapshotsFail = 207,
        /// A snapshot from another member was not stored.
        #[severity(Warning)] SnapshotNotStored = 208,
        /// Scheduled backups fail.
        #[severity(Warning)] BackupsFail = 209,

        // 3xx: a replica's place in its group.
        /// The replica is out of service.
        #[severity(Unready)] GroupFailed = 301,
        /// This replica was removed from the group.
        #[severity(Unready)] Removed = 302,
        /// This node is listed as a member, but the group does not run here.
        #[severity(Unready)] GroupNotRunning = 303,
        /// The group is still starting on this node.
        #[severity(Unready)] Starting = 304,
        /// The group is stopping on this node.
        #[severity(Unready)] Stopping = 305,
        /// The group is still forming.
        #[severity(Unready)] Forming = 306,
        /// An initial member refuses to form the group.
        #[severity(Unready)] FormationRefused = 307,
        /// The group already exists, without this data directory.
        #[severity(Unready)] NotJoined = 308,
        /// This node reads the archive, to find or copy the state with which the group begins.
        #[severity(Unready)] Fetching = 309,
        /// The group cannot begin, because its archive or its backup cannot be used.
        #[severity(Unready)] BackupUnavailable = 310,
        /// This node waits to be added to the group by its leader.
        #[severity(Unready)] NotAdded = 311,
        /// This node has not taken the place of its other member yet.
        #[severity(Unready)] Returning = 312,
        /// The group has two histories.
        #[severity(Unready)] SecondGroup = 313,
        /// Another formation of the group has replaced this replica, which keeps its data.
        #[severity(Unready)] Superseded = 314,
        /// The group has backups, so it does not begin empty by itself.
        #[severity(Unready)] AwaitsRestore = 315,

        // 4xx: the other members.
        /// The group has no leader that this node knows.
        #[severity(Unready)] NoLeader = 401,
        /// The leader commits nothing.
        #[severity(Unready)] Stalled = 402,
        /// The messages of this node do not reach the leader.
        #[severity(Unready)] Unheard = 403,
        /// Proposals have waited for three election timeouts.
        #[severity(Unready)] ProposalsWait = 404,
        /// This node has no link to another voter, so an election may fail.
        #[severity(Warning)] Unlinked = 405,
        /// The node of a voter runs with another data directory.
        #[severity(Warning)] MemberEmptied = 406,

        // 5xx: the state machine.
        /// The state machine of this node is still opening.
        #[severity(Unready)] Opening = 501,
        /// The state machine of this node is being restored from a snapshot.
        #[severity(Unready)] Restoring = 502,
        /// This node receives a snapshot.
        #[severity(Unready)] Receiving = 503,
        /// A snapshot cannot be restored yet.
        #[severity(Unready)] RestoreDelayed = 504,
        /// This node lacks the state of the group.
        #[severity(Unready)] LostState = 505,
        /// The state machine of this node makes no progress.
        #[severity(Unready)] MachineStuck = 506,
        /// This node is behind.
        #[severity(Unready)] Lags = 507,
        /// A comparison has found that the members' states differ.
        #[severity(Unready)] StateDiffers = 508,
        /// A callback of the previous state machine still runs, or has abandoned work.
        #[severity(Warning)] MachineLingers = 509,

        // 6xx: the catalog.
        /// The catalog has not started the groups of this node yet.
        #[severity(Unready)] CatalogStarting = 601,
        /// The catalog has lost groups, and no node runs them.
        #[severity(Warning)] GroupsLost = 602,
        /// The catalog has given this node the group, but the program has started that id itself.
        #[severity(Unready)] IdInUse = 603,
        /// This node holds a replica that the catalog has not given it, and has stopped it.
        #[severity(Warning)] NotGiven = 604,
        /// A replica that the catalog has evicted is not deleted yet.
        #[severity(Warning)] NotDeleted = 605,
        /// The catalog refuses to create or move groups, for lack of space.
        #[severity(Warning)] CatalogFull = 606,

        // 7xx: the store.
        /// The store refuses writes that need more space.
        #[severity(Warning)] StoreFull = 701,
        /// The store refuses new idempotency keys.
        #[severity(Warning)] IdempotencyFull = 702,
        /// The store grants no locks yet, since it was restored or recovered.
        #[severity(Warning)] LocksWithheld = 703,
    }
}

impl ProblemKind {
    /// The section of the manual that explains the causes, and what to do.
    pub fn link(self) -> String {
        format!("docs/problems.md#{self}")
    }

    /// A problem of this kind. `detail` is a phrase without advice, or empty.
    pub(crate) fn with(self, detail: impl Into<String>) -> Problem {
        // A message of the program may have several lines.
        let (detail, link) = (detail.into().replace('\n', " "), self.link());
        let (initial, rest) = self.sentence().trim_end_matches('.').split_at(1);
        let colon = if detail.is_empty() { "" } else { ": " };
        let message = format!("{}{rest}{colon}{detail} ({link})", initial.to_lowercase());
        let (kind, severity) = (self, self.severity());
        let (group_id, node_id, since_seconds) = (None, None, 0);
        Problem { kind, severity, group_id, node_id, since_seconds, detail, link, message }
    }
}

impl Problem {
    /// A problem of a group, for [`Node::add_health_handler`](crate::Node::add_health_handler).
    /// `detail` is a phrase without advice, or empty. `since_seconds` is a Unix time.
    pub fn new(
        kind: ProblemKind,
        group_id: GroupId,
        detail: String,
        since_seconds: u64,
    ) -> Problem {
        kind.with(detail).of_group(group_id).since(since_seconds)
    }

    pub(crate) fn of_group(mut self, group_id: GroupId) -> Problem {
        if self.group_id.replace(group_id).is_none() {
            self.message = format!("group {group_id}: {}", self.message);
        }
        self
    }

    pub(crate) fn of_node(self, node_id: impl Into<Option<NodeId>>) -> Problem {
        Problem { node_id: node_id.into(), ..self }
    }

    pub(crate) fn is_warning(&self) -> bool {
        self.severity == Severity::Warning
    }

    pub(crate) fn since(self, since_seconds: u64) -> Problem {
        Problem { since_seconds, ..self }
    }
}

/// The problems that were observed last. Each keeps the time at which it was first observed.
#[derive(Default)]
pub(crate) struct Observed(Vec<Problem>);

impl Observed {
    pub(crate) fn problems(&self) -> &[Problem] {
        &self.0
    }

    /// Replaces them. A new problem begins now, unless it knows an earlier time.
    pub(crate) fn update(
        &mut self,
        mut current: Vec<Problem>,
        now_seconds: impl Fn() -> u64,
    ) -> &[Problem] {
        let key = |problem: &Problem| (problem.kind, problem.group_id);
        let onsets = BTreeMap::from_iter(self.0.iter().map(|it| (key(it), it.since_seconds)));
        for problem in current.iter_mut().filter(|problem| problem.since_seconds == 0) {
            problem.since_seconds = onsets.get(&key(problem)).copied().unwrap_or_else(&now_seconds);
        }
        self.0 = current;
        &self.0
    }
}

/// Writes the name in snake case, as its link has it: `no_leader`.
impl fmt::Display for ProblemKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = String::new();
        for letter in format!("{self:?}").chars() {
            if letter.is_ascii_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(letter.to_ascii_lowercase());
        }
        f.pad(&name)
    }
}

/// Its name in JSON. Otherwise its number, since its position changes when kinds are added.
impl Serialize for ProblemKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match serializer.is_human_readable() {
            true => serializer.collect_str(self),
            false => serializer.serialize_i32(*self as i32),
        }
    }
}

impl<'de> Deserialize<'de> for ProblemKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ProblemKind, D::Error> {
        let number = i32::deserialize(deserializer)?;
        let known = ProblemKind::ALL.iter().find(|kind| **kind as i32 == number);
        Ok(known.copied().unwrap_or(ProblemKind::Unknown))
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_links_to_a_section_with_its_severity_and_its_sentence() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/problems.md");
        let manual = std::fs::read_to_string(path).unwrap();
        for kind in ProblemKind::ALL {
            let start = format!("\n### {kind}\n\n*{:?}.* {}", kind.severity(), kind.sentence());
            assert!(manual.contains(&start), "the manual lacks {start}");
        }
        assert_eq!(manual.matches("\n### ").count(), ProblemKind::ALL.len());
    }

    #[test]
    fn a_problem_keeps_its_onset_while_its_detail_changes_and_loses_it_when_it_ends() {
        let mut observed = Observed::default();
        let lag = |detail| vec![ProblemKind::Lags.with(detail).of_group(7)];
        observed.update(lag("a"), || 100);
        assert_eq!(observed.update(lag("b"), || 105)[0].since_seconds, 100);
        observed.update(Vec::new(), || 106);
        assert_eq!(observed.update(lag("b"), || 107)[0].since_seconds, 107);
    }
}
