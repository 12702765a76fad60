// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The program's state machine failed. Correct it, and restart the group if it has stopped.
 * {@code outcome} says whether the call may have taken effect. Codes: {@link
 * ErrorCode#APPLY_FAILED}, {@link ErrorCode#OPEN_FAILED}, {@link ErrorCode#MACHINE_AHEAD},
 * {@link ErrorCode#SAVE_FAILED}, {@link ErrorCode#RESTORE_FAILED}, {@link
 * ErrorCode#SYNC_FAILED}, {@link ErrorCode#QUERY_FAILED}, {@link
 * ErrorCode#EVALUATE_FAILED}.
 */
public final class StateMachineException extends LibraftException {
    private static final long serialVersionUID = 1L;

    StateMachineException(ErrorDetails details) {
        super(details);
    }
}
