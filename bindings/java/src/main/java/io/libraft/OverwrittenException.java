// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A new leader took over before the membership change was committed, so the change was not made.
 * Ask the new leader to make it.
 *
 * @see ErrorCode#OVERWRITTEN
 */
public final class OverwrittenException extends LibraftException {
    private static final long serialVersionUID = 1L;

    OverwrittenException(ErrorDetails details) {
        super(details);
    }
}
