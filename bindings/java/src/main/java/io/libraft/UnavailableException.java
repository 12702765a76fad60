// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The group cannot serve the call at present. It had no effect. Retry it later; after
 * {@link ErrorCode#BUSY} or {@link ErrorCode#NO_SPACE}, call {@code waitForRoom} first.
 * Codes: {@link ErrorCode#NO_LEADER}, {@link ErrorCode#BUSY}, {@link ErrorCode#TIMEOUT},
 * {@link ErrorCode#FORMING}, {@link ErrorCode#MEMBERSHIP_BUSY}, {@link ErrorCode#NO_SPACE},
 * {@link ErrorCode#RESOURCE_EXHAUSTED}, {@link ErrorCode#UNREACHABLE}, {@link
 * ErrorCode#QUOTA_EXCEEDED}.
 */
public final class UnavailableException extends LibraftException {
    private static final long serialVersionUID = 1L;

    UnavailableException(ErrorDetails details) {
        super(details);
    }
}
