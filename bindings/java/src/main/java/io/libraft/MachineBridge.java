package io.libraft;

import java.lang.System.Logger.Level;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/** Calls the program's state machine for the native half: see {@code machine.rs}. */
final class MachineBridge {
    // The kinds of requests, as the core numbers them.
    private static final int OPEN = 1;
    private static final int APPLY = 2;
    private static final int SYNC = 3;
    private static final int PREPARE = 4;
    private static final int SAVE = 5;
    private static final int RESTORE = 6;

    // Further calls, as in `machine.rs`.
    private static final int RELEASE = 7;
    private static final int DESTROY = 8;

    static final byte[] DONE = {0};

    /** The answer if there is no memory to describe the failure. */
    static final byte[] NO_MEMORY =
            "\001the callback failed, and there was no memory to report the cause"
                    .getBytes(StandardCharsets.UTF_8);

    private final long groupId;
    private final int kind;
    private final boolean quick;

    /**
     * Frameworks look for classes in the context class loader of the thread. The library's own
     * threads have none, so callbacks get this one.
     */
    private final ClassLoader contextClassLoader = Thread.currentThread().getContextClassLoader();

    /** Null when it was destroyed. */
    private volatile StateMachine machine;

    private final Map<Long, Object> views = new HashMap<>();
    private long lastView;

    /** The exceptions that callbacks threw, by the error code that the library uses for them. */
    private final Map<ErrorCode, Throwable> thrown = new HashMap<>();

    /** The error that stopped the group. */
    private LibraftException failure;

    /** Whether a call has failed with that error. */
    private boolean failureIsReported;

    MachineBridge(StateMachine machine, long groupId) {
        this.machine = machine;
        this.groupId = groupId;
        kind =
                machine instanceof OnDiskStateMachine
                        ? 2
                        : machine instanceof ConcurrentStateMachine ? 1 : 0;
        quick = machine.quick();
    }

    int kind() {
        return kind;
    }

    boolean quick() {
        return quick;
    }

    boolean isDestroyed() {
        return machine == null;
    }

    /** The exception that a callback threw, if errors with this code come from it; or null. */
    synchronized Throwable thrown(ErrorCode code) {
        return thrown.get(code);
    }

    /** The failure of a callback that stopped the group, or null if a call has reported it. */
    synchronized LibraftException unreportedFailure() {
        return failureIsReported ? null : failure;
    }

    /** Notes that a call has failed with this code. */
    synchronized void reported(ErrorCode code) {
        failureIsReported |= failure != null && failure.code() == code;
    }

    /**
     * Called by the native half. Returns null if the answer comes later, through {@link #answer}.
     * Never throws after it has passed on the request.
     */
    private byte[] call(int what, byte[] input, long request, long stream) {
        ClassLoader before = CallbackThread.enter(contextClassLoader);
        try {
            return callMachine(what, input, request, stream);
        } finally {
            CallbackThread.leave(before);
        }
    }

    private byte[] callMachine(int what, byte[] input, long request, long stream) {
        try {
            return switch (what) {
                case OPEN ->
                        settle(
                                ErrorCode.OPEN_FAILED,
                                request,
                                null,
                                onDisk().openAsync(),
                                MachineBridge::opened);
                case APPLY -> apply(new Entries(input), request);
                case SYNC ->
                        settle(
                                ErrorCode.SYNC_FAILED,
                                request,
                                null,
                                onDisk().syncAsync(),
                                ignored -> DONE);
                case PREPARE ->
                        settle(
                                ErrorCode.SAVE_FAILED,
                                request,
                                null,
                                concurrent().prepareSnapshotAsync(),
                                this::keepView);
                case SAVE -> {
                    SnapshotWriter out = new SnapshotWriter(stream);
                    yield input.length == 0
                            ? saving(out, request)
                            : savePrepared(new FlatReader(input).readLong(), out);
                }
                case RESTORE -> {
                    SnapshotInfo info = SnapshotInfo.read(new FlatReader(input));
                    yield restoring(new SnapshotReader(stream, info), request);
                }
                case RELEASE -> release(new FlatReader(input).readLong());
                case DESTROY -> destroy();
                default -> throw new AssertionError("there is no request of kind " + what);
            };
        } catch (Throwable error) {
            return failed(codeOf(what), request, error);
        }
    }

    private static ErrorCode codeOf(int what) {
        return switch (what) {
            case OPEN -> ErrorCode.OPEN_FAILED;
            case APPLY -> ErrorCode.APPLY_FAILED;
            case SYNC -> ErrorCode.SYNC_FAILED;
            case RESTORE -> ErrorCode.RESTORE_FAILED;
            default -> ErrorCode.SAVE_FAILED;
        };
    }

    private byte[] apply(Entries entries, long request) throws Exception {
        return settle(
                ErrorCode.APPLY_FAILED,
                request,
                null,
                machine.applyAsync(entries),
                results -> encode(entries.size(), results));
    }

    private byte[] saving(SnapshotWriter out, long request) throws Exception {
        CompletionStage<?> stage;
        try {
            stage = machine.saveSnapshotAsync(out);
        } catch (Throwable error) {
            out.revoke();
            throw error;
        }
        return settle(ErrorCode.SAVE_FAILED, request, out::finish, stage, ignored -> DONE);
    }

    private byte[] restoring(SnapshotReader in, long request) throws Exception {
        CompletionStage<?> stage;
        try {
            stage = machine.restoreSnapshotAsync(in);
        } catch (Throwable error) {
            in.revoke();
            throw error;
        }
        return settle(ErrorCode.RESTORE_FAILED, request, in::revoke, stage, ignored -> DONE);
    }

    /** Runs on a thread for snapshots, which waits for it, while other callbacks continue. */
    private byte[] savePrepared(long view, SnapshotWriter out) throws Exception {
        try {
            Object prepared;
            synchronized (this) {
                prepared = views.get(view);
            }
            concurrent().saveSnapshot(prepared, out);
            out.finish();
            return DONE;
        } finally {
            out.revoke();
        }
    }

    private byte[] keepView(Object view) {
        synchronized (this) {
            views.put(++lastView, view);
            return new FlatWriter(16).writeByte(0).writeLong(lastView).finish();
        }
    }

    private byte[] release(long view) {
        try {
            Object prepared;
            synchronized (this) {
                prepared = views.remove(view);
            }
            concurrent().releaseSnapshot(prepared);
        } catch (Throwable error) {
            LogThread.log(Level.WARNING, "releaseSnapshot of group " + groupId + " failed", error);
        }
        return DONE;
    }

    /** This answer may call {@code destroy}, which may wait for the thread that has answered. */
    private static void answerOnOwnThread(long request, byte[] reply) {
        try {
            Thread thread = OpenNodes.thread(() -> answer(request, reply), "libraft-answer");
            thread.setDaemon(false);
            thread.start();
        } catch (OutOfMemoryError e) {
            answer(request, reply);
        }
    }

    private byte[] destroy() {
        StateMachine last = machine;
        machine = null;
        try {
            last.destroy();
        } catch (Throwable error) {
            LogThread.log(Level.WARNING, "destroy of group " + groupId + " failed", error);
        }
        return DONE;
    }

    /** The last step of a request, such as flushing its stream. */
    private interface Ending {
        void run() throws Exception;
    }

    /** Answers with the result of the stage: at once if there is one, otherwise later. */
    private <T> byte[] settle(
            ErrorCode code,
            long request,
            Ending ending,
            CompletionStage<T> stage,
            Function<T, byte[]> encode) {
        if (stage == null) {
            return reply(
                    code,
                    request,
                    ending,
                    null,
                    new NullPointerException("the callback returned null, not a stage"),
                    encode);
        }
        if (stage instanceof CompletableFuture<T> future && future.isDone()) {
            try {
                return reply(code, request, ending, future.get(), null, encode);
            } catch (Throwable error) {
                return reply(code, request, ending, null, error, encode);
            }
        }
        AtomicBoolean answered = new AtomicBoolean();
        try {
            stage.whenComplete(
                    (value, error) -> {
                        if (answered.compareAndSet(false, true)) {
                            byte[] reply = reply(code, request, ending, value, error, encode);
                            if (code == ErrorCode.SAVE_FAILED) {
                                answerOnOwnThread(request, reply);
                            } else {
                                answer(request, reply);
                            }
                        }
                    });
        } catch (Throwable error) {
            if (answered.compareAndSet(false, true)) {
                return reply(code, request, ending, null, error, encode);
            }
        }
        return null;
    }

    private <T> byte[] reply(
            ErrorCode code,
            long request,
            Ending ending,
            T value,
            Throwable error,
            Function<T, byte[]> encode) {
        try {
            if (ending != null) {
                ending.run();
            }
            return error == null ? encode.apply(value) : failed(code, request, error);
        } catch (Throwable other) {
            return failed(code, request, error == null ? other : error);
        }
    }

    /**
     * Describes a failure to the native half. Every request needs an answer, so this never throws.
     */
    private byte[] failed(ErrorCode code, long request, Throwable error) {
        try {
            return describe(code, request, error);
        } catch (Throwable worse) {
            return NO_MEMORY;
        }
    }

    private byte[] describe(ErrorCode code, long request, Throwable error) {
        Throwable cause = error;
        while ((cause instanceof CompletionException || cause instanceof ExecutionException)
                && cause.getCause() != null) {
            cause = cause.getCause();
        }
        String text = StackTrace.of(cause);
        boolean stopsGroup = code != ErrorCode.SAVE_FAILED && isIgnored(request) == 0;
        // The callbacks of snapshots pass on the errors of their cancelled streams.
        if (!stopsGroup && code != ErrorCode.SAVE_FAILED && code != ErrorCode.RESTORE_FAILED) {
            String message = "a callback of group " + groupId + " failed after the group's stop";
            LogThread.log(Level.WARNING, message, cause);
        }
        synchronized (this) {
            thrown.put(code, cause);
            if (stopsGroup && failure == null) {
                String message = "the state machine of group " + groupId + " failed: " + text;
                failure =
                        code.exception(
                                new ErrorDetails(
                                        code, Outcome.UNKNOWN, false, message, null, cause));
            }
        }
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        return new FlatWriter(1 + bytes.length).writeByte(1).writeRaw(bytes).finish();
    }

    private static byte[] opened(Opened opened) {
        return new FlatWriter(9)
                .writeByte(0)
                .writeLong(LibraftException.notNegative(opened.appliedIndex(), "appliedIndex"))
                .finish();
    }

    /** The count, the lengths, then the results: see {@code read_results} in {@code machine.rs}. */
    private static byte[] encode(int count, byte[][] results) {
        if (results != null && results.length != count) {
            throw new IllegalStateException(
                    "apply returned " + results.length + " results for " + count + " entries");
        }
        FlatWriter writer = new FlatWriter(5 + 16 * count).writeByte(0).writeInt(count);
        for (int i = 0; i < count; i++) {
            writer.writeInt(results == null || results[i] == null ? 0 : results[i].length);
        }
        for (int i = 0; results != null && i < count; i++) {
            if (results[i] != null) {
                writer.writeRaw(results[i]);
            }
        }
        return writer.finish();
    }

    /** This cast is safe, because the kind was checked when the group was started. */
    @SuppressWarnings("unchecked")
    private ConcurrentStateMachine<Object> concurrent() {
        return (ConcurrentStateMachine<Object>) machine;
    }

    @SuppressWarnings("unchecked")
    private OnDiskStateMachine<Object> onDisk() {
        return (OnDiskStateMachine<Object>) machine;
    }

    private static native int isIgnored(long request);

    private static native void answer(long request, byte[] answer);
}
