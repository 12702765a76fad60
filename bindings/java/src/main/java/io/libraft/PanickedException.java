// Generated from core/src/types/error.rs by `make generate`: edit that file.

package io.libraft;

/**
 * The library panicked, which is a defect. The call failed, or the group is out of service. Please
 * report it.
 *
 * @see ErrorCode#PANICKED
 */
public final class PanickedException extends LibraftException {
    private static final long serialVersionUID = 1L;

    PanickedException(ErrorDetails details) {
        super(details);
    }
}
