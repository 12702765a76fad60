// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The cause of an error. */
public enum ErrorCode {
    /** An argument is missing, out of range, or contradicts another. */
    INVALID_ARGUMENT(101),
    /** A handle was freed, was never valid, or is of another kind. Only C has handles. */
    INVALID_HANDLE(102),
    /**
     * The size in a struct is invalid, or the struct uses fields that this version of the
     * library does not know. Only C has such structs.
     */
    INVALID_SIZE(103),
    /** A string is not valid UTF-8. */
    INVALID_UTF8(104),
    /** A proposal is empty. It needs at least one byte. */
    EMPTY_PROPOSAL(105),
    /**
     * A proposal, a batch, or the result that the state machine returned, is larger than
     * allowed.
     */
    TOO_LARGE(106),
    /**
     * A blocking call was made in a callback, or on another thread of the library, where it
     * would deadlock.
     */
    WOULD_DEADLOCK(107),
    /**
     * This process was forked from one that had opened a node. It cannot use that node, nor
     * open another one. Fork before you open a node, or call exec in the child.
     */
    FORKED(108),
    /**
     * The address to listen on is not loopback, and connections are neither encrypted nor
     * authenticated. Set {@code clusterKey} or {@code certificate}, or allow this with {@code
     * insecureTransport}.
     */
    INSECURE_ADDRESS(109),
    /**
     * This kind of state machine, or this build of the library, does not support the operation.
     */
    UNSUPPORTED(110),
    /**
     * Only the leader can do this, and this replica is not the leader. The error names the
     * leader if it is known.
     */
    NOT_LEADER(201),
    /**
     * The group has no leader at present. A majority of its voters must run and reach each
     * other to elect one.
     */
    NO_LEADER(202),
    /**
     * Too many calls or entries are pending, uncommitted or unapplied. Wait for completions,
     * then try again.
     */
    BUSY(203),
    /**
     * The call took longer than its timeout. A proposal may still be applied later: the outcome
     * says whether that is possible.
     */
    TIMEOUT(204),
    /**
     * A new leader took over before the membership change was committed, so the change was not
     * made. Retry it on the new leader.
     */
    OVERWRITTEN(205),
    /**
     * This replica cannot determine the outcome of the proposal, because it received a snapshot
     * instead of the entries. The proposal may have been applied.
     */
    OUTCOME_LOST(206),
    /**
     * The group is still forming: some of its initial members have not connected to each other
     * yet.
     */
    FORMING(207),
    /**
     * The group is not in the {@code expectedTerm} of the proposal, so the entry is not
     * appended. Decide again from the current state.
     */
    TERM_MISMATCH(208),
    /**
     * There is no such group on this node. A client gets this code if no node has the group.
     */
    GROUP_NOT_FOUND(301),
    /** The group already runs on this node. */
    GROUP_EXISTS(302),
    /**
     * The membership change is impossible. For example, it would leave no voter, or add a
     * member twice.
     */
    MEMBERSHIP_INVALID(303),
    /** Another membership change is still in progress. */
    MEMBERSHIP_BUSY(304),
    /** The node is not a member of the group. */
    UNKNOWN_MEMBER(305),
    /**
     * {@code initialMembers} contradicts the data directory, or names only another node. Or it
     * names only this node, while the group has other members or is asked to add one.
     */
    INITIAL_MEMBERS_CONFLICT(306),
    /**
     * This replica was removed from the group. If its node is added again, the replica resumes
     * automatically.
     */
    REMOVED(307),
    /**
     * The catalog's archive has backups of the group's id, and the group would not begin with
     * the newest. An operator must restore it, or start it empty.
     */
    BACKUPS_EXIST(308),
    /** A file could not be read or written. */
    IO(401),
    /** The disk is full. Service resumes automatically when space is available. */
    NO_SPACE(402),
    /** A file is damaged. The message names the file and the position. */
    CORRUPTED(403),
    /** Another process, or another node of this process, has the data directory open. */
    DIRECTORY_IN_USE(404),
    /**
     * The data directory belongs to another cluster or to another node, or the checkpoint store
     * does not match it.
     */
    WRONG_IDENTITY(405),
    /** The data directory was written by a newer version of libraft. */
    NEWER_FORMAT(406),
    /** This user may not read or write the data directory. */
    PERMISSION_DENIED(407),
    /**
     * Data could not be written durably. The node no longer votes or acknowledges entries:
     * close it, and check the disk.
     */
    STORAGE_FAILED(408),
    /** The storage has no object with this name, or the archive has no such backup. */
    NOT_FOUND(409),
    /**
     * The process or its host is short of file descriptors, memory or threads. Service resumes
     * automatically when they are available.
     */
    RESOURCE_EXHAUSTED(410),
    /**
     * {@code apply} failed, and the group stopped on this node. Every member applies the same
     * entry, so {@code apply} fails on all of them, and again after a restart. Let {@code
     * apply} refuse a bad command instead.
     */
    APPLY_FAILED(501),
    /** {@code open} of the state machine failed, so the group did not start on this node. */
    OPEN_FAILED(502),
    /** The state machine has applied entries that this node's log does not hold. */
    MACHINE_AHEAD(503),
    /**
     * {@code prepareSnapshot} or {@code saveSnapshot} failed, so there is no new snapshot. The
     * group continues.
     */
    SAVE_FAILED(504),
    /** {@code restoreSnapshot} failed, or took too long. The group stopped on this node. */
    RESTORE_FAILED(505),
    /** {@code sync} of the state machine failed, and the group stopped on this node. */
    SYNC_FAILED(506),
    /** {@code query} failed, or the state machine has none. The group continues. */
    QUERY_FAILED(507),
    /**
     * {@code apply} has refused the entry, on every member, or {@code evaluate} the request.
     * The message is the program's. The group continues.
     */
    ENTRY_REFUSED(508),
    /**
     * An entry with this idempotency key has reached {@code apply}, but this member no longer
     * has its result. The entry was not applied again. Read the state to learn what it did.
     */
    ALREADY_APPLIED(509),
    /**
     * {@code evaluate} failed for the request or did not return in time, or two leaders have
     * died with it. The same request would probably do so again. The group continues.
     */
    EVALUATE_FAILED(510),
    /** The address to listen on is in use. */
    ADDRESS_IN_USE(601),
    /** An address has the wrong form, or its host name cannot be resolved. */
    ADDRESS_INVALID(602),
    /**
     * Another node could not be reached, or the connection to it was lost. The outcome says
     * whether the call may have taken effect.
     */
    UNREACHABLE(603),
    /**
     * A connection was refused during the handshake, because the nodes do not belong together.
     * The message says why.
     */
    HANDSHAKE_REFUSED(604),
    /** The node is closed, or was closed while the call was pending. */
    CLOSED(701),
    /** The group is stopped, or was stopped while the call was pending. */
    STOPPED(702),
    /** The program cancelled the call. The outcome says whether it may still take effect. */
    CANCELLED(703),
    /** The revision was compacted. Read the current state, and continue from its revision. */
    COMPACTED(801),
    /** The store has not reached the revision yet. */
    FUTURE_REVISION(802),
    /**
     * The write would exceed the quota of the store, or a table of idempotency keys is full.
     * Delete keys, wait for compaction or expiry, or raise the limit.
     */
    QUOTA_EXCEEDED(803),
    /** The lease has expired or was revoked, or its holder could not renew it in time. */
    LEASE_LOST(804),
    /** The idempotency key was already used for a different proposal or transaction. */
    IDEMPOTENCY_CONFLICT(805),
    /**
     * The library panicked, which is a defect. The call failed, or the group is out of service.
     * Please report it.
     */
    PANICKED(901),
    /**
     * The library detected a state that should be impossible, which is a defect. Please report
     * it.
     */
    INTERNAL(902);

    private final int number;

    ErrorCode(int number) {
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

    LibraftException exception(ErrorDetails details) {
        return switch (this) {
            case INVALID_ARGUMENT, INVALID_HANDLE, INVALID_SIZE, INVALID_UTF8, EMPTY_PROPOSAL,
                    TOO_LARGE, WOULD_DEADLOCK, FORKED, INSECURE_ADDRESS, UNSUPPORTED, TERM_MISMATCH,
                    GROUP_NOT_FOUND, GROUP_EXISTS, MEMBERSHIP_INVALID, UNKNOWN_MEMBER,
                    INITIAL_MEMBERS_CONFLICT, NOT_FOUND, ADDRESS_INVALID, COMPACTED,
                    FUTURE_REVISION, LEASE_LOST, IDEMPOTENCY_CONFLICT ->
                    details.outcome() == Outcome.UNKNOWN
                            ? new OutcomeUnknownException(details)
                            : new UsageException(details);
            case NO_LEADER, BUSY, TIMEOUT, FORMING, MEMBERSHIP_BUSY, NO_SPACE, RESOURCE_EXHAUSTED,
                    UNREACHABLE, QUOTA_EXCEEDED ->
                    details.outcome() == Outcome.UNKNOWN
                            ? new OutcomeUnknownException(details)
                            : new UnavailableException(details);
            case NOT_LEADER, OVERWRITTEN ->
                    details.outcome() == Outcome.UNKNOWN
                            ? new OutcomeUnknownException(details)
                            : new NotLeaderException(details);
            case OUTCOME_LOST, ALREADY_APPLIED ->
                    new OutcomeUnknownException(details);
            case REMOVED, CLOSED, STOPPED, CANCELLED ->
                    details.outcome() == Outcome.UNKNOWN
                            ? new OutcomeUnknownException(details)
                            : new ClosedException(details);
            case APPLY_FAILED, OPEN_FAILED, MACHINE_AHEAD, SAVE_FAILED, RESTORE_FAILED, SYNC_FAILED,
                    QUERY_FAILED, EVALUATE_FAILED ->
                    new StateMachineException(details);
            case IO, CORRUPTED, DIRECTORY_IN_USE, WRONG_IDENTITY, NEWER_FORMAT, PERMISSION_DENIED,
                    STORAGE_FAILED, ADDRESS_IN_USE, BACKUPS_EXIST, HANDSHAKE_REFUSED ->
                    new OperationalException(details);
            case PANICKED, INTERNAL ->
                    new InternalException(details);
            case ENTRY_REFUSED ->
                    details.outcome() == Outcome.UNKNOWN
                            ? new OutcomeUnknownException(details)
                            : new RefusedException(details);
        };
    }
}
