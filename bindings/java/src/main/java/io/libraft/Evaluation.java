package io.libraft;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;

/**
 * The answer of {@link EvaluatingStateMachine#evaluate}: results for the first requests of a batch,
 * in order, and one effect. The other requests come again. Experimental: this may change in any
 * release.
 *
 * <p>It is not thread-safe. Its arrays are copied only when the library gets it, so do not change
 * them. Together they must fit into {@link GroupOptions#proposalBytesMax}.
 */
public final class Evaluation {
    private final List<Object> results = new ArrayList<>();
    private byte[] effect = Bytes.NONE;

    /** Makes one without results, and with an empty effect. */
    public Evaluation() {}

    /**
     * Answers the next request.
     *
     * @param result what its caller gets; null for an empty result
     * @return this
     */
    public Evaluation answer(byte[] result) {
        results.add(Objects.requireNonNullElse(result, Bytes.NONE));
        return this;
    }

    /**
     * Refuses the next request. Its caller gets a {@link RefusedException}.
     *
     * @param message that of the exception; it is cut after 4096 bytes of UTF-8
     * @return this
     */
    public Evaluation refuse(String message) {
        results.add(new Refusal(message));
        return this;
    }

    /**
     * Sets what the answered requests change, as {@code apply} gets it on every member. This
     * replaces an earlier effect.
     *
     * @param effect null or empty if they change nothing; {@code apply} is then not called
     * @return this
     */
    public Evaluation effect(byte[] effect) {
        this.effect = Objects.requireNonNullElse(effect, Bytes.NONE);
        return this;
    }

    /**
     * The effect, for tests of a state machine.
     *
     * @return empty if nothing changes
     */
    public byte[] effect() {
        return effect;
    }

    /**
     * The results so far, for tests of a state machine.
     *
     * @return a read-only view, with a {@code byte[]} or a {@link Refusal} for each request
     */
    public List<Object> results() {
        return Collections.unmodifiableList(results);
    }

    /** See {@code evaluation} in {@code machine.rs}. */
    byte[] encode() {
        ValueWriter pair = new ValueWriter(null).beginList(2);
        return pair.writeResults(results.toArray()).write(effect).finish();
    }
}
