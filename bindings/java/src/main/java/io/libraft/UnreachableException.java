// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * Another node could not be reached. The call had no effect.
 *
 * @see ErrorCode#UNREACHABLE
 */
public final class UnreachableException extends LibraftException {
    private static final long serialVersionUID = 1L;

    UnreachableException(ErrorDetails details) {
        super(details);
    }
}
