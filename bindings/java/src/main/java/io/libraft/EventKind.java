// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** Whether a key was put or deleted. */
public enum EventKind {
    /** The key was created or modified. */
    PUT(1),
    /** The key was deleted, by a transaction or by the end of its lease. */
    DELETE(2);

    private final int number;

    EventKind(int number) {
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
