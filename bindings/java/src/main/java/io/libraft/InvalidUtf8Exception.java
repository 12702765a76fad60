// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A string is not valid UTF-8.
 *
 * @see ErrorCode#INVALID_UTF8
 */
public final class InvalidUtf8Exception extends LibraftException {
    private static final long serialVersionUID = 1L;

    InvalidUtf8Exception(ErrorDetails details) {
        super(details);
    }
}
