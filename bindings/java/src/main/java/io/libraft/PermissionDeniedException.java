// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * This user may not read or write the data directory.
 *
 * @see ErrorCode#PERMISSION_DENIED
 */
public final class PermissionDeniedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    PermissionDeniedException(ErrorDetails details) {
        super(details);
    }
}
