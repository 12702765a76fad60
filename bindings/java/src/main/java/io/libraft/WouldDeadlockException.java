// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A call that blocks was made in a callback, or on another thread of the library. It would wait for
 * itself.
 *
 * @see ErrorCode#WOULD_DEADLOCK
 */
public final class WouldDeadlockException extends LibraftException {
    private static final long serialVersionUID = 1L;

    WouldDeadlockException(ErrorDetails details) {
        super(details);
    }
}
