// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The group has no leader at present. A majority of its voters must run and reach each other to
 * elect one.
 *
 * @see ErrorCode#NO_LEADER
 */
public final class NoLeaderException extends LibraftException {
    private static final long serialVersionUID = 1L;

    NoLeaderException(ErrorDetails details) {
        super(details);
    }
}
