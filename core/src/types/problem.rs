//! A problem states what a node has observed, and one table gives each kind its sentence, its
//! severity, its usual cause and its runbook.
//!
//! `make generate` writes `docs/problems.md` and the kinds of the other languages from the table.
//! Their numbers are part of the ABI.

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

/// Declares the kinds. The doc comment of each is its sentence. Only `docs/problems.md` has the
/// `advice`, which is Markdown, and the `runbook`, which names a page in `docs/runbooks`.
macro_rules! table {
    ($(#[$attribute:meta])* pub enum ProblemKind {
        $(
            #[doc = $sentence:literal]
            #[advice = $advice:literal]
            $(#[runbook = $runbook:literal])?
            #[severity($severity:ident)] $kind:ident = $number:literal,
        )*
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
        #[advice = "Its severity, message and link are those that the newer version gave it."]
        #[severity(Warning)] Unknown = 100,
        /// The node is out of service.
        #[advice = "A write to the log has failed, the node's files were changed under it, or its \
            data directory was marked as rolled back. The detail says which."]
        #[runbook = "node-has-failed"]
        #[severity(Unready)] NodeFailed = 101,
        /// The node was closed.
        #[advice = "The program has closed it, usually because it is shutting down."]
        #[severity(Unready)] NodeClosed = 102,
        /// The event loop of the node does not run.
        #[advice = "The host is overloaded, or a callback that must be quick blocks. The rest of \
            the report is as old as the detail says."]
        #[severity(Unready)] EventLoopStuck = 103,
        /// Another node has seen more of this data directory than it holds.
        #[advice = "The directory is an older copy, such as a restored disk image. **Stop the \
            clients and this node.**"]
        #[runbook = "node-is-refused"]
        #[severity(Unready)] RolledBack = 104,
        /// No group runs on this node.
        #[advice = "The program has not started a group yet, or has stopped all of them."]
        #[severity(Unready)] NoGroups = 105,
        /// Work has failed, and is being retried.
        #[advice = "The detail has the error. Usually the process is short of file descriptors, \
            threads or memory."]
        #[runbook = "node-has-failed"]
        #[severity(Warning)] WorkFails = 106,
        /// Blocking work makes no progress.
        #[advice = "The detail names the call, usually one of the snapshot storage or the \
            checkpoint store. The node continues when the call returns."]
        #[severity(Warning)] JobHangs = 107,
        /// The certificate of this node has expired.
        #[advice = "Other nodes refuse its new connections, so restart no node until you have \
            replaced the certificate."]
        #[runbook = "nodes-do-not-connect"]
        #[severity(Warning)] CertificateExpired = 108,
        /// This node listens on a loopback address, which other hosts cannot reach.
        #[advice = "Usually the host's own name resolves to 127.0.1.1, as on Debian and Ubuntu. \
            Set `listen_address` to an address of the host's network, and restart the node."]
        #[runbook = "nodes-do-not-connect"]
        #[severity(Warning)] ListensOnLoopback = 109,

        // 2xx: the log and the snapshots.
        /// The log has no space left, and refuses new entries.
        #[advice = "The disk or its quota is full. Nothing is lost, and the node resumes by itself \
            when there is space."]
        #[runbook = "disk-is-full"]
        #[severity(Unready)] LogFull = 201,
        /// The disk of this node does not answer.
        #[advice = "A write or a sync of the log has not returned. The disk is failing, or its \
            volume is detached."]
        #[runbook = "disk-is-slow"]
        #[severity(Unready)] DiskHangs = 202,
        /// The journal is full, and entries wait for the checkpoint store.
        #[advice = "That store is slow or fails, or the node cannot create a file. Look for \
            `work_fails` and `job_hangs`."]
        #[runbook = "disk-is-slow"]
        #[severity(Unready)] LogBehind = 203,
        /// Older entries of the log cannot be read in time.
        #[advice = "The disk or the checkpoint store is slow or fails. Members that lag need those \
            entries, so another member leads if it can."]
        #[runbook = "disk-is-slow"]
        #[severity(Warning)] LogUnreadable = 204,
        /// The stored snapshots are not accessible.
        #[advice = "Mount the `snapshot_directory`, or repair the `snapshot_storage`. **Do not \
            stop the node** meanwhile."]
        #[runbook = "node-has-failed"]
        #[severity(Warning)] SnapshotsUnavailable = 205,
        /// The stored snapshot is damaged or gone, so the state may exist only in memory.
        #[advice = "Its files were deleted or damaged. **Do not stop the node** until it has taken \
            a new snapshot, which ends this problem."]
        #[runbook = "node-has-failed"]
        #[severity(Warning)] SnapshotLost = 206,
        /// This node cannot save or send snapshots.
        #[advice = "The detail has the error, usually a full disk or a failure of `save_snapshot`. \
            The node retries, and until it succeeds its log may grow, or a member may wait for the \
            state."]
        #[runbook = "disk-is-full"]
        #[severity(Warning)] SnapshotsFail = 207,
        /// A snapshot from another member was not stored.
        #[advice = "Usually the disk has no room for it. The node stays behind until it has."]
        #[runbook = "disk-is-full"]
        #[severity(Warning)] SnapshotNotStored = 208,
        /// Scheduled backups fail.
        #[advice = "Usually the archive is full, unreachable or not mounted. Backups resume within \
            one interval of the repair."]
        #[runbook = "backups-fail"]
        #[severity(Warning)] BackupsFail = 209,
        /// A member has no room for the snapshot that it needs from this node.
        #[advice = "Free space on that member."]
        #[runbook = "disk-is-full"]
        #[severity(Warning)] SnapshotRefused = 210,
        /// The state has changed, but this member's `backup_to` has no recent backup of it.
        #[advice = "The leader makes the backups. Check that it has `backup_to`, and that this is \
            the same archive on all members, and not a local folder on each. A first backup of a \
            large state may also take this long."]
        #[runbook = "backups-fail"]
        #[severity(Warning)] BackupOverdue = 211,
        /// A backup has entries that a recovery of the group has lost.
        #[advice = "To get them back, [restore](operations/backups.md#restore) the backup that the \
            detail names; that loses what was written since the recovery. To do without them, run \
            `raftctl backups acknowledge`."]
        #[runbook = "majority-is-lost"]
        #[severity(Warning)] BackupAhead = 212,
        /// This witness keeps a growing log for a member that does not store it.
        #[advice = "A witness keeps every entry until all full voters have it. \
            `raftctl members` shows which one is behind. Start or replace that member before the \
            disk of the witness is full."]
        #[runbook = "member-is-down"]
        #[severity(Warning)] WitnessLogGrows = 213,

        // 3xx: a replica's place in its group.
        /// The replica is out of service.
        #[advice = "The detail has the error. Usually a callback of the state machine, such as \
            `apply`, has failed."]
        #[runbook = "state-machine-fails"]
        #[severity(Unready)] GroupFailed = 301,
        /// This replica was removed from the group.
        #[advice = "It keeps its data, and takes part again if you add its node again with \
            `raftctl add`."]
        #[severity(Unready)] Removed = 302,
        /// This node is listed as a member, but the group does not run here.
        #[advice = "Start the group, or remove the node from it. If the node was removed while it \
            was down, `raftctl forget-group --force` deletes its replica. Before you run that, \
            check with `raftctl members` on another member that the group has a leader and does \
            not list this node."]
        #[severity(Unready)] GroupNotRunning = 303,
        /// The group is still starting on this node.
        #[advice = "It reads its log, or waits for other groups to start."]
        #[severity(Unready)] Starting = 304,
        /// The group is stopping on this node.
        #[advice = "This ends by itself."]
        #[severity(Unready)] Stopping = 305,
        /// The group is still forming.
        #[advice = "All initial members must run the group, and reach each other at their listed \
            addresses."]
        #[runbook = "group-does-not-form"]
        #[severity(Unready)] Forming = 306,
        /// An initial member refuses to form the group.
        #[advice = "Usually the members were given different `initial_members` or `restore_from`, \
            or one of them was emptied while the group formed."]
        #[runbook = "group-does-not-form"]
        #[severity(Unready)] FormationRefused = 307,
        /// The group already exists, without this data directory.
        #[advice = "The node was emptied, or has never been a member: in that case use `raftctl \
            add`. A group that has a leader takes an emptied node back by itself, unless \
            connections are plain or the group has `refuse_emptied_nodes`. Then, for voter 3, run \
            `raftctl replace 3 3 ADDRESS` on another member; for a learner, `raftctl remove` it \
            and use `raftctl add --learner`. If a majority was emptied, there is no leader, and \
            the group needs a [recovery](runbooks/majority-is-lost.md)."]
        #[runbook = "member-is-down"]
        #[severity(Unready)] NotJoined = 308,
        /// This node reads the archive, to find or copy the state with which the group begins.
        #[advice = "If this lasts, and the backup is not large, the archive hangs."]
        #[severity(Unready)] Fetching = 309,
        /// The group cannot begin, because its archive or its backup cannot be used.
        #[advice = "The detail has the error. The node keeps trying, so it is enough to repair the \
            archive."]
        #[runbook = "backups-fail"]
        #[severity(Unready)] BackupUnavailable = 310,
        /// This node waits to be added to the group by its leader.
        #[advice = "It was started without `initial_members`, or has forgotten the group: run \
            `raftctl add` on a member. An emptied node [is taken back](#not_joined), and after a \
            recovery a survivor waits for the node that the plan names. With a catalog, `raftctl \
            groups --unsettled` shows the obstacle."]
        #[severity(Unready)] NotAdded = 311,
        /// This node has not taken the place of its other member yet.
        #[advice = "An emptied node, or a survivor of a recovery, gets the state as a learner and \
            then its former role, by itself unless it was emptied and the group has \
            `refuse_emptied_nodes`. In that case, for node 3, run `raftctl replace 3 3 ADDRESS` if \
            only its earlier member votes, and otherwise `raftctl remove 3 --incarnation ID` with \
            the other member's incarnation from the detail. If the earlier directory is back and \
            the later one is gone for good, remove the later member in that way, and run `raftctl \
            promote 3`."]
        #[runbook = "member-is-down"]
        #[severity(Unready)] Returning = 312,
        /// The group has two histories.
        #[advice = "Both may have acknowledged writes: **stop the clients, and delete nothing.** \
            The group was formed or recovered twice, or a member has voted with an older copy of \
            its directory. If you have only just added a node with a group of its own by mistake, \
            `raftctl remove` it."]
        #[runbook = "majority-is-lost"]
        #[severity(Unready)] SecondGroup = 313,
        /// Another formation of the group has replaced this replica, which keeps its data.
        #[advice = "The group was recovered, restored or formed again without it. The replica has \
            stopped, and **may hold writes that the other side lacks**. Copy its directory and the \
            program's state before you decide which side to keep."]
        #[runbook = "majority-is-lost"]
        #[severity(Unready)] Superseded = 314,
        /// The group has backups, so it does not begin empty by itself.
        #[advice = "If other members still have their disks, start them. If all disks are lost, \
            [restore the group](operations/backups.md) with `raftctl restore`. Run `raftctl \
            start-empty` only if the backups are of no use."]
        #[severity(Unready)] AwaitsRestore = 315,
        /// Another node still has a replica of an earlier formation, which has no leader.
        #[advice = "This group was restored, or is a catalog that has formed again. If the node \
            that the detail names was left over, stop it, and empty it before it starts again. If \
            the earlier formation's data or groups are still needed, **restore nothing and delete \
            nothing**: [choose a side](runbooks/majority-is-lost.md#when-a-group-has-two-histories). \
            A catalog creates no group meanwhile."]
        #[severity(Warning)] InactiveSecondGroup = 316,
        /// This node has asked to join the group, so far in vain.
        #[advice = "The detail has the reason. The node keeps asking, unless a running member has \
            its id. The members need `clients_max`, and must be able to reach this node's \
            `advertised_address`."]
        #[runbook = "nodes-do-not-connect"]
        #[severity(Warning)] JoinFails = 317,
        /// This node has joined, but the group cannot lose a voter to it yet.
        #[advice = "It is catching up, or a voter is missing. A node with `join` takes that \
            vote within seconds. In a catalog, or while a member has an older libraft, start the \
            voter, or run `raftctl replace`."]
        #[severity(Unready)] Joining = 318,

        // 4xx: the other members.
        /// The group has no leader that this node knows.
        #[advice = "A majority of the voters is down, or this node cannot reach them. The detail \
            names the voters that it cannot connect to."]
        #[runbook = "no-leader"]
        #[severity(Unready)] NoLeader = 401,
        /// The leader commits nothing.
        #[advice = "Too many voters are slow, full or waiting for a snapshot. The same problem on \
            the leader names them."]
        #[runbook = "no-leader"]
        #[severity(Unready)] Stalled = 402,
        /// The messages of this node do not reach the leader.
        #[advice = "A firewall or a wrong address blocks one direction."]
        #[runbook = "nodes-do-not-connect"]
        #[severity(Unready)] Unheard = 403,
        /// Proposals have waited for three election timeouts.
        #[advice = "The group is overloaded, or proposals are lost on their way to the leader."]
        #[runbook = "member-lags"]
        #[severity(Unready)] ProposalsWait = 404,
        /// This node has no link to another voter, so an election may fail.
        #[advice = "Both nodes reach the leader, and serve. A firewall separates them, or one has \
            moved and needs `raftctl set-address`."]
        #[runbook = "nodes-do-not-connect"]
        #[severity(Warning)] Unlinked = 405,
        /// The node of a voter runs with another data directory.
        #[advice = "It has lost its vote, and the group has no leader that could take it back. If \
            its volume is merely not mounted, mount it."]
        #[runbook = "no-leader"]
        #[severity(Warning)] MemberEmptied = 406,

        // 5xx: the state machine.
        /// The state machine of this node is still opening.
        #[advice = "This ends when its `open` returns."]
        #[severity(Unready)] Opening = 501,
        /// The state machine of this node is being restored from a snapshot.
        #[advice = "This ends when its `restore_snapshot` returns."]
        #[severity(Unready)] Restoring = 502,
        /// This node receives a snapshot.
        #[advice = "It is new, or too far behind to catch up from the log. This ends by itself."]
        #[runbook = "member-lags"]
        #[severity(Unready)] Receiving = 503,
        /// A snapshot cannot be restored yet.
        #[advice = "Repair the cause that the detail names. The node retries."]
        #[severity(Unready)] RestoreDelayed = 504,
        /// This node lacks the state of the group.
        #[advice = "Its snapshot or the files of its state machine are damaged or gone, so it \
            waits for the state of another member. If no other member has the state, and the group \
            was not recovered or restored elsewhere since, put the files back and restart the \
            node."]
        #[runbook = "node-has-failed"]
        #[severity(Unready)] LostState = 505,
        /// The state machine of this node makes no progress.
        #[advice = "A callback blocks, and the detail says which. Or other groups, whose `apply` \
            is slow, hold all of `memory_bytes_max`. Or `raftctl defrag` runs."]
        #[runbook = "member-lags"]
        #[severity(Unready)] MachineStuck = 506,
        /// This node is behind.
        #[advice = "It lacks entries that were committed two election timeouts ago. If this lasts, \
            its disk, its network or its state machine is too slow for the load."]
        #[runbook = "member-lags"]
        #[severity(Unready)] Lags = 507,
        /// A comparison has found that the members' states differ.
        #[advice = "The state machine is not deterministic, it writes equal states as different \
            bytes, or this member's state is damaged. **Copy the states before you replace \
            any.**"]
        #[runbook = "state-machine-fails"]
        #[severity(Unready)] StateDiffers = 508,
        /// A callback of the previous state machine still runs, or has abandoned work.
        #[advice = "The group cannot open its files until that ends. If it lasts, restart the \
            process."]
        #[severity(Warning)] MachineLingers = 509,
        /// The class of a replicated object does not match its state.
        #[advice = "It lacks a migration, or is older than one that has run. The member keeps \
            the state, votes, and passes its calls on to the leader. Install a program whose class \
            matches."]
        #[severity(Unready)] ClassDiffers = 510,
        /// The leader's class cannot run a timer of a replicated object.
        #[advice = "The timer is kept, and tried every 10 s. Install a program that has its \
            command, and the classes that the state holds."]
        #[severity(Warning)] TimerWaits = 511,
        /// `apply` has returned other results here than on another member.
        #[advice = "It is not deterministic, or the members run programs that differ, so their \
            states may differ too. The detail names the other nodes. The problem lasts until one of \
            the two restarts. **Copy the states before you restart or replace any member.**"]
        #[runbook = "state-machine-fails"]
        #[severity(Warning)] ResultsDiffer = 512,

        // 6xx: the catalog.
        /// The catalog has not started the groups of this node yet.
        #[advice = "The node first reads the catalog, which needs a majority of the catalog's \
            voters."]
        #[runbook = "no-leader"]
        #[severity(Unready)] CatalogStarting = 601,
        /// The catalog has lost groups, and no node runs them.
        #[advice = "A recovery has found no state for them, or the catalog has started empty while \
            its archive has backups. `raftctl restore --all` brings them back from their \
            backups."]
        #[severity(Warning)] GroupsLost = 602,
        /// The catalog has a group with this id, but the program has started that id itself.
        #[advice = "The callback `start` must not start a group or a store, and the program must \
            not start a group of the catalog with `start_group`. Correct the program and restart \
            it. **Deleting the group in the catalog may delete this replica too.** If the catalog \
            has created the id while this node was away, these are two groups, and both may have \
            acknowledged writes: copy what you need, and then delete the catalog's group, or stop \
            starting the other."]
        #[severity(Unready)] IdInUse = 603,
        /// This node holds a replica that the catalog has not given it, and has stopped it.
        #[advice = "The group was moved or deleted while this directory was away, or the directory \
            took no part in a recovery. If you need none of its data, stop the node, run `raftctl \
            forget-group --force`, and delete the program's state."]
        #[severity(Warning)] NotGiven = 604,
        /// A replica that the catalog has evicted is not deleted yet.
        #[advice = "The detail has the error, and the node retries. Until it succeeds, the space \
            stays in use and the group cannot return to this node."]
        #[runbook = "catalog-is-unsettled"]
        #[severity(Warning)] NotDeleted = 605,
        /// The catalog refuses to create or move groups, for lack of space.
        #[advice = "Free up space on the nodes that the detail names."]
        #[runbook = "disk-is-full"]
        #[severity(Warning)] CatalogFull = 606,
        /// The catalog lists a group of which no node has a replica.
        #[advice = "All of its members were emptied. Bring back one of their disks if you can. If \
            they are lost for good, run `raftctl delete-group` for it, and then [restore it by the \
            name of a backup](operations/backups.md#one-group-of-a-running-cluster)."]
        #[severity(Warning)] NoReplica = 607,
        /// Some groups have a majority of their voters in one zone, although that can be avoided.
        #[advice = "They stop if that zone fails. Run `raftctl rebalance`. A node's zone is its \
            option `zone`, or else the host of its address."]
        #[severity(Warning)] ZoneHasMajority = 608,

        // 7xx: the store.
        /// The store refuses writes that need more space.
        #[advice = "It has reached `quota_bytes`. Reads and deletions still work."]
        #[runbook = "store-is-full"]
        #[severity(Warning)] StoreFull = 701,
        /// The store refuses new idempotency keys.
        #[advice = "The keys have reached `idempotency_bytes_max`. This ends when enough of them \
            expire."]
        #[runbook = "store-is-full"]
        #[severity(Warning)] IdempotencyFull = 702,
        /// The store grants no locks yet, since it was restored, recovered or started empty.
        #[advice = "A holder from before may still count its lock as valid. This ends after \
            `lock_ttl_ms_max`."]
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
        let detail = detail.into().replace('\n', " ");
        let link = self.link();
        let (initial, rest) = self.sentence().trim_end_matches('.').split_at(1);
        let colon = if detail.is_empty() { "" } else { ": " };
        let message = format!("{}{rest}{colon}{detail} ({link})", initial.to_lowercase());
        let kind = self;
        let severity = self.severity();
        Problem {
            kind,
            severity,
            group_id: None,
            node_id: None,
            since_seconds: 0,
            detail,
            link,
            message,
        }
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
pub(crate) struct ObservedProblems(Vec<Problem>);

impl ObservedProblems {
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
        let first_seen = BTreeMap::from_iter(self.0.iter().map(|it| (key(it), it.since_seconds)));
        for problem in current.iter_mut().filter(|problem| problem.since_seconds == 0) {
            problem.since_seconds =
                first_seen.get(&key(problem)).copied().unwrap_or_else(&now_seconds);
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
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            serializer.serialize_i32(*self as i32)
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
    fn a_problem_keeps_its_start_time_while_its_detail_changes_and_loses_it_when_it_ends() {
        let mut observed = ObservedProblems::default();
        let lag = |detail| vec![ProblemKind::Lags.with(detail).of_group(7)];
        observed.update(lag("a"), || 100);
        assert_eq!(observed.update(lag("b"), || 105)[0].since_seconds, 100);
        observed.update(Vec::new(), || 106);
        assert_eq!(observed.update(lag("b"), || 107)[0].since_seconds, 107);
    }
}
