// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * This replica cannot know what became of the proposal, because it received a snapshot instead of
 * the entries. The proposal may have been applied.
 *
 * @see ErrorCode#OUTCOME_LOST
 */
public final class OutcomeLostException extends LibraftException {
    private static final long serialVersionUID = 1L;

    OutcomeLostException(ErrorDetails details) {
        super(details);
    }
}
