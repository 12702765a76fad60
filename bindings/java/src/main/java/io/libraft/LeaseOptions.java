// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The options of a lease. */
public final class LeaseOptions extends Options {
    /** Begins with the defaults. */
    public LeaseOptions() {}

    /**
     * Whether the library renews the lease, on its own thread. If not, the program calls {@code
     * renew}, and so loses the lease if it hangs.
     *
     * @param autoRenew By default true.
     * @return this
     */
    public LeaseOptions autoRenew(boolean autoRenew) {
        set("autoRenew", autoRenew);
        return this;
    }
}
