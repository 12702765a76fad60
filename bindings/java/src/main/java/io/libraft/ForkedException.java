// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * This process was forked from one that had opened a node. It cannot use that node, nor open
 * another one. Fork before you open a node, or call exec in the child.
 *
 * @see ErrorCode#FORKED
 */
public final class ForkedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    ForkedException(ErrorDetails details) {
        super(details);
    }
}
