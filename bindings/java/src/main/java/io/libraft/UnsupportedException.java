// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * This kind of state machine, or this build of the library, does not support the operation.
 *
 * @see ErrorCode#UNSUPPORTED
 */
public final class UnsupportedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    UnsupportedException(ErrorDetails details) {
        super(details);
    }
}
