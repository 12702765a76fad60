// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * A disk, a data directory, a storage or the network needs an operator. The message says
 * what to do, and {@code outcome} whether the call may have taken effect. Codes: {@link
 * ErrorCode#IO}, {@link ErrorCode#CORRUPTED}, {@link ErrorCode#DIRECTORY_IN_USE}, {@link
 * ErrorCode#WRONG_IDENTITY}, {@link ErrorCode#NEWER_FORMAT}, {@link
 * ErrorCode#PERMISSION_DENIED}, {@link ErrorCode#STORAGE_FAILED}, {@link
 * ErrorCode#ADDRESS_IN_USE}, {@link ErrorCode#BACKUPS_EXIST}, {@link
 * ErrorCode#HANDSHAKE_REFUSED}.
 */
public final class OperationalException extends LibraftException {
    private static final long serialVersionUID = 1L;

    OperationalException(ErrorDetails details) {
        super(details);
    }
}
