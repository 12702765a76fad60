// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The node is not a member of the group.
 *
 * @see ErrorCode#UNKNOWN_MEMBER
 */
public final class UnknownMemberException extends LibraftException {
    private static final long serialVersionUID = 1L;

    UnknownMemberException(ErrorDetails details) {
        super(details);
    }
}
