// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The node is closed, or the group was stopped or removed on this node. The call had no effect. Use
 * another member. Codes: {@link ErrorCode#REMOVED}, {@link ErrorCode#CLOSED}, {@link
 * ErrorCode#STOPPED}.
 */
public final class ClosedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    ClosedException(ErrorDetails details) {
        super(details);
    }
}
