package io.libraft;

/** Whether a key was put or deleted. */
public enum EventKind {
    /** The key was created or modified. */
    PUT,
    /** The key was deleted, by a transaction or by the end of its lease. */
    DELETE
}
