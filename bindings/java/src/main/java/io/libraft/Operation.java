// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/** One step of a transaction. */
public final class Operation extends Encoded {
    Operation(byte[] bytes) {
        super(bytes);
    }

    static Operation read(ValueReader in) {
        return new Operation(in.readBytes());
    }

    /**
     * Reads a key or a range.
     *
     * @param range the range
     * @return the result
     */
    public static Operation get(KeyRange range) {
        return Handle.NONE.call("Operation.get", Operation::read, range);
    }

    /**
     * Reads a key or a range.
     *
     * @param range the range
     * @param options the options
     * @return the result
     */
    public static Operation get(KeyRange range, RangeOptions options) {
        return Handle.NONE.call("Operation.get", Operation::read, range, options);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @return the result
     */
    public static Operation put(String key, String value) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key text, stored as UTF-8
     * @param value bytes, which are copied
     * @return the result
     */
    public static Operation put(String key, byte[] value) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key bytes, which are copied
     * @param value bytes, which are copied
     * @return the result
     */
    public static Operation put(byte[] key, byte[] value) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @param lease the id of a lease
     * @return the result
     */
    public static Operation put(String key, String value, long lease) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value, lease);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key text, stored as UTF-8
     * @param value bytes, which are copied
     * @param lease the id of a lease
     * @return the result
     */
    public static Operation put(String key, byte[] value, long lease) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value, lease);
    }

    /**
     * Creates or replaces a key. With {@code lease}, the key is deleted when that ends.
     *
     * @param key bytes, which are copied
     * @param value bytes, which are copied
     * @param lease the id of a lease
     * @return the result
     */
    public static Operation put(byte[] key, byte[] value, long lease) {
        return Handle.NONE.call("Operation.put", Operation::read, key, value, lease);
    }

    /**
     * Creates or replaces a key that is deleted after {@code ttl}, unless it is put again.
     *
     * @param key text, stored as UTF-8
     * @param value text, stored as UTF-8
     * @param ttl the ttl
     * @return the result
     */
    public static Operation putWithTtl(String key, String value, Duration ttl) {
        return Handle.NONE.call("Operation.put_with_ttl", Operation::read, key, value, ttl);
    }

    /**
     * Creates or replaces a key that is deleted after {@code ttl}, unless it is put again.
     *
     * @param key text, stored as UTF-8
     * @param value bytes, which are copied
     * @param ttl the ttl
     * @return the result
     */
    public static Operation putWithTtl(String key, byte[] value, Duration ttl) {
        return Handle.NONE.call("Operation.put_with_ttl", Operation::read, key, value, ttl);
    }

    /**
     * Creates or replaces a key that is deleted after {@code ttl}, unless it is put again.
     *
     * @param key bytes, which are copied
     * @param value bytes, which are copied
     * @param ttl the ttl
     * @return the result
     */
    public static Operation putWithTtl(byte[] key, byte[] value, Duration ttl) {
        return Handle.NONE.call("Operation.put_with_ttl", Operation::read, key, value, ttl);
    }

    /**
     * Deletes a key or a range.
     *
     * @param range the range
     * @return the result
     */
    public static Operation delete(KeyRange range) {
        return Handle.NONE.call("Operation.delete", Operation::read, range);
    }

    /**
     * Adds {@code amount}, by default 1, to the integer in a key.
     *
     * @param key text, stored as UTF-8
     * @return the result
     */
    public static Operation increment(String key) {
        return Handle.NONE.call("Operation.increment", Operation::read, key);
    }

    /**
     * Adds {@code amount}, by default 1, to the integer in a key.
     *
     * @param key bytes, which are copied
     * @return the result
     */
    public static Operation increment(byte[] key) {
        return Handle.NONE.call("Operation.increment", Operation::read, key);
    }

    /**
     * Adds {@code amount}, by default 1, to the integer in a key.
     *
     * @param key text, stored as UTF-8
     * @param amount the amount
     * @return the result
     */
    public static Operation increment(String key, long amount) {
        return Handle.NONE.call("Operation.increment", Operation::read, key, amount);
    }

    /**
     * Adds {@code amount}, by default 1, to the integer in a key.
     *
     * @param key bytes, which are copied
     * @param amount the amount
     * @return the result
     */
    public static Operation increment(byte[] key, long amount) {
        return Handle.NONE.call("Operation.increment", Operation::read, key, amount);
    }
}
