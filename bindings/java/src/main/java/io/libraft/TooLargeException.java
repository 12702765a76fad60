// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A proposal, or the result that the state machine returned for it, is larger than allowed.
 *
 * @see ErrorCode#TOO_LARGE
 */
public final class TooLargeException extends LibraftException {
    private static final long serialVersionUID = 1L;

    TooLargeException(ErrorDetails details) {
        super(details);
    }
}
