// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The state machine has applied entries that this node's log does not hold.
 *
 * @see ErrorCode#MACHINE_AHEAD
 */
public final class MachineAheadException extends LibraftException {
    private static final long serialVersionUID = 1L;

    MachineAheadException(ErrorDetails details) {
        super(details);
    }
}
