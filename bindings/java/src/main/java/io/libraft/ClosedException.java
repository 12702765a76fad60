// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The node is closed, the group was stopped or removed on this node, or the call was
 * cancelled. The call had no effect. Use another member. Codes: {@link ErrorCode#REMOVED},
 * {@link ErrorCode#CLOSED}, {@link ErrorCode#STOPPED}, {@link ErrorCode#CANCELLED}.
 */
public final class ClosedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    ClosedException(ErrorDetails details) {
        super(details);
    }
}
