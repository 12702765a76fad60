// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The options of a watch. */
public final class WatchOptions extends Options {
    /** Begins with the defaults. */
    public WatchOptions() {}

    /**
     * Watches the changes after this revision, such as that of a page. Without it, the watch
     * sees every change that begins after the call has completed.
     *
     * @param after the value
     * @return this
     */
    public WatchOptions after(long after) {
        set("after", after);
        return this;
    }
}
