// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A connection was refused because the nodes do not belong together. The message says why.
 *
 * @see ErrorCode#HANDSHAKE_REFUSED
 */
public final class HandshakeRefusedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    HandshakeRefusedException(ErrorDetails details) {
        super(details);
    }
}
