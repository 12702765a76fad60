// Generated from core/src/types/status.rs by `make generate`: edit that file.

package io.libraft;

/** The role of a replica in its group. */
public enum Role {
    /** The group is forming or starting, or this node waits to be added. */
    FORMING,
    /** Follows a leader. */
    FOLLOWER,
    /** Asks the other voters whether they would vote for it. */
    PRE_CANDIDATE,
    /** Asks the other voters for their votes. */
    CANDIDATE,
    /** Leads the group. */
    LEADER,
    /** Receives all entries but does not vote. */
    LEARNER,
    /** Stopped: by the program, by a failure, or because it was removed from the group. */
    STOPPED;

    static Role of(int number) {
        return switch (number) {
            case 0 -> FORMING;
            case 1 -> FOLLOWER;
            case 2 -> PRE_CANDIDATE;
            case 3 -> CANDIDATE;
            case 4 -> LEADER;
            case 5 -> LEARNER;
            case 6 -> STOPPED;
            default -> throw new AssertionError("there is no Role " + number);
        };
    }
}
