// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * {@code open} of the state machine failed, so the group did not start on this node.
 *
 * @see ErrorCode#OPEN_FAILED
 */
public final class OpenFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    OpenFailedException(ErrorDetails details) {
        super(details);
    }
}
