// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * A proposal is empty. It needs at least one byte.
 *
 * @see ErrorCode#EMPTY_PROPOSAL
 */
public final class EmptyProposalException extends LibraftException {
    private static final long serialVersionUID = 1L;

    EmptyProposalException(ErrorDetails details) {
        super(details);
    }
}
