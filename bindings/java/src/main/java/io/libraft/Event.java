package io.libraft;

import java.util.Optional;

/**
 * One change of one key of a store.
 *
 * @param kind what happened to the key
 * @param item the key after the change. After a deletion, its value is empty, and all its numbers
 *     but {@code modRevision} are 0.
 * @param previous the key before the change; empty if it did not exist
 */
public record Event(EventKind kind, Item item, Optional<Item> previous) {

    /**
     * The key that changed.
     *
     * @return the key of {@link #item}
     */
    public byte[] key() {
        return item.key();
    }

    /**
     * The new value.
     *
     * @return the value of {@link #item}; empty after a deletion
     */
    public byte[] value() {
        return item.value();
    }

    /**
     * The key as text.
     *
     * @return the key, decoded as UTF-8
     */
    public String keyText() {
        return item.keyText();
    }

    /**
     * The new value as text.
     *
     * @return the value, decoded as UTF-8
     */
    public String valueText() {
        return item.valueText();
    }

    /**
     * The revision of the change. All changes of a transaction have the same one.
     *
     * @return the revision
     */
    public long revision() {
        return item.modRevision();
    }

    static Event read(FlatReader reader) {
        EventKind kind = reader.readBoolean() ? EventKind.DELETE : EventKind.PUT;
        return new Event(kind, Item.read(reader), Item.readOptional(reader));
    }
}
