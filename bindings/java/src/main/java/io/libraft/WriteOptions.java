// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The options of a write. */
public final class WriteOptions extends Options {
    /** Begins with the defaults. */
    public WriteOptions() {}

    /**
     * With a key, the write is applied at most once: a repetition through any member returns
     * the first result, for ten minutes by default. The same key with another request is an
     * error.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public WriteOptions idempotencyKey(String idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * With a key, the write is applied at most once: a repetition through any member returns
     * the first result, for ten minutes by default. The same key with another request is an
     * error.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public WriteOptions idempotencyKey(byte[] idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }
}
