// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The library has a defect. Please report it. {@code outcome} says whether the call may
 * have taken effect. Codes: {@link ErrorCode#PANICKED}, {@link ErrorCode#INTERNAL}.
 */
public final class InternalException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InternalException(ErrorDetails details) {
        super(details);
    }
}
