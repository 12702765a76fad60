package io.libraft;

import java.util.Arrays;
import java.util.Optional;

/**
 * A key and its value, at some revision. The receiver owns the arrays. Items are equal if their
 * contents are.
 *
 * @param key the key; never empty
 * @param value the value; empty if only keys were asked for
 * @param createRevision the revision that created the key. A key that is deleted and put again gets
 *     a new one.
 * @param modRevision the revision that last modified the key
 * @param version how many times the key was put since it was created
 * @param lease the id of the lease whose end deletes the key; 0 if there is none
 */
public record Item(
        byte[] key, byte[] value, long createRevision, long modRevision, long version, long lease) {

    /**
     * The key as text.
     *
     * @return the key, decoded as UTF-8; malformed bytes become U+FFFD
     */
    public String keyText() {
        return Bytes.text(key);
    }

    /**
     * The value as text.
     *
     * @return the value, decoded as UTF-8; malformed bytes become U+FFFD
     */
    public String valueText() {
        return Bytes.text(value);
    }

    static Item read(FlatReader reader) {
        return new Item(
                reader.readBytes(),
                reader.readBytes(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong());
    }

    static Optional<Item> readOptional(FlatReader reader) {
        return reader.readOptional(Item::read);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Item that
                && Arrays.equals(key, that.key)
                && Arrays.equals(value, that.value)
                && createRevision == that.createRevision
                && modRevision == that.modRevision
                && version == that.version
                && lease == that.lease;
    }

    @Override
    public int hashCode() {
        return 31 * Arrays.hashCode(key) + Long.hashCode(modRevision);
    }

    @Override
    public String toString() {
        return "Item[key=%s, value=%s, createRevision=%d, modRevision=%d, version=%d, lease=%d]"
                .formatted(
                        Bytes.shown(key),
                        Bytes.shown(value),
                        createRevision,
                        modRevision,
                        version,
                        lease);
    }
}
