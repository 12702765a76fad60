package io.libraft;

/**
 * How to read a range. By default the read is linearizable, and returns every item with its value.
 */
public final class RangeOptions {
    private long revision;
    private long limit;
    private boolean keysOnly;
    private boolean local;

    /** Takes the defaults. */
    public RangeOptions() {}

    /**
     * Reads the keys as they were at a revision.
     *
     * @param revision By default 0, which means the current one.
     * @return this
     */
    public RangeOptions revision(long revision) {
        this.revision = LibraftException.notNegative(revision, "revision");
        return this;
    }

    /**
     * Returns at most this many items.
     *
     * @param limit By default 0, which means no limit.
     * @return this
     */
    public RangeOptions limit(long limit) {
        this.limit = LibraftException.notNegative(limit, "limit");
        return this;
    }

    /**
     * Omits the values.
     *
     * @param keysOnly By default false.
     * @return this
     */
    public RangeOptions keysOnly(boolean keysOnly) {
        this.keysOnly = keysOnly;
        return this;
    }

    /**
     * Reads what this member has applied, without asking the leader. The result may be stale, and
     * after a restart older than an earlier one. A transaction ignores it.
     *
     * @param local By default false.
     * @return this
     */
    public RangeOptions local(boolean local) {
        this.local = local;
        return this;
    }

    static FlatWriter write(FlatWriter writer, KeyRange range, RangeOptions options) {
        LibraftException.required(options, "options");
        return KeyRange.write(writer, range)
                .writeLong(options.revision)
                .writeLong(options.limit)
                .writeBoolean(options.keysOnly)
                .writeBoolean(options.local);
    }
}
