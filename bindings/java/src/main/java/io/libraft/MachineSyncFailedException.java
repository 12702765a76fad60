// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * {@code sync} of the state machine failed, and the group stopped on this node.
 *
 * @see ErrorCode#SYNC_FAILED
 */
public final class MachineSyncFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    MachineSyncFailedException(ErrorDetails details) {
        super(details);
    }
}
