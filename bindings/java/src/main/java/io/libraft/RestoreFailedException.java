// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * {@code restoreSnapshot} failed, or took too long. The group stopped on this node.
 *
 * @see ErrorCode#RESTORE_FAILED
 */
public final class RestoreFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    RestoreFailedException(ErrorDetails details) {
        super(details);
    }
}
