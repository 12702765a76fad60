// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/** The options of a put. */
public final class PutOptions extends Options {
    /** Begins with the defaults. */
    public PutOptions() {}

    /**
     * The key is deleted when this lease ends. Without it, the key loses any lease that it had.
     *
     * @param lease the id of a lease
     * @return this
     */
    public PutOptions lease(long lease) {
        set("lease", lease);
        return this;
    }

    /**
     * With a key, the put is applied at most once: a repetition returns the first result.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public PutOptions idempotencyKey(String idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * With a key, the put is applied at most once: a repetition returns the first result.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public PutOptions idempotencyKey(byte[] idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * The key is deleted after this long, from 0.1 seconds to a year, unless it is put again.
     * It gets a lease of its own, so this excludes {@code lease}.
     *
     * @param ttl the value
     * @return this
     */
    public PutOptions ttl(Duration ttl) {
        set("ttl", ttl);
        return this;
    }
}
