// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The address to listen on is in use.
 *
 * @see ErrorCode#ADDRESS_IN_USE
 */
public final class AddressInUseException extends LibraftException {
    private static final long serialVersionUID = 1L;

    AddressInUseException(ErrorDetails details) {
        super(details);
    }
}
