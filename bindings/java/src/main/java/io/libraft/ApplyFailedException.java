// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * {@code apply} failed, and the group stopped on this node. Every member applies the same entry, so
 * {@code apply} fails on all of them, and again after a restart. Check a command before you propose
 * it, and let {@code apply} return errors as results.
 *
 * @see ErrorCode#APPLY_FAILED
 */
public final class ApplyFailedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    ApplyFailedException(ErrorDetails details) {
        super(details);
    }
}
