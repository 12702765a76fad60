// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The library detected a state that should be impossible, which is a defect. Please report it.
 *
 * @see ErrorCode#INTERNAL
 */
public final class InternalException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InternalException(ErrorDetails details) {
        super(details);
    }
}
