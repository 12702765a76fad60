// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** Which backup to find. */
public final class FindOptions extends Options {
    /** Begins with the defaults. */
    public FindOptions() {}

    /**
     * Considers only backups that were made no later than this, in seconds since the Unix
     * epoch. 0 means no limit.
     *
     * @param beforeSeconds the value
     * @return this
     */
    public FindOptions beforeSeconds(long beforeSeconds) {
        set("beforeSeconds", beforeSeconds);
        return this;
    }

    /**
     * Also reads the whole backup, and verifies the hash of each block.
     *
     * @param verify the value
     * @return this
     */
    public FindOptions verify(boolean verify) {
        set("verify", verify);
        return this;
    }

    /**
     * Finds the state after this entry instead, in the newest formation, even of a deleted
     * group. Fails with {@link ErrorCode#NOT_FOUND} if that lacks it. 0 means no such entry.
     *
     * @param index the value
     * @return this
     */
    public FindOptions index(long index) {
        set("index", index);
        return this;
    }

    /**
     * The group's option of this name.
     *
     * @param backupKey the value
     * @return this
     */
    public FindOptions backupKey(String backupKey) {
        set("backupKey", backupKey);
        return this;
    }
}
