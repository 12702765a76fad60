package io.libraft;

/** One step of a {@link Txn}. Text is encoded as UTF-8. An operation is immutable. */
public final class Operation {
    // The kinds of operations and of their results, as in `store/values.rs`.
    static final byte GET = 0;
    static final byte PUT = 1;
    static final byte DELETE = 2;
    static final byte INCREMENT = 3;

    final byte[] encoded;

    private Operation(FlatWriter writer) {
        encoded = writer.finish();
    }

    /**
     * Reads one key.
     *
     * @param key the key
     * @return the operation
     */
    public static Operation get(String key) {
        return range(KeyRange.key(key));
    }

    /**
     * Reads one key.
     *
     * @param key the key
     * @return the operation
     */
    public static Operation get(byte[] key) {
        return range(KeyRange.key(key));
    }

    /**
     * Reads a range.
     *
     * @param range the keys
     * @return the operation
     */
    public static Operation range(KeyRange range) {
        return range(range, new RangeOptions());
    }

    /**
     * Reads a range. The reads of one transaction may return 16 MiB.
     *
     * @param range the keys
     * @param options the options
     * @return the operation
     */
    public static Operation range(KeyRange range, RangeOptions options) {
        return new Operation(RangeOptions.write(begin(GET), range, options));
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the operation
     */
    public static Operation put(String key, String value) {
        return put(key, value, 0);
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the operation
     */
    public static Operation put(String key, byte[] value) {
        return put(key, value, 0);
    }

    /**
     * Creates or replaces a key, without a lease.
     *
     * @param key the key
     * @param value the value
     * @return the operation
     */
    public static Operation put(byte[] key, byte[] value) {
        return put(key, value, 0);
    }

    /**
     * Creates or replaces a key that is deleted when a lease ends.
     *
     * @param key the key
     * @param value the value
     * @param leaseId {@link Lease#id} or {@link Lock#leaseId}; 0 for none
     * @return the operation
     */
    public static Operation put(String key, String value, long leaseId) {
        return put(Bytes.of(key, "key"), Bytes.of(value, "value"), leaseId);
    }

    /**
     * Creates or replaces a key that is deleted when a lease ends.
     *
     * @param key the key
     * @param value the value
     * @param leaseId {@link Lease#id} or {@link Lock#leaseId}; 0 for none
     * @return the operation
     */
    public static Operation put(String key, byte[] value, long leaseId) {
        return put(Bytes.of(key, "key"), value, leaseId);
    }

    /**
     * Creates or replaces a key that is deleted when a lease ends.
     *
     * @param key the key
     * @param value the value
     * @param leaseId {@link Lease#id} or {@link Lock#leaseId}; 0 for none
     * @return the operation
     */
    public static Operation put(byte[] key, byte[] value, long leaseId) {
        return new Operation(
                begin(PUT)
                        .writeBytes(LibraftException.required(key, "key"))
                        .writeBytes(LibraftException.required(value, "value"))
                        .writeUnsigned(leaseId, "leaseId"));
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @return the operation
     */
    public static Operation delete(String key) {
        return deleteRange(KeyRange.key(key));
    }

    /**
     * Deletes one key.
     *
     * @param key the key
     * @return the operation
     */
    public static Operation delete(byte[] key) {
        return deleteRange(KeyRange.key(key));
    }

    /**
     * Deletes a range.
     *
     * @param range the keys
     * @return the operation
     */
    public static Operation deleteRange(KeyRange range) {
        return new Operation(KeyRange.write(begin(DELETE), range));
    }

    /**
     * Adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
     * counts as 0. The key keeps its lease.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @return the operation
     */
    public static Operation increment(String key, long amount) {
        return increment(Bytes.of(key, "key"), amount);
    }

    /**
     * Like {@link #increment(String, long)}, for bytes.
     *
     * @param key the key
     * @param amount what to add; may be negative
     * @return the operation
     */
    public static Operation increment(byte[] key, long amount) {
        LibraftException.required(key, "key");
        return new Operation(begin(INCREMENT).writeBytes(key).writeLong(amount));
    }

    private static FlatWriter begin(byte kind) {
        return new FlatWriter(64).writeByte(kind);
    }
}
