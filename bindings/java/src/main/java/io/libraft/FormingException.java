// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The group is still forming: some of its initial members have not connected to each other yet.
 *
 * @see ErrorCode#FORMING
 */
public final class FormingException extends LibraftException {
    private static final long serialVersionUID = 1L;

    FormingException(ErrorDetails details) {
        super(details);
    }
}
