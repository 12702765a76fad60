// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * {@code prepareSnapshot} or {@code saveSnapshot} failed, so there is no new snapshot. The group
 * continues.
 *
 * @see ErrorCode#SAVE_FAILED
 */
public final class SaveFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    SaveFailedException(ErrorDetails details) {
        super(details);
    }
}
