// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The group already runs on this node.
 *
 * @see ErrorCode#GROUP_EXISTS
 */
public final class GroupExistsException extends LibraftException {
    private static final long serialVersionUID = 1L;

    GroupExistsException(ErrorDetails details) {
        super(details);
    }
}
