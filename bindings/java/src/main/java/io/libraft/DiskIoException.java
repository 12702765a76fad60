// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A file could not be read or written.
 *
 * @see ErrorCode#IO
 */
public final class DiskIoException extends LibraftException {
    private static final long serialVersionUID = 1L;

    DiskIoException(ErrorDetails details) {
        super(details);
    }
}
