package io.libraft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;

/**
 * A call of a {@link Store} that has been made. Block for its result with {@link #await}, or use it
 * as the {@code CompletableFuture} that it is:
 *
 * <pre>{@code
 * long revision = store.put("flags/dark-mode", "on").await();
 * store.get("flags/dark-mode").thenAccept(item -> ...);
 * }</pre>
 *
 * <p><b>Cancellation.</b> {@code cancel} and {@code orTimeout} end a wait for a lock or for
 * changes, and release a lock or a lease that is granted nevertheless. They do not undo a write.
 * Call them on this object: cancelling a dependent future does not affect it.
 *
 * @param <T> the result
 */
public final class Pending<T> extends CompletableFuture<T> {
    private final Deliveries deliveries;

    /** Whether cancelling the call undoes it. If not, an interrupt leaves the call running. */
    private final boolean isCancellable;

    Pending(Deliveries deliveries, boolean isCancellable) {
        this.deliveries = deliveries;
        this.isCancellable = isCancellable;
    }

    /**
     * Blocks until the call has completed. Unlike {@code get} and {@code join}, this throws the
     * call's own exception, with the stack trace of this thread.
     *
     * @return the result
     * @throws InterruptedException if the thread is interrupted first. A wait for a lock or for
     *     changes, and a request for a lease, are then cancelled. A write may still take effect.
     * @throws LibraftException the error of the call; or {@link ErrorCode#WOULD_DEADLOCK} on the
     *     store's delivery thread and in a callback of a state machine
     */
    public T await() throws InterruptedException {
        if (!isDone() && wouldDeadlock()) {
            if (!isCancellable) {
                throw deadlock(Outcome.UNKNOWN);
            }
            if (cancel(false)) {
                throw deadlock(Outcome.REJECTED);
            }
        }
        try {
            return get();
        } catch (ExecutionException e) {
            throw unchecked(e.getCause());
        } catch (InterruptedException e) {
            if (!isCancellable || cancel(false)) {
                throw e;
            }
            // The result came first. It may be a lock, which the caller must get.
            Thread.currentThread().interrupt();
            try {
                return join();
            } catch (CompletionException failed) {
                throw unchecked(failed.getCause());
            }
        }
    }

    boolean wouldDeadlock() {
        return deliveries.isCurrentThread() || NativeStore.isLibraryThread();
    }

    /** Completes with the result or the error of {@code stage}. */
    Pending<T> follow(CompletionStage<T> stage) {
        stage.whenComplete(
                (result, error) -> {
                    if (error == null) {
                        complete(result);
                    } else {
                        fail(error);
                    }
                });
        return this;
    }

    void fail(Throwable error) {
        boolean isWrapped = error instanceof CompletionException && error.getCause() != null;
        completeExceptionally(isWrapped ? error.getCause() : error);
    }

    static LibraftException deadlock(Outcome outcome) {
        String message =
                "this is a thread of the library, which would wait for itself: chain the futures,"
                        + " or move the code to another thread, as `thenAcceptAsync` does";
        ErrorCode code = ErrorCode.WOULD_DEADLOCK;
        return code.exception(new ErrorDetails(code, outcome, false, message, null, null));
    }

    private static RuntimeException unchecked(Throwable error) {
        if (error instanceof LibraftException own) {
            return own.onThisThread();
        }
        if (error instanceof Error fatal) {
            throw fatal;
        }
        return error instanceof RuntimeException other ? other : new CompletionException(error);
    }
}
