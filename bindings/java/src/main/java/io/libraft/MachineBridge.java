package io.libraft;

import java.io.IOException;
import java.io.InputStream;
import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/** Calls the program's state machine for the native half: see {@code machine.rs}. */
final class MachineBridge extends Callback {
    private static final int OPEN = 1;
    private static final int APPLY = 2;
    private static final int SYNC = 3;
    private static final int PREPARE = 4;
    private static final int SAVE = 5;
    private static final int RESTORE = 6;
    private static final int QUERY = 7;
    private static final int EVALUATE = 8;
    private static final int RELEASE = -1;
    private static final int DESTROY = -2;

    private static final String NO_STAGE = "the callback returned null, not a stage";
    private static final String NO_EVALUATION = "evaluate returned null, not an Evaluation";

    private final StateMachine machine;
    private final Callbacks callbacks;

    /** By the number of the request that prepared them. A view may be null. */
    private final Map<Long, Object> views = Collections.synchronizedMap(new HashMap<>());

    private interface Encoder<T> {
        byte[] encode(T result) throws Exception;
    }

    private MachineBridge(StateMachine machine, Callbacks callbacks) {
        this.machine = LibraftException.required(machine, "machine");
        this.callbacks = callbacks;
    }

    /** What the native half needs to start a group. It then destroys the state machine. */
    static List<Object> start(StateMachine machine, GroupOptions options, Callbacks callbacks) {
        MachineBridge bridge = new MachineBridge(machine, callbacks);
        boolean isQuick = machine.quick();
        boolean hasConcurrentQueries =
                machine instanceof ConcurrentStateMachine<?> it && it.concurrentQueries();
        Long evaluatesFrom =
                machine instanceof EvaluatingStateMachine it ? it.evaluatesFrom() : null;
        Alarm alarm = machine instanceof WakingStateMachine it ? it.alarm() : null;
        return Arrays.asList(
                bridge.register(false),
                machine instanceof ConcurrentStateMachine,
                machine instanceof OnDiskStateMachine,
                isQuick,
                bridge.overrides("restoreSnapshotAsync", InputStream.class),
                bridge.overrides("query", byte[].class)
                        || bridge.overrides("queryAsync", byte[].class),
                hasConcurrentQueries,
                evaluatesFrom,
                alarm == null ? null : alarm.handle(),
                options);
    }

    @Override
    byte[] serve(int kind, long request, byte[] input) throws Exception {
        return switch (kind) {
            case OPEN -> settle(request, onDisk().openAsync(), it -> encode(it.appliedIndex()));
            case APPLY -> apply(request, new Entries(input));
            case SYNC -> settle(request, onDisk().syncAsync(), nothing -> DONE);
            case PREPARE -> prepare(request);
            case SAVE -> save(request, reader(input));
            case RESTORE -> {
                SnapshotReader in = new SnapshotReader(request, SnapshotInfo.read(reader(input)));
                yield settle(request, machine.restoreSnapshotAsync(in), nothing -> DONE);
            }
            case QUERY -> query(request, input);
            case EVALUATE -> evaluate(request, Batch.read(reader(input)));
            case RELEASE -> cleanUp(() -> concurrent().releaseSnapshot(views.remove(request)));
            case DESTROY -> cleanUp(machine::destroy);
            default -> throw new AssertionError("there is no request of kind " + kind);
        };
    }

    @Override
    byte[] failed(Throwable error) {
        return callbacks.failed(error);
    }

    private byte[] apply(long request, Entries entries) throws Exception {
        return settle(request, machine.applyAsync(entries), it -> results(entries.size(), it));
    }

    private static byte[] results(int count, Object[] results) {
        if (results != null && results.length != count) {
            throw new IllegalStateException(
                    "apply returned " + results.length + " results for " + count + " entries");
        }
        Object[] all = results == null ? new Object[count] : results;
        return new ValueWriter(null).writeResults(all).finish();
    }

    private byte[] query(long request, byte[] data) {
        try {
            CompletionStage<byte[]> stage = machine.queryAsync(data);
            Objects.requireNonNull(stage, NO_STAGE);
            stage = stage.handle((it, error) -> error == null ? encode(it) : failedQuery(error));
            return settle(request, stage, answer -> answer, Threads.SHARED);
        } catch (Throwable error) {
            return failedQuery(error);
        }
    }

    private static byte[] failedQuery(Throwable error) {
        return failedCall(ErrorCode.QUERY_FAILED, error);
    }

    private byte[] evaluate(long request, Batch batch) {
        try {
            var stage = ((EvaluatingStateMachine) machine).evaluateAsync(batch);
            Objects.requireNonNull(stage, NO_STAGE);
            CompletionStage<byte[]> encoded =
                    stage.thenApply(it -> Objects.requireNonNull(it, NO_EVALUATION).encode());
            return settle(request, encoded.exceptionally(this::failedEvaluation), answer -> answer);
        } catch (Throwable error) {
            return failedEvaluation(error);
        }
    }

    /** The native half takes any other code for a fault of the host. */
    private byte[] failedEvaluation(Throwable error) {
        if (HostFaultException.isHostFault(error)) {
            return failed(error);
        }
        return failedCall(ErrorCode.EVALUATE_FAILED, error);
    }

    /** A client must not see the stack trace, and the node has no failure to remember. */
    private static byte[] failedCall(ErrorCode code, Throwable wrapper) {
        Throwable error = Callbacks.unwrap(wrapper);
        String message;
        try {
            message = Objects.requireNonNull(error.toString());
        } catch (RuntimeException broken) {
            // The methods of the exception are code of the program, too.
            message = error.getClass().getName();
        }
        return new ValueWriter(null).writeFailure(code, message).finish();
    }

    private byte[] prepare(long request) throws Exception {
        Encoder<Object> keep =
                view -> {
                    views.put(request, view);
                    return DONE;
                };
        // A late answer may call `destroy`, which may wait for the thread that completed the stage.
        return settle(request, concurrent().prepareSnapshotAsync(), keep, Threads.SHARED);
    }

    private byte[] save(long request, ValueReader view) throws Exception {
        SnapshotWriter out = new SnapshotWriter(request);
        if (!view.hasMore()) {
            return settle(request, machine.saveSnapshotAsync(out), nothing -> flush(out));
        }
        concurrent().saveSnapshot(views.get(view.readLong()), out);
        return flush(out);
    }

    private static byte[] flush(SnapshotWriter out) throws IOException {
        out.flush();
        return DONE;
    }

    private static byte[] cleanUp(Runnable callback) {
        try {
            callback.run();
        } catch (Throwable error) {
            LogThread.log(Level.WARNING, "a state machine failed to clean up", error);
        }
        return DONE;
    }

    private <T> byte[] settle(long request, CompletionStage<T> stage, Encoder<T> encoder)
            throws Exception {
        return settle(request, stage, encoder, Runnable::run);
    }

    /** Answers with the result of a stage: at once if it has one, and otherwise by an executor. */
    private <T> byte[] settle(
            long request, CompletionStage<T> stage, Encoder<T> encoder, Executor later)
            throws Exception {
        Objects.requireNonNull(stage, NO_STAGE);
        if (stage instanceof CompletableFuture<T> future
                && future.getClass() == CompletableFuture.class // a minimal stage cannot be asked
                && future.isDone()
                && !future.isCompletedExceptionally()) {
            return encoder.encode(future.join());
        }
        stage.whenComplete(
                (result, error) -> {
                    if (error == null) {
                        later.execute(() -> answer(request, () -> encoder.encode(result)));
                    } else {
                        // On this thread, a stage that had failed already would count as a
                        // synchronous failure, although it may have left work running.
                        Threads.SHARED.execute(() -> answer(request, () -> failed(error)));
                    }
                });
        return null;
    }

    private void answer(long request, Callable<byte[]> answer) {
        try {
            Native.call("Request.answer", request, answer.call());
        } catch (Throwable error) {
            Native.call("Request.answer", request, failed(error));
        }
    }

    private boolean overrides(String name, Class<?> parameter) {
        try {
            var method = machine.getClass().getMethod(name, parameter);
            return method.getDeclaringClass() != StateMachine.class;
        } catch (NoSuchMethodException renamed) {
            return true;
        }
    }

    @SuppressWarnings("unchecked") // It only gets back the views that it has made.
    private ConcurrentStateMachine<Object> concurrent() {
        return (ConcurrentStateMachine<Object>) machine;
    }

    private OnDiskStateMachine<?> onDisk() {
        return (OnDiskStateMachine<?>) machine;
    }
}
