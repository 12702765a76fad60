// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The address to listen on is not loopback, and connections are neither encrypted nor
 * authenticated. Set {@code insecureTransport} to allow this.
 *
 * @see ErrorCode#INSECURE_ADDRESS
 */
public final class InsecureAddressException extends LibraftException {
    private static final long serialVersionUID = 1L;

    InsecureAddressException(ErrorDetails details) {
        super(details);
    }
}
