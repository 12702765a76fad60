// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * A condition on one key, for a transaction. The numbers of a key that does not exist are
 * 0, and every comparison of its value is false.
 */
public final class Compare extends Encoded {
    Compare(byte[] bytes) {
        super(bytes);
    }

    static Compare read(ValueReader in) {
        return new Compare(in.readBytes());
    }

    /**
     * Holds if the key exists.
     *
     * @param key text, stored as UTF-8
     * @return the result
     */
    public static Compare exists(String key) {
        return Handle.NONE.call("Compare.exists", Compare::read, key);
    }

    /**
     * Holds if the key exists.
     *
     * @param key bytes, which are copied
     * @return the result
     */
    public static Compare exists(byte[] key) {
        return Handle.NONE.call("Compare.exists", Compare::read, key);
    }

    /**
     * Holds if the key does not exist.
     *
     * @param key text, stored as UTF-8
     * @return the result
     */
    public static Compare absent(String key) {
        return Handle.NONE.call("Compare.absent", Compare::read, key);
    }

    /**
     * Holds if the key does not exist.
     *
     * @param key bytes, which are copied
     * @return the result
     */
    public static Compare absent(byte[] key) {
        return Handle.NONE.call("Compare.absent", Compare::read, key);
    }

    /**
     * Compares the key's value, as bytes.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param value text, stored as UTF-8
     * @return the result
     */
    public static Compare value(String key, Relation relation, String value) {
        return Handle.NONE.call("Compare.value", Compare::read, key, relation, value);
    }

    /**
     * Compares the key's value, as bytes.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param value bytes, which are copied
     * @return the result
     */
    public static Compare value(String key, Relation relation, byte[] value) {
        return Handle.NONE.call("Compare.value", Compare::read, key, relation, value);
    }

    /**
     * Compares the key's value, as bytes.
     *
     * @param key bytes, which are copied
     * @param relation the relation
     * @param value bytes, which are copied
     * @return the result
     */
    public static Compare value(byte[] key, Relation relation, byte[] value) {
        return Handle.NONE.call("Compare.value", Compare::read, key, relation, value);
    }

    /**
     * Compares how many times the key was put since it was created.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param version the version
     * @return the result
     */
    public static Compare version(String key, Relation relation, long version) {
        return Handle.NONE.call("Compare.version", Compare::read, key, relation, version);
    }

    /**
     * Compares how many times the key was put since it was created.
     *
     * @param key bytes, which are copied
     * @param relation the relation
     * @param version the version
     * @return the result
     */
    public static Compare version(byte[] key, Relation relation, long version) {
        return Handle.NONE.call("Compare.version", Compare::read, key, relation, version);
    }

    /**
     * Compares the revision that created the key.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param revision the revision
     * @return the result
     */
    public static Compare createRevision(String key, Relation relation, long revision) {
        return Handle.NONE.call("Compare.create_revision", Compare::read, key, relation, revision);
    }

    /**
     * Compares the revision that created the key.
     *
     * @param key bytes, which are copied
     * @param relation the relation
     * @param revision the revision
     * @return the result
     */
    public static Compare createRevision(byte[] key, Relation relation, long revision) {
        return Handle.NONE.call("Compare.create_revision", Compare::read, key, relation, revision);
    }

    /**
     * Compares the revision that last modified the key.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param revision the revision
     * @return the result
     */
    public static Compare modRevision(String key, Relation relation, long revision) {
        return Handle.NONE.call("Compare.mod_revision", Compare::read, key, relation, revision);
    }

    /**
     * Compares the revision that last modified the key.
     *
     * @param key bytes, which are copied
     * @param relation the relation
     * @param revision the revision
     * @return the result
     */
    public static Compare modRevision(byte[] key, Relation relation, long revision) {
        return Handle.NONE.call("Compare.mod_revision", Compare::read, key, relation, revision);
    }

    /**
     * Compares the id of the key's lease, which is 0 if it has none.
     *
     * @param key text, stored as UTF-8
     * @param relation the relation
     * @param lease the id of a lease
     * @return the result
     */
    public static Compare lease(String key, Relation relation, long lease) {
        return Handle.NONE.call("Compare.lease", Compare::read, key, relation, lease);
    }

    /**
     * Compares the id of the key's lease, which is 0 if it has none.
     *
     * @param key bytes, which are copied
     * @param relation the relation
     * @param lease the id of a lease
     * @return the result
     */
    public static Compare lease(byte[] key, Relation relation, long lease) {
        return Handle.NONE.call("Compare.lease", Compare::read, key, relation, lease);
    }
}
