// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The disk is full. Service resumes by itself when there is space again.
 *
 * @see ErrorCode#NO_SPACE
 */
public final class NoSpaceException extends LibraftException {
    private static final long serialVersionUID = 1L;

    NoSpaceException(ErrorDetails details) {
        super(details);
    }

    /**
     * For a {@link Storage} that has no space. The library then removes what it can spare, and puts the
     * object again.
     *
     * @param message what is full
     */
    public NoSpaceException(String message) {
        super(new ErrorDetails(ErrorCode.NO_SPACE, Outcome.REJECTED, false, message, null, null));
    }
}
