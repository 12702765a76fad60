// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * Data could not be written durably. The node no longer votes or acknowledges entries: close it,
 * and check the disk.
 *
 * @see ErrorCode#STORAGE_FAILED
 */
public final class StorageFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    StorageFailedException(ErrorDetails details) {
        super(details);
    }
}
