package io.libraft;

/**
 * A condition of a {@link Txn} on one key. The numbers of a key that does not exist are 0, and
 * every comparison of its value is false. Text is encoded as UTF-8. A comparison is immutable.
 */
public final class Compare {
    // The fields, as in `store/values.rs`.
    private static final int VALUE = 0;
    private static final int VERSION = 1;
    private static final int CREATE_REVISION = 2;
    private static final int MOD_REVISION = 3;
    private static final int LEASE = 4;

    final byte[] encoded;

    private Compare(FlatWriter writer) {
        encoded = writer.finish();
    }

    /**
     * Holds if the key exists.
     *
     * @param key the key
     * @return the comparison
     */
    public static Compare exists(String key) {
        return version(key, Relation.GREATER, 0);
    }

    /**
     * Holds if the key exists.
     *
     * @param key the key
     * @return the comparison
     */
    public static Compare exists(byte[] key) {
        return version(key, Relation.GREATER, 0);
    }

    /**
     * Holds if the key does not exist.
     *
     * @param key the key
     * @return the comparison
     */
    public static Compare absent(String key) {
        return version(key, Relation.EQUAL, 0);
    }

    /**
     * Holds if the key does not exist.
     *
     * @param key the key
     * @return the comparison
     */
    public static Compare absent(byte[] key) {
        return version(key, Relation.EQUAL, 0);
    }

    /**
     * Compares the key's value, as bytes and not as a number: "9" is greater than "10".
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param value the operand
     * @return the comparison
     */
    public static Compare value(String key, Relation relation, String value) {
        return value(Bytes.of(key, "key"), relation, Bytes.of(value, "value"));
    }

    /**
     * Compares the key's value, as bytes and not as a number: "9" is greater than "10".
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param value the operand
     * @return the comparison
     */
    public static Compare value(String key, Relation relation, byte[] value) {
        return value(Bytes.of(key, "key"), relation, value);
    }

    /**
     * Compares the key's value, as bytes and not as a number: "9" is greater than "10".
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param value the operand
     * @return the comparison
     */
    public static Compare value(byte[] key, Relation relation, byte[] value) {
        LibraftException.required(value, "value");
        return new Compare(begin(key, relation, VALUE).writeBytes(value));
    }

    /**
     * Compares the key's {@link Item#version}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param version the operand
     * @return the comparison
     */
    public static Compare version(String key, Relation relation, long version) {
        return version(Bytes.of(key, "key"), relation, version);
    }

    /**
     * Compares the key's {@link Item#version}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param version the operand
     * @return the comparison
     */
    public static Compare version(byte[] key, Relation relation, long version) {
        return number(begin(key, relation, VERSION), version, "version");
    }

    /**
     * Compares the key's {@link Item#createRevision}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param revision the operand
     * @return the comparison
     */
    public static Compare createRevision(String key, Relation relation, long revision) {
        return createRevision(Bytes.of(key, "key"), relation, revision);
    }

    /**
     * Compares the key's {@link Item#createRevision}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param revision the operand
     * @return the comparison
     */
    public static Compare createRevision(byte[] key, Relation relation, long revision) {
        return number(begin(key, relation, CREATE_REVISION), revision, "revision");
    }

    /**
     * Compares the key's {@link Item#modRevision}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param revision the operand
     * @return the comparison
     */
    public static Compare modRevision(String key, Relation relation, long revision) {
        return modRevision(Bytes.of(key, "key"), relation, revision);
    }

    /**
     * Compares the key's {@link Item#modRevision}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param revision the operand
     * @return the comparison
     */
    public static Compare modRevision(byte[] key, Relation relation, long revision) {
        return number(begin(key, relation, MOD_REVISION), revision, "revision");
    }

    /**
     * Compares the key's {@link Item#lease}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param id the operand
     * @return the comparison
     */
    public static Compare lease(String key, Relation relation, long id) {
        return lease(Bytes.of(key, "key"), relation, id);
    }

    /**
     * Compares the key's {@link Item#lease}.
     *
     * @param key the key
     * @param relation how the key's field must relate to the operand
     * @param id the operand
     * @return the comparison
     */
    public static Compare lease(byte[] key, Relation relation, long id) {
        return number(begin(key, relation, LEASE), id, "id");
    }

    private static FlatWriter begin(byte[] key, Relation relation, int field) {
        return new FlatWriter(64)
                .writeBytes(LibraftException.required(key, "key"))
                .writeInt(LibraftException.required(relation, "relation").ordinal())
                .writeByte(field);
    }

    private static Compare number(FlatWriter writer, long operand, String name) {
        return new Compare(writer.writeUnsigned(operand, name));
    }
}
