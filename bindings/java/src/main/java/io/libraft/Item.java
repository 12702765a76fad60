// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * A key and its value, at some revision.
 *
 * @param key The key. Never empty.
 * @param value The value. Empty if only keys were asked for.
 * @param createRevision The revision that created the key. A key that is deleted and put
 *     again gets a new one.
 * @param modRevision The revision that last modified the key.
 * @param version How many times the key was put since it was created.
 * @param lease The lease whose end deletes the key; 0 if there is none.
 */
public record Item(
        byte[] key,
        byte[] value,
        long createRevision,
        long modRevision,
        long version,
        long lease) {
    static Item read(ValueReader in) {
        in.readRecord();
        return new Item(
                in.readBytes(),
                in.readBytes(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong());
    }

    /**
     * The key as text.
     *
     * @return decoded as UTF-8
     */
    public String keyText() {
        return new String(key, StandardCharsets.UTF_8);
    }

    /**
     * The value as text.
     *
     * @return decoded as UTF-8
     */
    public String valueText() {
        return new String(value, StandardCharsets.UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Item it && Arrays.deepEquals(fields(), it.fields());
    }

    @Override
    public int hashCode() {
        return Arrays.deepHashCode(fields());
    }

    @Override
    public String toString() {
        return Bytes.describe(this, fields());
    }

    private Object[] fields() {
        return new Object[] {key, value, createRevision, modRevision, version, lease};
    }
}
