// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * Too much is pending, uncommitted or not applied yet. Wait for completions, then try again.
 *
 * @see ErrorCode#BUSY
 */
public final class BusyException extends LibraftException {
    private static final long serialVersionUID = 1L;

    BusyException(ErrorDetails details) {
        super(details);
    }
}
