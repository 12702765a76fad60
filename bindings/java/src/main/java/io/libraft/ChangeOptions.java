// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.UUID;

/** The options of a step of a membership change. */
public final class ChangeOptions extends Options {
    /** Begins with the defaults. */
    public ChangeOptions() {}

    /**
     * Selects the data directory of the node. A node whose directory was emptied appears as two
     * members until the old one is removed, and a removal or a demotion must then name one.
     *
     * @param incarnation the value
     * @return this
     */
    public ChangeOptions incarnation(UUID incarnation) {
        set("incarnation", incarnation);
        return this;
    }

    /**
     * Makes the change even if fewer than a majority of the new voters respond and have caught
     * up. That can stop the group: force it only if the missing members are permanently lost.
     *
     * @param force the value
     * @return this
     */
    public ChangeOptions force(boolean force) {
        set("force", force);
        return this;
    }
}
