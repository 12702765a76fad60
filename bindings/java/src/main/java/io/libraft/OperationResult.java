package io.libraft;

/** The result of the {@link Operation} of the same name. */
public sealed interface OperationResult {
    /**
     * The result of a read.
     *
     * @param page the items
     */
    record Get(Page page) implements OperationResult {}

    /** The key was put. */
    record Put() implements OperationResult {}

    /**
     * The result of a deletion.
     *
     * @param count how many keys were deleted
     */
    record Delete(long count) implements OperationResult {}

    /**
     * The result of an increment.
     *
     * @param value the new value
     */
    record Increment(long value) implements OperationResult {}
}
