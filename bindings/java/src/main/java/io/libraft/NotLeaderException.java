// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * Only the leader can do this, and this replica is not the leader. The error names the leader if it
 * is known.
 *
 * @see ErrorCode#NOT_LEADER
 */
public final class NotLeaderException extends LibraftException {
    private static final long serialVersionUID = 1L;

    NotLeaderException(ErrorDetails details) {
        super(details);
    }
}
