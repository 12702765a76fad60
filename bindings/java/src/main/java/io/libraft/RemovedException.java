// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * This replica was removed from the group. If its node is added again, the replica resumes by
 * itself.
 *
 * @see ErrorCode#REMOVED
 */
public final class RemovedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    RemovedException(ErrorDetails details) {
        super(details);
    }
}
