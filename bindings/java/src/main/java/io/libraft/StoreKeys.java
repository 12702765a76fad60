package io.libraft;

import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;

/** The calls of a {@link Store} that read and write keys. Every write is a transaction. */
abstract class StoreKeys {
    private static final WriteOptions PLAIN = new WriteOptions();

    /** A decoded result is larger than its encoding, which must fit into one buffer. */
    static final long RESULT_BYTES_MAX =
            Math.min(Runtime.getRuntime().maxMemory() / 3, Integer.MAX_VALUE - (16 << 20));

    final StoreCalls calls;

    StoreKeys(StoreCalls calls) {
        this.calls = calls;
    }

    /**
     * Reads one key, linearizably.
     *
     * @param key the key
     * @return the item; empty if the key does not exist
     */
    public Pending<Optional<Item>> get(String key) {
        return read(() -> Bytes.of(key, "key"));
    }

    /**
     * Reads one key, linearizably.
     *
     * @param key the key
     * @return the item; empty if the key does not exist
     */
    public Pending<Optional<Item>> get(byte[] key) {
        return read(() -> LibraftException.required(key, "key"));
    }

    /**
     * Reads all keys of a range, linearizably.
     *
     * @param range the keys
     * @return the items, all of one revision
     */
    public Pending<Page> range(KeyRange range) {
        return range(range, new RangeOptions());
    }

    /**
     * Reads a range.
     *
     * @param range the keys
     * @param options the options
     * @return the items, all of one revision; fails with {@link ErrorCode#COMPACTED},
     *     {@link ErrorCode#FUTURE_REVISION}, or {@link ErrorCode#TOO_LARGE} if they would take more
     *     than a third of the heap
     */
    public Pending<Page> range(KeyRange range, RangeOptions options) {
        return calls.call(
                StoreCalls.Kind.RANGE,
                request -> RangeOptions.write(request, range, options).writeLong(RESULT_BYTES_MAX),
                Page::read);
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the revision of the change
     */
    public Pending<Long> put(String key, String value) {
        return put(key, value, PLAIN);
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the revision of the change
     */
    public Pending<Long> put(String key, byte[] value) {
        return put(key, value, PLAIN);
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the revision of the change
     */
    public Pending<Long> put(byte[] key, byte[] value) {
        return put(key, value, PLAIN);
    }

    /**
     * Creates or replaces a key.
     *
     * @param key the key
     * @param value the value
     * @param options the options
     * @return the revision of the change; fails with {@link ErrorCode#LEASE_LOST} if the lease has
     *     ended
     */
    public Pending<Long> put(String key, String value, WriteOptions options) {
        return putOne(options, lease -> Operation.put(key, value, lease));
    }

    /**
     * Creates or replaces a key.
     *
     * @param key the key
     * @param value the value
     * @param options the options
     * @return the revision of the change; fails with {@link ErrorCode#LEASE_LOST} if the lease has
     *     ended
     */
    public Pending<Long> put(String key, byte[] value, WriteOptions options) {
        return putOne(options, lease -> Operation.put(key, value, lease));
    }

    /**
     * Creates or replaces a key.
     *
     * @param key the key
     * @param value the value
     * @param options the options
     * @return the revision of the change; fails with {@link ErrorCode#LEASE_LOST} if the lease has
     *     ended
     */
    public Pending<Long> put(byte[] key, byte[] value, WriteOptions options) {
        return putOne(options, lease -> Operation.put(key, value, lease));
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @return whether it existed
     */
    public Pending<Boolean> delete(String key) {
        return delete(key, PLAIN);
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @return whether it existed
     */
    public Pending<Boolean> delete(byte[] key) {
        return delete(key, PLAIN);
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @param options the options
     * @return whether it existed
     */
    public Pending<Boolean> delete(String key, WriteOptions options) {
        return execute(options, () -> Operation.delete(key), done -> done.deleted(0) > 0);
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @param options the options
     * @return whether it existed
     */
    public Pending<Boolean> delete(byte[] key, WriteOptions options) {
        return execute(options, () -> Operation.delete(key), done -> done.deleted(0) > 0);
    }

    /**
     * Deletes a range.
     *
     * @param range the keys
     * @return how many keys it had
     */
    public Pending<Long> deleteRange(KeyRange range) {
        return deleteRange(range, PLAIN);
    }

    /**
     * Deletes a range.
     *
     * @param range the keys
     * @param options the options
     * @return how many keys it had
     */
    public Pending<Long> deleteRange(KeyRange range, WriteOptions options) {
        return execute(options, () -> Operation.deleteRange(range), done -> done.deleted(0));
    }

    /**
     * Puts a key if it has the expected value.
     *
     * @param key the key
     * @param expected the value that the key must have; null if it must not exist
     * @param value the value
     * @return whether the key was put
     */
    public Pending<Boolean> compareAndSet(String key, String expected, String value) {
        return compareAndSet(key, expected, value, PLAIN);
    }

    /**
     * Puts a key if it has the expected value.
     *
     * @param key the key
     * @param expected the value that the key must have; null if it must not exist
     * @param value the value
     * @return whether the key was put
     */
    public Pending<Boolean> compareAndSet(byte[] key, byte[] expected, byte[] value) {
        return compareAndSet(key, expected, value, PLAIN);
    }

    /**
     * Puts a key if it has the expected value.
     *
     * @param key the key
     * @param expected the value that the key must have; null if it must not exist
     * @param value the value
     * @param options the options
     * @return whether the key was put
     */
    public Pending<Boolean> compareAndSet(
            String key, String expected, String value, WriteOptions options) {
        Supplier<Compare> compare =
                () ->
                        expected == null
                                ? Compare.absent(key)
                                : Compare.value(key, Relation.EQUAL, expected);
        return putIf(options, compare, lease -> Operation.put(key, value, lease));
    }

    /**
     * Puts a key if it has the expected value.
     *
     * @param key the key
     * @param expected the value that the key must have; null if it must not exist
     * @param value the value
     * @param options the options
     * @return whether the key was put
     */
    public Pending<Boolean> compareAndSet(
            byte[] key, byte[] expected, byte[] value, WriteOptions options) {
        Supplier<Compare> compare =
                () ->
                        expected == null
                                ? Compare.absent(key)
                                : Compare.value(key, Relation.EQUAL, expected);
        return putIf(options, compare, lease -> Operation.put(key, value, lease));
    }

    /**
     * Adds 1 to a counter.
     *
     * @param key the key
     * @return the new value
     */
    public Pending<Long> increment(String key) {
        return increment(key, 1);
    }

    /**
     * Adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
     * counts as 0. The key keeps its lease.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @return the new value; fails if the key has another kind of value, or on overflow
     */
    public Pending<Long> increment(String key, long amount) {
        return increment(key, amount, PLAIN);
    }

    /**
     * Adds to a counter.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @return the new value
     */
    public Pending<Long> increment(byte[] key, long amount) {
        return increment(key, amount, PLAIN);
    }

    /**
     * Adds to a counter.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @param options the options
     * @return the new value
     */
    public Pending<Long> increment(String key, long amount, WriteOptions options) {
        return execute(
                options, () -> Operation.increment(key, amount), done -> done.incremented(0));
    }

    /**
     * Adds to a counter.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @param options the options
     * @return the new value
     */
    public Pending<Long> increment(byte[] key, long amount, WriteOptions options) {
        return execute(
                options, () -> Operation.increment(key, amount), done -> done.incremented(0));
    }

    /**
     * Executes a transaction.
     *
     * @param txn the transaction
     * @return its result. If it fails with {@link ErrorCode#QUOTA_EXCEEDED},
     *     {@link ErrorCode#LEASE_LOST} or {@link ErrorCode#IDEMPOTENCY_CONFLICT}, or a read of it
     *     with {@link ErrorCode#COMPACTED} or {@link ErrorCode#FUTURE_REVISION}, nothing changes.
     */
    public Pending<TxnResult> txn(Txn txn) {
        return calls.call(
                StoreCalls.Kind.TXN,
                request -> LibraftException.required(txn, "txn").write(request),
                TxnResult::read);
    }

    private Pending<Optional<Item>> read(Supplier<byte[]> key) {
        return calls.call(
                StoreCalls.Kind.GET, request -> request.writeBytes(key.get()), Item::readOptional);
    }

    private Pending<Long> putOne(WriteOptions options, LongFunction<Operation> put) {
        return write(options, lease -> new Txn().then(put.apply(lease)), TxnResult::revision);
    }

    private Pending<Boolean> putIf(
            WriteOptions options, Supplier<Compare> compare, LongFunction<Operation> put) {
        LongFunction<Txn> txn = lease -> new Txn().when(compare.get()).then(put.apply(lease));
        return write(options, txn, TxnResult::succeeded);
    }

    /** For an operation that takes no lease. */
    private <T> Pending<T> execute(
            WriteOptions options, Supplier<Operation> operation, Function<TxnResult, T> result) {
        LongFunction<Txn> txn =
                lease -> {
                    if (lease != 0) {
                        throw LibraftException.invalid(
                                "`options` has a lease: only `put` and `compareAndSet` take one");
                    }
                    return new Txn().then(operation.get());
                };
        return write(options, txn, result);
    }

    /** Builds the transaction inside the call, so that an invalid argument fails the future. */
    private <T> Pending<T> write(
            WriteOptions options, LongFunction<Txn> withLease, Function<TxnResult, T> result) {
        return calls.call(
                StoreCalls.Kind.TXN,
                request -> {
                    Txn txn = withLease.apply(LibraftException.required(options, "options").lease);
                    if (options.idempotencyKey != null) {
                        txn.idempotencyKey(options.idempotencyKey);
                    }
                    txn.write(request);
                },
                reader -> result.apply(TxnResult.read(reader)));
    }
}
