// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A handle was freed, was never valid, or is of another kind. Only C has handles.
 *
 * @see ErrorCode#INVALID_HANDLE
 */
public final class InvalidHandleException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InvalidHandleException(ErrorDetails details) {
        super(details);
    }
}
