package io.libraft;

import java.io.InputStream;
import java.io.OutputStream;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The replicated state of a group. This kind of state machine keeps it in memory, and rebuilds it
 * from a snapshot and the log at every start. {@link ConcurrentStateMachine} and {@link
 * OnDiskStateMachine} are the other kinds. Any kind may also be an {@link EvaluatingStateMachine},
 * a {@link WakingStateMachine}, or both.
 *
 * <p><b>Threads.</b> The library calls from its own threads, one call at a time, in order. A
 * callback may block; only its own group waits. If a callback makes a blocking call of libraft,
 * that call fails with {@link ErrorCode#WOULD_DEADLOCK}.
 *
 * <p><b>Asynchronous answers.</b> Each callback has an {@code ...Async} form, which by default
 * calls the plain one. To answer later, from any thread, override the {@code ...Async} form
 * instead. The next callback comes after the answer. The exception is the view of a {@link
 * ConcurrentStateMachine} or an {@link OnDiskStateMachine}: it is saved by a blocking call on a
 * thread of its own, and their {@code saveSnapshotAsync} is never called.
 *
 * <p><b>Exceptions.</b> If a callback throws, or its stage fails, the group stops on this node,
 * because continuing would make the replicas diverge. Calls and the status then report the failure,
 * and so does {@link Node#close} if no call has. The exception is the cause of the reported error,
 * and its stack trace is in the message. A stage that fails is an asynchronous failure, which bars
 * the id of an on-disk state machine until the process ends: see {@code
 * docs/concepts/callbacks.md}. Only a failed save, query or {@code evaluate} does not stop the
 * group: it fails that snapshot, that query or a request.
 */
public interface StateMachine {

    /**
     * Applies entries. This must be deterministic, so it must not use the clock or random numbers.
     *
     * <p>An exception stops the group on this node, and sooner or later on every member, because
     * all members apply the same entries, even after a restart. So catch the errors of a bad
     * command here, and refuse it.
     *
     * @param entries the entries to apply, in order
     * @return a result for each entry, which completes the future of the proposal on the node that
     *     proposed it. Declare {@code EntryResult[]} and use {@link Entries#map}, or {@code
     *     byte[][]} if you refuse no entry. Null is an empty result, and the array may be null if
     *     all are. A result of any other type becomes a {@link Refusal} that names the type.
     * @throws Exception stops the group on this node
     */
    Object[] apply(Entries entries) throws Exception;

    /**
     * Applies entries, and answers now or later.
     *
     * @param entries the entries to apply, in order
     * @return the results, as for {@link #apply}
     * @throws Exception stops the group on this node
     */
    default CompletionStage<? extends Object[]> applyAsync(Entries entries) throws Exception {
        return CompletableFuture.completedFuture(apply(entries));
    }

    /**
     * Answers {@link Group#query} and {@link Client#query}, if you override it. The state includes
     * every entry that was committed before that call.
     *
     * <p>It must change nothing, since it runs on one member only. Entries wait until it returns.
     *
     * @param data what the client has sent
     * @return the answer; null for an empty one
     * @throws Exception fails only this query: the client gets its class and message, but no stack
     *     trace
     */
    default byte[] query(byte[] data) throws Exception {
        throw new UnsupportedOperationException("query");
    }

    /**
     * Answers a query, now or later. Entries wait until then.
     *
     * @param data what the client has sent
     * @return the answer, as for {@link #query}
     * @throws Exception fails only this query
     */
    default CompletionStage<byte[]> queryAsync(byte[] data) throws Exception {
        return CompletableFuture.completedFuture(query(data));
    }

    /**
     * Writes the state to a snapshot. Nothing is applied meanwhile.
     *
     * @param out where to write; it is buffered, need not be closed, and is closed once this
     *     returns. It is a {@link SnapshotWriter}, which can also write a folder.
     * @throws Exception fails this snapshot
     */
    void saveSnapshot(OutputStream out) throws Exception;

    /**
     * Writes the state to a snapshot, and answers now or later.
     *
     * @param out where to write, until the answer
     * @return completes when everything is written
     * @throws Exception fails this snapshot
     */
    default CompletionStage<?> saveSnapshotAsync(OutputStream out) throws Exception {
        saveSnapshot(out);
        return CompletableFuture.completedFuture(null);
    }

    /**
     * Replaces the state with one that was saved, perhaps on another node. After a crash, or an
     * error of {@code in}, this is called again. So all of its work must end before it throws.
     *
     * @param in where to read; it is buffered, and is closed once this returns. It is a {@link
     *     SnapshotReader}, which can also read a folder, and knows the snapshot's index.
     * @throws Exception stops the group on this node
     */
    void restoreSnapshot(InputStream in) throws Exception;

    /**
     * Replaces the state, and answers now or later. If you override this, the snapshot is verified
     * first, and a failure is not repeated.
     *
     * @param in where to read, until the answer
     * @return completes when the state is replaced
     * @throws Exception stops the group on this node
     */
    default CompletionStage<?> restoreSnapshotAsync(InputStream in) throws Exception {
        restoreSnapshot(in);
        return CompletableFuture.completedFuture(null);
    }

    /**
     * Whether {@code apply}, and {@code evaluate} if there is one, take only microseconds and never
     * block. They then run on an event loop, which saves two wake-ups of threads. If they block
     * there, they delay heartbeats. Other groups may apply at the same time. The library asks this
     * once, when the group is started.
     *
     * @return false by default
     */
    default boolean quick() {
        return false;
    }

    /**
     * Called once, after the last other callback, when the group was stopped or its node closed.
     *
     * <p>The stage of {@code applyAsync} or a sibling may still be incomplete. Complete it all the
     * same, once it no longer changes the state. Until then the group cannot be
     * deleted or forgotten. If the state is on disk, it is not opened again either, and no other
     * process can open the node's directory.
     *
     * <p>The stage of {@code prepareSnapshotAsync} differs: this is called only after it has
     * completed, on a thread for which {@code close} does not wait.
     */
    default void destroy() {}
}
