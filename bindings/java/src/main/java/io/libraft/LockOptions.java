package io.libraft;

import java.time.Duration;

/** How to take a {@link Lock}. All options have defaults. */
public final class LockOptions {
    private byte[] value = {};
    private Long ttlMs;
    private Long timeoutMs;

    /** Takes the defaults. */
    public LockOptions() {}

    /**
     * How long the lock outlives a holder that has crashed or is cut off.
     *
     * @param ttl By default 10 s; from 100 ms to {@link Limits#lockTtlMax}.
     * @return this
     */
    public LockOptions ttl(Duration ttl) {
        ttlMs = LibraftException.millis(ttl, "ttl");
        return this;
    }

    /**
     * What {@link Store#holder(String)} shows to others, such as the address of an elected leader.
     *
     * @param value By default empty.
     * @return this
     */
    public LockOptions value(String value) {
        return value(Bytes.of(value, "value"));
    }

    /**
     * Like {@link #value(String)}, for bytes.
     *
     * @param value By default empty.
     * @return this
     */
    public LockOptions value(byte[] value) {
        this.value = Bytes.copy(value, "value");
        return this;
    }

    /**
     * How long {@code lock} waits before it fails with {@link ErrorCode#TIMEOUT}. {@code tryLock}
     * ignores it.
     *
     * @param timeout By default there is no limit. Zero takes a free lock, however long that needs,
     *     and does not wait for another holder.
     * @return this
     */
    public LockOptions timeout(Duration timeout) {
        timeoutMs = LibraftException.timeoutMillis(timeout);
        return this;
    }

    void write(FlatWriter writer) {
        writer.writeBytes(value);
        for (Long ms : new Long[] {ttlMs, timeoutMs}) {
            writer.writeBoolean(ms != null);
            if (ms != null) {
                writer.writeLong(ms);
            }
        }
    }
}
