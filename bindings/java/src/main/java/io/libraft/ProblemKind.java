// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** What a node has observed. Each kind has a section in {@code docs/problems.md}. */
public enum ProblemKind {
    /** A newer version of libraft has reported a kind that this one does not know. */
    UNKNOWN(100),
    /** The node is out of service. */
    NODE_FAILED(101),
    /** The node was closed. */
    NODE_CLOSED(102),
    /** The event loop of the node does not run. */
    EVENT_LOOP_STUCK(103),
    /** Another node has seen more of this data directory than it holds. */
    ROLLED_BACK(104),
    /** No group runs on this node. */
    NO_GROUPS(105),
    /** Work has failed, and is being retried. */
    WORK_FAILS(106),
    /** Blocking work makes no progress. */
    JOB_HANGS(107),
    /** The certificate of this node has expired. */
    CERTIFICATE_EXPIRED(108),
    /** This node listens on a loopback address, which other hosts cannot reach. */
    LISTENS_ON_LOOPBACK(109),
    /** The log has no space left, and refuses new entries. */
    LOG_FULL(201),
    /** The disk of this node does not answer. */
    DISK_HANGS(202),
    /** The journal is full, and entries wait for the checkpoint store. */
    LOG_BEHIND(203),
    /** Older entries of the log cannot be read in time. */
    LOG_UNREADABLE(204),
    /** The stored snapshots are not accessible. */
    SNAPSHOTS_UNAVAILABLE(205),
    /** The stored snapshot is damaged or gone, so the state may exist only in memory. */
    SNAPSHOT_LOST(206),
    /** This node cannot save or send snapshots. */
    SNAPSHOTS_FAIL(207),
    /** A snapshot from another member was not stored. */
    SNAPSHOT_NOT_STORED(208),
    /** Scheduled backups fail. */
    BACKUPS_FAIL(209),
    /** A member has no room for the snapshot that it needs from this node. */
    SNAPSHOT_REFUSED(210),
    /** The state has changed, but this member's {@code backupTo} has no recent backup of it. */
    BACKUP_OVERDUE(211),
    /** A backup has entries that a recovery of the group has lost. */
    BACKUP_AHEAD(212),
    /** This witness keeps a growing log for a member that does not store it. */
    WITNESS_LOG_GROWS(213),
    /** The replica is out of service. */
    GROUP_FAILED(301),
    /** This replica was removed from the group. */
    REMOVED(302),
    /** This node is listed as a member, but the group does not run here. */
    GROUP_NOT_RUNNING(303),
    /** The group is still starting on this node. */
    STARTING(304),
    /** The group is stopping on this node. */
    STOPPING(305),
    /** The group is still forming. */
    FORMING(306),
    /** An initial member refuses to form the group. */
    FORMATION_REFUSED(307),
    /** The group already exists, without this data directory. */
    NOT_JOINED(308),
    /** This node reads the archive, to find or copy the state with which the group begins. */
    FETCHING(309),
    /** The group cannot begin, because its archive or its backup cannot be used. */
    BACKUP_UNAVAILABLE(310),
    /** This node waits to be added to the group by its leader. */
    NOT_ADDED(311),
    /** This node has not taken the place of its other member yet. */
    RETURNING(312),
    /** The group has two histories. */
    SECOND_GROUP(313),
    /** Another formation of the group has replaced this replica, which keeps its data. */
    SUPERSEDED(314),
    /** The group has backups, so it does not begin empty by itself. */
    AWAITS_RESTORE(315),
    /** Another node still has a replica of an earlier formation, which has no leader. */
    INACTIVE_SECOND_GROUP(316),
    /** This node has asked to join the group, so far in vain. */
    JOIN_FAILS(317),
    /** This node has joined, but the group cannot lose a voter to it yet. */
    JOINING(318),
    /** The group has no leader that this node knows. */
    NO_LEADER(401),
    /** The leader commits nothing. */
    STALLED(402),
    /** The messages of this node do not reach the leader. */
    UNHEARD(403),
    /** Proposals have waited for three election timeouts. */
    PROPOSALS_WAIT(404),
    /** This node has no link to another voter, so an election may fail. */
    UNLINKED(405),
    /** The node of a voter runs with another data directory. */
    MEMBER_EMPTIED(406),
    /** The state machine of this node is still opening. */
    OPENING(501),
    /** The state machine of this node is being restored from a snapshot. */
    RESTORING(502),
    /** This node receives a snapshot. */
    RECEIVING(503),
    /** A snapshot cannot be restored yet. */
    RESTORE_DELAYED(504),
    /** This node lacks the state of the group. */
    LOST_STATE(505),
    /** The state machine of this node makes no progress. */
    MACHINE_STUCK(506),
    /** This node is behind. */
    LAGS(507),
    /** A comparison has found that the members' states differ. */
    STATE_DIFFERS(508),
    /** A callback of the previous state machine still runs, or has abandoned work. */
    MACHINE_LINGERS(509),
    /** The class of a replicated object does not match its state. */
    CLASS_DIFFERS(510),
    /** The leader's class cannot run a timer of a replicated object. */
    TIMER_WAITS(511),
    /** {@code apply} has returned other results here than on another member. */
    RESULTS_DIFFER(512),
    /** The catalog has not started the groups of this node yet. */
    CATALOG_STARTING(601),
    /** The catalog has lost groups, and no node runs them. */
    GROUPS_LOST(602),
    /** The catalog has a group with this id, but the program has started that id itself. */
    ID_IN_USE(603),
    /** This node holds a replica that the catalog has not given it, and has stopped it. */
    NOT_GIVEN(604),
    /** A replica that the catalog has evicted is not deleted yet. */
    NOT_DELETED(605),
    /** The catalog refuses to create or move groups, for lack of space. */
    CATALOG_FULL(606),
    /** The catalog lists a group of which no node has a replica. */
    NO_REPLICA(607),
    /**
     * Some groups have a majority of their voters in one zone, although that can be avoided.
     */
    ZONE_HAS_MAJORITY(608),
    /** The store refuses writes that need more space. */
    STORE_FULL(701),
    /** The store refuses new idempotency keys. */
    IDEMPOTENCY_FULL(702),
    /** The store grants no locks yet, since it was restored, recovered or started empty. */
    LOCKS_WITHHELD(703);

    private final int number;

    ProblemKind(int number) {
        this.number = number;
    }

    /**
     * The same in every language.
     *
     * @return its number
     */
    public int number() {
        return number;
    }
}
