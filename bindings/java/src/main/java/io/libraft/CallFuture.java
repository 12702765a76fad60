package io.libraft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * The future of a call of a node, a group or a catalog, or one that depends on it. The node's
 * delivery thread and the callbacks cannot wait for it, because they could wait for themselves.
 */
class CallFuture<T> extends CompletableFuture<T> {
    /** Set before the program gets the future. */
    private Thread deliveryThread;

    final CallFuture<T> deliveredBy(Thread thread) {
        deliveryThread = thread;
        return this;
    }

    /** Whether the call has no effect. A stage of the program may have one. */
    boolean isRead() {
        return false;
    }

    @Override
    public final <U> CompletableFuture<U> newIncompleteFuture() {
        return new CallFuture<U>().deliveredBy(deliveryThread);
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

    private <E extends Exception> void refuseDeadlock(Function<Throwable, E> wrap) throws E {
        if (!isDone() && (Watchdog.isOn(deliveryThread) || NativeStore.isLibraryThread())) {
            throw wrap.apply(Pending.deadlock(isRead() ? Outcome.REJECTED : Outcome.UNKNOWN));
        }
    }
}
