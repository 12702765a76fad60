// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * There is no such group on this node.
 *
 * @see ErrorCode#GROUP_NOT_FOUND
 */
public final class GroupNotFoundException extends LibraftException {
    private static final long serialVersionUID = 1L;

    GroupNotFoundException(ErrorDetails details) {
        super(details);
    }
}
