// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** Whether a member votes. */
public enum MemberRole {
    /** Votes. */
    VOTER(0),
    /** Receives all entries but does not vote. */
    LEARNER(1),
    /** Still votes. The membership change in progress demotes or removes it. */
    OUTGOING(2),
    /** Experimental: votes and keeps the log, but has no state machine. See {@code witness}. */
    WITNESS(3);

    private final int number;

    MemberRole(int number) {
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
