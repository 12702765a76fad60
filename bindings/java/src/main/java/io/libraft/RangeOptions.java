// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The options of a read. */
public final class RangeOptions extends Options {
    /** Begins with the defaults. */
    public RangeOptions() {}

    /**
     * Reads the keys as they were at this revision. 0 means the current one.
     *
     * @param revision the value
     * @return this
     */
    public RangeOptions revision(long revision) {
        set("revision", revision);
        return this;
    }

    /**
     * Returns at most this many items. 0 means no limit.
     *
     * @param limit the value
     * @return this
     */
    public RangeOptions limit(long limit) {
        set("limit", limit);
        return this;
    }

    /**
     * Omits the values.
     *
     * @param keysOnly the value
     * @return this
     */
    public RangeOptions keysOnly(boolean keysOnly) {
        set("keysOnly", keysOnly);
        return this;
    }

    /**
     * Also counts the keys beyond the limit, which takes time in proportion to their number.
     *
     * @param count the value
     * @return this
     */
    public RangeOptions count(boolean count) {
        set("count", count);
        return this;
    }

    /**
     * Reads what this member has applied, without asking the leader. The result may be stale,
     * and after a restart older than an earlier one. Ignored within a transaction.
     *
     * @param local the value
     * @return this
     */
    public RangeOptions local(boolean local) {
        set("local", local);
        return this;
    }

    /**
     * Returns the items in descending order, so that a limit keeps the last keys of the range.
     *
     * @param reverse the value
     * @return this
     */
    public RangeOptions reverse(boolean reverse) {
        set("reverse", reverse);
        return this;
    }
}
