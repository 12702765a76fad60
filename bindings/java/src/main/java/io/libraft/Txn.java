// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * An atomic "if, then, else". Each list has at most {@code operationsMax} items, by default
 * 128.
 */
public final class Txn extends Options {
    /** Begins with the defaults. */
    public Txn() {}

    /**
     * The transaction succeeds if all of these hold.
     *
     * @param compares added to those of earlier calls
     * @return this
     */
    public Txn compares(Compare... compares) {
        add("compares", compares);
        return this;
    }

    /**
     * Executed in order if it succeeds. Later operations see the effects of earlier ones. No
     * key may be written twice.
     *
     * @param then added to those of earlier calls
     * @return this
     */
    public Txn then(Operation... then) {
        add("then", then);
        return this;
    }

    /**
     * Executed instead if it does not succeed.
     *
     * @param otherwise added to those of earlier calls
     * @return this
     */
    public Txn otherwise(Operation... otherwise) {
        add("otherwise", otherwise);
        return this;
    }

    /**
     * With a key, the transaction is applied at most once: a repetition returns the first
     * result.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public Txn idempotencyKey(String idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * With a key, the transaction is applied at most once: a repetition returns the first
     * result.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public Txn idempotencyKey(byte[] idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }
}
