// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A file is damaged. The message names the file and the place.
 *
 * @see ErrorCode#CORRUPTED
 */
public final class CorruptedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    CorruptedException(ErrorDetails details) {
        super(details);
    }
}
