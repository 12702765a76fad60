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
}
