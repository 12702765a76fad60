package io.libraft;

import java.util.List;

/**
 * The result of a {@link Txn}.
 *
 * @param succeeded whether all comparisons held
 * @param results one for each operation of the branch that was executed
 * @param revision the revision of the store after the transaction
 */
public record TxnResult(boolean succeeded, List<OperationResult> results, long revision) {

    /**
     * The result of a read.
     *
     * @param position that of the operation in its branch, from 0
     * @return the items
     * @throws UsageException if the executed branch has no read there
     */
    public Page page(int position) {
        return result(position, OperationResult.Get.class).page();
    }

    /**
     * The result of a deletion.
     *
     * @param position that of the operation in its branch, from 0
     * @return how many keys were deleted
     * @throws UsageException if the executed branch has no deletion there
     */
    public long deleted(int position) {
        return result(position, OperationResult.Delete.class).count();
    }

    /**
     * The result of an increment.
     *
     * @param position that of the operation in its branch, from 0
     * @return the new value
     * @throws UsageException if the executed branch has no increment there
     */
    public long incremented(int position) {
        return result(position, OperationResult.Increment.class).value();
    }

    private <R extends OperationResult> R result(int position, Class<R> kind) {
        if (position < 0 || position >= results.size() || !kind.isInstance(results.get(position))) {
            throw LibraftException.invalid(
                    "the branch `%s` was executed, and has no %s at position %d"
                            .formatted(
                                    succeeded ? "then" : "otherwise",
                                    kind.getSimpleName(),
                                    position));
        }
        return kind.cast(results.get(position));
    }

    static TxnResult read(FlatReader reader) {
        return new TxnResult(
                reader.readBoolean(), reader.readList(TxnResult::readResult), reader.readLong());
    }

    private static OperationResult readResult(FlatReader reader) {
        byte kind = reader.readByte();
        return switch (kind) {
            case Operation.GET -> new OperationResult.Get(Page.read(reader));
            case Operation.PUT -> new OperationResult.Put();
            case Operation.DELETE -> new OperationResult.Delete(reader.readLong());
            case Operation.INCREMENT -> new OperationResult.Increment(reader.readLong());
            default -> throw new AssertionError("there is no operation " + kind);
        };
    }
}
