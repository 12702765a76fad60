// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The size in a struct is invalid, or the struct uses fields that this version of the library does
 * not know. Only C has such structs.
 *
 * @see ErrorCode#INVALID_SIZE
 */
public final class InvalidSizeException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InvalidSizeException(ErrorDetails details) {
        super(details);
    }
}
