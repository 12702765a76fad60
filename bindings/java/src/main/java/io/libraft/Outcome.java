// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/** Whether a call had an effect. */
public enum Outcome {
    /** The call had no effect, and never will have one. It is safe to retry. */
    REJECTED,
    /**
     * The call may have taken effect, or may still do so. Check the state machine before you retry.
     */
    UNKNOWN;

    static Outcome of(int number) {
        return switch (number) {
            case 1 -> REJECTED;
            case 2 -> UNKNOWN;
            default -> throw new AssertionError("there is no Outcome " + number);
        };
    }
}
