package io.libraft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * A state machine of any kind that runs each command once, on the leader. Its proposals are
 * <i>requests</i>, and {@code apply} gets only <i>effects</i>. Experimental: this may change in any
 * release.
 */
public interface EvaluatingStateMachine extends StateMachine {

    /**
     * The machine version of the group from which proposals are requests. Asked once, when the
     * group starts.
     *
     * @return 0 in a new program. One whose group has had commands returns a higher version than
     *     theirs, and its {@code apply} tells the two kinds of entry apart by {@link
     *     Entry#isEffect}.
     */
    long evaluatesFrom();

    /**
     * Turns requests into results and one effect. {@code apply} gets the effect on every member, on
     * the very state that it was computed from, and must not refuse it. Only then do the callers
     * get their results.
     *
     * <p>It runs on the leader alone, for one batch at a time, on the threads of {@code apply}. It
     * must change nothing, and may use clocks, chance and any library. A request must see the
     * changes of those before it in the batch: if that is hard, answer only the first. A request
     * may be evaluated again, but at most one evaluation takes effect.
     *
     * @param batch the requests that wait
     * @return the results of at least the first request, and their effect
     * @throws Exception makes the library try fewer requests. It rejects a single one with {@link
     *     ErrorCode#EVALUATE_FAILED}: the caller gets the class and the message, but no stack
     *     trace. Only a {@link HostFaultException} stops the group on this node.
     * @see GroupOptions#evaluateTimeout
     */
    Evaluation evaluate(Batch batch) throws Exception;

    /**
     * Evaluates requests, and answers now or later. Entries wait until then.
     *
     * @param batch the requests that wait
     * @return the answer, as for {@link #evaluate}
     * @throws Exception as for {@link #evaluate}; a stage that fails counts the same
     */
    default CompletionStage<Evaluation> evaluateAsync(Batch batch) throws Exception {
        return CompletableFuture.completedFuture(evaluate(batch));
    }
}
