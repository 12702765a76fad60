// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The initial members do not include this node, or they contradict what the data directory holds.
 * Or they name only this node, and the group has other members, or is asked to add one.
 *
 * @see ErrorCode#INITIAL_MEMBERS_CONFLICT
 */
public final class InitialMembersConflictException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InitialMembersConflictException(ErrorDetails details) {
        super(details);
    }
}
