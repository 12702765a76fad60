// Generated from core/src/types/status.rs by `make generate`: edit that file.

package io.libraft;

/** Whether a member votes. */
public enum MemberRole {
    /** Votes. */
    VOTER,
    /** Receives all entries but does not vote. */
    LEARNER,
    /** Still votes. The membership change in progress demotes or removes it. */
    OUTGOING;

    static MemberRole of(int number) {
        return switch (number) {
            case 0 -> VOTER;
            case 1 -> LEARNER;
            case 2 -> OUTGOING;
            default -> throw new AssertionError("there is no MemberRole " + number);
        };
    }
}
