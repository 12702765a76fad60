// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;

/** How to take a lock. */
public final class LockOptions extends Options {
    /** Begins with the defaults. */
    public LockOptions() {}

    /**
     * How long the lock outlives a holder that has crashed or is cut off. 10 seconds by
     * default; at most {@code lockTtlMax}.
     *
     * @param ttl the value
     * @return this
     */
    public LockOptions ttl(Duration ttl) {
        set("ttl", ttl);
        return this;
    }

    /**
     * What {@code holder} shows to others, such as the address of an elected leader.
     *
     * @param value the value
     * @return this
     */
    public LockOptions value(String value) {
        set("value", value);
        return this;
    }

    /**
     * What {@code holder} shows to others, such as the address of an elected leader.
     *
     * @param value the value
     * @return this
     */
    public LockOptions value(byte[] value) {
        set("value", value);
        return this;
    }
}
