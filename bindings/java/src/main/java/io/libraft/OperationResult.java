// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The result of the operation of the same name. */
public sealed interface OperationResult {
    /**
     * A range was read.
     *
     * @param page The items.
     */
    record Get(Page page)
            implements OperationResult {}

    /** The key was put. */
    record Put()
            implements OperationResult {}

    /**
     * A range was deleted.
     *
     * @param count How many keys were deleted.
     */
    record Delete(long count)
            implements OperationResult {}

    /**
     * An integer was changed.
     *
     * @param value The new value.
     */
    record Increment(long value)
            implements OperationResult {}
}
