// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * An address has the wrong form, or its host name cannot be resolved.
 *
 * @see ErrorCode#ADDRESS_INVALID
 */
public final class AddressInvalidException extends LibraftException {
    private static final long serialVersionUID = 1L;

    AddressInvalidException(ErrorDetails details) {
        super(details);
    }
}
