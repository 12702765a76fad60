// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The library has a defect. Please report it. {@code outcome} says whether the call may have taken
 * effect. Codes: {@link ErrorCode#PANICKED}, {@link ErrorCode#INTERNAL}.
 */
public final class InternalException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InternalException(ErrorDetails details) {
        super(details);
    }
}
