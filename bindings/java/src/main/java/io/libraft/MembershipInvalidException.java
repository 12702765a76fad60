// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The membership change is impossible. For example, it would leave no voter, or add a member twice.
 *
 * @see ErrorCode#MEMBERSHIP_INVALID
 */
public final class MembershipInvalidException extends LibraftException {
    private static final long serialVersionUID = 1L;

    MembershipInvalidException(ErrorDetails details) {
        super(details);
    }
}
