package io.libraft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * The future of a call of a node, a group or a catalog, or one that depends on it. Delivery
 * threads and callbacks cannot wait for it, because they could wait for themselves.
 */
class CallFuture<T> extends CompletableFuture<T> {
    /** The future of a call that was not made. Its dependents may make one, to try again. */
    static <T> CompletableFuture<T> failed(LibraftException error) {
        CallFuture<T> future = new CallFuture<>();
        future.completeExceptionally(error);
        return future;
    }

    /** Whether the call has no effect. A stage of the program may have one. */
    boolean isRead() {
        return false;
    }

    @Override
    public final <U> CompletableFuture<U> newIncompleteFuture() {
        return new CallFuture<>();
    }

    @Override
    public final T join() {
        refuseDeadlock(CompletionException::new);
        return super.join();
    }

    @Override
    public final T get() throws InterruptedException, ExecutionException {
        refuseDeadlock(ExecutionException::new);
        return super.get();
    }

    @Override
    public final T get(long timeout, TimeUnit unit)
            throws InterruptedException, ExecutionException, TimeoutException {
        if (timeout > 0) {
            refuseDeadlock(ExecutionException::new);
        }
        return super.get(timeout, unit);
    }

    @Override
    public final boolean complete(T value) {
        DeliveryThreads.beginCompleting(this);
        try {
            return super.complete(value);
        } finally {
            DeliveryThreads.endCompleting();
        }
    }

    @Override
    public final boolean completeExceptionally(Throwable error) {
        DeliveryThreads.beginCompleting(this);
        try {
            return super.completeExceptionally(error);
        } finally {
            DeliveryThreads.endCompleting();
        }
    }

    @Override
    public final boolean cancel(boolean mayInterruptIfRunning) {
        DeliveryThreads.beginCompleting(this);
        try {
            return super.cancel(mayInterruptIfRunning);
        } finally {
            DeliveryThreads.endCompleting();
        }
    }

    /** This future must be done. */
    final void completeAgain() {
        super.complete(null);
    }

    private <E extends Exception> void refuseDeadlock(Function<Throwable, E> wrap) throws E {
        if (!isDone() && Pending.wouldDeadlock()) {
            throw wrap.apply(Pending.deadlock(isRead() ? Outcome.REJECTED : Outcome.UNKNOWN));
        }
    }
}
