// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** The options of a proposal, from a member or a client. */
public final class ProposeOptions extends Options {
    /** Begins with the defaults. */
    public ProposeOptions() {}

    /**
     * Makes the call safe to repeat, from any process: an entry whose key the group knows is
     * not applied, and its caller gets the first result. The same key with other bytes fails
     * with {@link ErrorCode#IDEMPOTENCY_CONFLICT}. It is not empty.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public ProposeOptions idempotencyKey(String idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * Makes the call safe to repeat, from any process: an entry whose key the group knows is
     * not applied, and its caller gets the first result. The same key with other bytes fails
     * with {@link ErrorCode#IDEMPOTENCY_CONFLICT}. It is not empty.
     *
     * @param idempotencyKey the value
     * @return this
     */
    public ProposeOptions idempotencyKey(byte[] idempotencyKey) {
        set("idempotencyKey", idempotencyKey);
        return this;
    }

    /**
     * Without an {@code idempotencyKey}, the library generates one for this call. It then
     * repeats the call through failovers until its timeout, and the entry is applied at most
     * once.
     *
     * @param idempotent the value
     * @return this
     */
    public ProposeOptions idempotent(boolean idempotent) {
        set("idempotent", idempotent);
        return this;
    }

    /**
     * The entry is appended in this term, or the call fails with {@link
     * ErrorCode#TERM_MISMATCH}. A leader passes its {@code leadingTerm}, so that what it has
     * decided takes no effect under another one.
     *
     * @param expectedTerm the value
     * @return this
     */
    public ProposeOptions expectedTerm(long expectedTerm) {
        set("expectedTerm", expectedTerm);
        return this;
    }
}
