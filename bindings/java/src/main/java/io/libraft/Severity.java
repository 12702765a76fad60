// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** How a problem affects its node. A node with any problem is not healthy. */
public enum Severity {
    /** The node serves, and stays ready. */
    WARNING(1),
    /** The node is not ready: it cannot serve, or cannot take the place of another node. */
    UNREADY(2);

    private final int number;

    Severity(int number) {
        this.number = number;
    }

    /**
     * The same in every language.
     *
     * @return its number
     */
    public int number() {
        return number;
    }
}
