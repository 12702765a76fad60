// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The call took longer than its timeout. A proposal may still be applied later: the outcome says
 * whether that is possible.
 *
 * @see ErrorCode#TIMEOUT
 */
public final class TimedOutException extends LibraftException {
    private static final long serialVersionUID = 1L;

    TimedOutException(ErrorDetails details) {
        super(details);
    }
}
