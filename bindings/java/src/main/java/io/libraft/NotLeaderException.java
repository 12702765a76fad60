// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * Only the leader can serve the call. It had no effect. Send it to the node that {@code
 * leader} names, or retry it later if the leader is not known. Codes: {@link
 * ErrorCode#NOT_LEADER}, {@link ErrorCode#OVERWRITTEN}.
 */
public final class NotLeaderException extends LibraftException {
    private static final long serialVersionUID = 1L;

    NotLeaderException(ErrorDetails details) {
        super(details);
    }
}
