// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The role of a replica in its group. */
public enum Role {
    /** The group is forming or starting, or this node waits to be added. */
    FORMING(0),
    /** Follows a leader. */
    FOLLOWER(1),
    /** Asks the other voters whether they would vote for it. */
    PRE_CANDIDATE(2),
    /** Asks the other voters for their votes. */
    CANDIDATE(3),
    /** Leads the group. */
    LEADER(4),
    /** Receives all entries but does not vote. */
    LEARNER(5),
    /** Stopped: by the program, by a failure, or because it was removed from the group. */
    STOPPED(6);

    private final int number;

    Role(int number) {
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
