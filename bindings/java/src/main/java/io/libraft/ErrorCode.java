// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

import java.util.function.Function;

/**
 * The cause of an error. Each has an exception of its own. The numbers are the same in every
 * language, and never change.
 */
public enum ErrorCode {
    /** An argument is missing, out of range, or contradicts another. */
    INVALID_ARGUMENT(101, InvalidArgumentException::new),
    /** A handle was freed, was never valid, or is of another kind. Only C has handles. */
    INVALID_HANDLE(102, InvalidHandleException::new),
    /**
     * The size in a struct is invalid, or the struct uses fields that this version of the library
     * does not know. Only C has such structs.
     */
    INVALID_SIZE(103, InvalidSizeException::new),
    /** A string is not valid UTF-8. */
    INVALID_UTF8(104, InvalidUtf8Exception::new),
    /** A proposal is empty. It needs at least one byte. */
    EMPTY_PROPOSAL(105, EmptyProposalException::new),
    /** A proposal, or the result that the state machine returned for it, is larger than allowed. */
    TOO_LARGE(106, TooLargeException::new),
    /**
     * A call that blocks was made in a callback, or on another thread of the library. It would wait
     * for itself.
     */
    WOULD_DEADLOCK(107, WouldDeadlockException::new),
    /**
     * This process was forked from one that had opened a node. It cannot use that node, nor open
     * another one. Fork before you open a node, or call exec in the child.
     */
    FORKED(108, ForkedException::new),
    /**
     * The address to listen on is not loopback, and connections are neither encrypted nor
     * authenticated. Set {@code insecureTransport} to allow this.
     */
    INSECURE_ADDRESS(109, InsecureAddressException::new),
    /** This kind of state machine, or this build of the library, does not support the operation. */
    UNSUPPORTED(110, UnsupportedException::new),
    /**
     * Only the leader can do this, and this replica is not the leader. The error names the leader
     * if it is known.
     */
    NOT_LEADER(201, NotLeaderException::new),
    /**
     * The group has no leader at present. A majority of its voters must run and reach each other to
     * elect one.
     */
    NO_LEADER(202, NoLeaderException::new),
    /**
     * Too much is pending, uncommitted or not applied yet. Wait for completions, then try again.
     */
    BUSY(203, BusyException::new),
    /**
     * The call took longer than its timeout. A proposal may still be applied later: the outcome
     * says whether that is possible.
     */
    TIMEOUT(204, TimedOutException::new),
    /**
     * A new leader took over before the membership change was committed, so the change was not
     * made. Ask the new leader to make it.
     */
    OVERWRITTEN(205, OverwrittenException::new),
    /**
     * This replica cannot know what became of the proposal, because it received a snapshot instead
     * of the entries. The proposal may have been applied.
     */
    OUTCOME_LOST(206, OutcomeLostException::new),
    /**
     * The group is still forming: some of its initial members have not connected to each other yet.
     */
    FORMING(207, FormingException::new),
    /** There is no such group on this node. */
    GROUP_NOT_FOUND(301, GroupNotFoundException::new),
    /** The group already runs on this node. */
    GROUP_EXISTS(302, GroupExistsException::new),
    /**
     * The membership change is impossible. For example, it would leave no voter, or add a member
     * twice.
     */
    MEMBERSHIP_INVALID(303, MembershipInvalidException::new),
    /** Another membership change is still in progress. */
    MEMBERSHIP_BUSY(304, MembershipBusyException::new),
    /** The node is not a member of the group. */
    UNKNOWN_MEMBER(305, UnknownMemberException::new),
    /**
     * The initial members do not include this node, or they contradict what the data directory
     * holds. Or they name only this node, and the group has other members, or is asked to add one.
     */
    INITIAL_MEMBERS_CONFLICT(306, InitialMembersConflictException::new),
    /**
     * This replica was removed from the group. If its node is added again, the replica resumes by
     * itself.
     */
    REMOVED(307, RemovedException::new),
    /** A file could not be read or written. */
    IO(401, DiskIoException::new),
    /** The disk is full. Service resumes by itself when there is space again. */
    NO_SPACE(402, NoSpaceException::new),
    /** A file is damaged. The message names the file and the place. */
    CORRUPTED(403, CorruptedException::new),
    /** Another process, or another node of this process, has the data directory open. */
    DIRECTORY_IN_USE(404, DirectoryInUseException::new),
    /** The data directory belongs to another cluster or to another node. */
    WRONG_IDENTITY(405, WrongIdentityException::new),
    /** The data directory was written by a newer version of libraft. */
    NEWER_FORMAT(406, NewerFormatException::new),
    /** This user may not read or write the data directory. */
    PERMISSION_DENIED(407, PermissionDeniedException::new),
    /**
     * Data could not be written durably. The node no longer votes or acknowledges entries: close
     * it, and check the disk.
     */
    STORAGE_FAILED(408, StorageFailedException::new),
    /** The storage has no object of this name, or the archive no such backup. */
    NOT_FOUND(409, NotFoundException::new),
    /**
     * {@code apply} failed, and the group stopped on this node. Every member applies the same
     * entry, so {@code apply} fails on all of them, and again after a restart. Check a command
     * before you propose it, and let {@code apply} return errors as results.
     */
    APPLY_FAILED(501, ApplyFailedException::new),
    /** {@code open} of the state machine failed, so the group did not start on this node. */
    OPEN_FAILED(502, OpenFailedException::new),
    /** The state machine has applied entries that this node's log does not hold. */
    MACHINE_AHEAD(503, MachineAheadException::new),
    /**
     * {@code prepareSnapshot} or {@code saveSnapshot} failed, so there is no new snapshot. The
     * group continues.
     */
    SAVE_FAILED(504, SaveFailedException::new),
    /** {@code restoreSnapshot} failed, or took too long. The group stopped on this node. */
    RESTORE_FAILED(505, RestoreFailedException::new),
    /** {@code sync} of the state machine failed, and the group stopped on this node. */
    SYNC_FAILED(506, MachineSyncFailedException::new),
    /** The address to listen on is in use. */
    ADDRESS_IN_USE(601, AddressInUseException::new),
    /** An address has the wrong form, or its host name cannot be resolved. */
    ADDRESS_INVALID(602, AddressInvalidException::new),
    /** Another node could not be reached. The call had no effect. */
    UNREACHABLE(603, UnreachableException::new),
    /** A connection was refused because the nodes do not belong together. The message says why. */
    HANDSHAKE_REFUSED(604, HandshakeRefusedException::new),
    /** The node is closed, or was closed while the call was pending. */
    CLOSED(701, ClosedException::new),
    /** The group is stopped, or was stopped while the call was pending. */
    STOPPED(702, StoppedException::new),
    /**
     * The library panicked, which is a defect. The call failed, or the group is out of service.
     * Please report it.
     */
    PANICKED(901, PanickedException::new),
    /**
     * The library detected a state that should be impossible, which is a defect. Please report it.
     */
    INTERNAL(902, InternalException::new);

    private final int number;
    private final Function<ErrorDetails, LibraftException> exception;

    ErrorCode(int number, Function<ErrorDetails, LibraftException> exception) {
        this.number = number;
        this.exception = exception;
    }

    /**
     * The number of this code in every language.
     *
     * @return Such as 201 for {@link #NOT_LEADER}.
     */
    public int number() {
        return number;
    }

    static ErrorCode of(int number) {
        for (ErrorCode code : values()) {
            if (code.number == number) {
                return code;
            }
        }
        throw new AssertionError("there is no error code " + number);
    }

    LibraftException exception(ErrorDetails details) {
        return exception.apply(details);
    }
}
