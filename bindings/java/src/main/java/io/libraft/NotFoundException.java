// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The storage has no object of this name, or the archive no such backup.
 *
 * @see ErrorCode#NOT_FOUND
 */
public final class NotFoundException extends LibraftException {
    private static final long serialVersionUID = 1L;

    NotFoundException(ErrorDetails details) {
        super(details);
    }
}
