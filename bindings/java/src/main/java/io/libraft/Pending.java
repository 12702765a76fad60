package io.libraft;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * A call that has begun. It completes exactly once: with its result, or with a {@link
 * LibraftException}. A method that returns one never blocks, and never throws that exception.
 *
 * <p><b>Timeouts.</b> Each call has a default, which {@code withTimeout} of its object replaces:
 * {@code store.withTimeout(duration).get(key)}. The error then says what the call has waited for.
 *
 * <p><b>Cancellation.</b> {@code cancel}, {@code orTimeout} and an interrupt of {@link #await} end
 * the call. A write may still take effect, but a lock or a lease is released. As with any {@code
 * CompletableFuture}, neither a dependent future nor a {@code get} that times out cancels it.
 *
 * <p><b>Threads.</b> By default, continuations run in a pool that grows as needed, and may block.
 * Those of a node's proposals and {@code readIndex} share one thread, for speed. They may wait for
 * any {@code CompletableFuture}. While one blocks in another way, the others wait. If the node has
 * {@linkplain Node#open(NodeOptions, Executor, Duration) an executor}, it runs them all.
 *
 * <p>In a callback of the library, waiting fails with {@link ErrorCode#WOULD_DEADLOCK}, also for
 * any future that a method of this one derives. The call continues.
 *
 * @param <T> the result
 */
public final class Pending<T> extends CompletableFuture<T> {
    /** As a timeout: no limit. */
    public static final Duration FOREVER = ChronoUnit.FOREVER.getDuration();

    private final Function<ValueReader, T> read;

    /** Null for the dispatcher's own thread. */
    private final Executor executor;

    /** Keeps the node open. Null once the result has arrived. */
    private volatile Handle handle;

    /** Keeps the storages among the arguments reachable until then. */
    Object arguments;

    Pending(Handle handle, Function<ValueReader, T> read, Executor executor) {
        this.handle = handle;
        this.read = read;
        this.executor = executor;
    }

    /**
     * Waits for the result. Unlike {@code get} and {@code join}, this does not wrap the error.
     *
     * @return the result
     * @throws LibraftException if the call has failed
     * @throws InterruptedException if the thread was interrupted, which cancels the call
     */
    public T await() throws InterruptedException {
        try {
            return get();
        } catch (ExecutionException e) {
            throw unwrap(e);
        } catch (InterruptedException e) {
            if (cancel(false)) {
                throw e;
            }
            // The result came first, and may be a lock that the caller must release.
            Thread.currentThread().interrupt();
            return block();
        }
    }

    @Override
    public T get() throws InterruptedException, ExecutionException {
        checkMayWait();
        return super.get();
    }

    @Override
    public T get(long timeout, TimeUnit unit)
            throws InterruptedException, ExecutionException, TimeoutException {
        if (timeout > 0) {
            checkMayWait();
        }
        return super.get(timeout, unit);
    }

    @Override
    public T join() {
        checkMayWait();
        return super.join();
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        return new Pending<>(null, null, null);
    }

    /** Returns a {@link #copy}, which keeps the guard against deadlock. */
    @Override
    public CompletionStage<T> minimalCompletionStage() {
        return copy();
    }

    static <T> Pending<T> refused(RuntimeException error) {
        Pending<T> call = new Pending<>(null, null, null);
        call.completeExceptionally(error);
        return call;
    }

    /** Like {@link #await}, but an interrupt does not end it. */
    T block() {
        checkMayWait();
        return blockEvenInCallback();
    }

    /** Like {@link #await}, but an interrupt stays set, and causes {@code CANCELLED}. */
    T awaitUnchecked() {
        try {
            return await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw LibraftException.rejected(ErrorCode.CANCELLED, "the thread was interrupted");
        }
    }

    /** For a call that needs no thread of a node. */
    T blockEvenInCallback() {
        try {
            return super.join();
        } catch (CompletionException e) {
            throw unwrap(e);
        }
    }

    /** Like {@link #await}, but returns false if the call has timed out. */
    boolean awaitInTime() throws InterruptedException {
        try {
            await();
            return true;
        } catch (LibraftException error) {
            if (error.code() != ErrorCode.TIMEOUT) {
                throw error;
            }
            return false;
        }
    }

    /** Cancels the native call if anything but its result completes this future. */
    void cancelBy(long key) {
        whenComplete(
                (value, error) -> Native.call(handle == null ? "Handle.free" : "Call.cancel", key));
    }

    /** Reads the result, and has an executor complete this future. */
    void receive(ValueReader in, Executor dispatcher) {
        in.context = handle.context();
        LibraftException error = in.readFailure();
        T value = error == null ? read.apply(in) : null;
        handle = null;
        arguments = null;
        Runnable task = () -> deliver(value, error);
        try {
            (executor == null ? dispatcher : executor).execute(task);
        } catch (RuntimeException refused) {
            // Every call must complete, also after the executor was shut down.
            dispatcher.execute(task);
        }
    }

    private void deliver(T value, LibraftException error) {
        if (executor == null) {
            // An earlier continuation may have left an interrupt.
            Thread.interrupted();
        }
        Object content = value instanceof Optional<?> optional ? optional.orElse(null) : value;
        if (error != null) {
            completeExceptionally(error);
        } else if (content instanceof NativeObject object) {
            object.keep();
            if (!complete(value)) {
                object.discard();
            }
        } else {
            complete(value);
        }
    }

    private void checkMayWait() {
        if (!isDone() && Native.isLibraryThread()) {
            ErrorCode code = ErrorCode.WOULD_DEADLOCK;
            String message = "the call has begun, but a callback of the library cannot wait for it";
            throw code.exception(
                    new ErrorDetails(code, Outcome.UNKNOWN, false, message, null, null, null));
        }
    }

    private static RuntimeException unwrap(Exception wrapper) {
        return wrapper.getCause() instanceof LibraftException error
                ? error.onThisThread()
                : new CompletionException(wrapper.getCause());
    }
}
