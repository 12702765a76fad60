package io.libraft;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * An atomic "if, then, else" for {@link Store#txn}. All of its changes get the same revision. If
 * one operation fails, the transaction changes nothing.
 *
 * <pre>{@code
 * Txn charge = new Txn()
 *         .when(Compare.absent("orders/17"))
 *         .then(Operation.put("orders/17", "paid"), Operation.increment("balances/ada", -30))
 *         .idempotencyKey("request-8c1f");
 * }</pre>
 *
 * <p>It may have 128 comparisons, 128 operations in each branch, and 4 MiB in all. It is a builder
 * for one thread, and may be executed repeatedly.
 */
public final class Txn {
    private final List<Compare> compares = new ArrayList<>();
    private final List<Operation> then = new ArrayList<>();
    private final List<Operation> otherwise = new ArrayList<>();
    private byte[] idempotencyKey;

    /** A transaction that succeeds and does nothing. */
    public Txn() {}

    /**
     * Adds comparisons. The transaction succeeds if all of them hold.
     *
     * @param compares the comparisons
     * @return this
     */
    public Txn when(Compare... compares) {
        this.compares.addAll(checked(compares, "compares"));
        return this;
    }

    /**
     * Adds operations for the case that the transaction succeeds. Later operations see the effects
     * of earlier ones. No key may be written twice.
     *
     * @param operations executed in order
     * @return this
     */
    public Txn then(Operation... operations) {
        then.addAll(checked(operations, "operations"));
        return this;
    }

    /**
     * Adds operations for the case that a comparison does not hold.
     *
     * @param operations executed in order
     * @return this
     */
    public Txn otherwise(Operation... operations) {
        otherwise.addAll(checked(operations, "operations"));
        return this;
    }

    /**
     * Applies the transaction at most once. Within {@link Limits#idempotencyWindow}, a repetition
     * through any member returns the first result, and another transaction with the same key fails
     * with {@link ErrorCode#IDEMPOTENCY_CONFLICT}. The store then retries by itself when the
     * outcome is unknown. A transaction that is rejected does not use up its key.
     *
     * @param key identifies the request
     * @return this
     */
    public Txn idempotencyKey(String key) {
        return idempotencyKey(Bytes.of(key, "idempotencyKey"));
    }

    /**
     * Like {@link #idempotencyKey(String)}, for bytes.
     *
     * @param key identifies the request
     * @return this
     */
    public Txn idempotencyKey(byte[] key) {
        idempotencyKey = Bytes.copy(key, "idempotencyKey");
        return this;
    }

    void write(FlatWriter writer) {
        writer.writeInt(compares.size());
        compares.forEach(compare -> writer.writeRaw(compare.encoded));
        for (List<Operation> branch : List.of(then, otherwise)) {
            writer.writeInt(branch.size());
            branch.forEach(operation -> writer.writeRaw(operation.encoded));
        }
        writer.writeBoolean(idempotencyKey != null);
        if (idempotencyKey != null) {
            writer.writeBytes(idempotencyKey);
        }
    }

    private static <T> List<T> checked(T[] values, String name) {
        List<T> list = Arrays.asList(LibraftException.required(values, name));
        if (list.contains(null)) {
            throw LibraftException.invalid("one of `" + name + "` is null");
        }
        return list;
    }
}
