package io.libraft;

import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/**
 * A call of a {@link Store} that has been made. Block for its result with {@link #await}, or use it
 * as the {@code CompletableFuture} that it is:
 *
 * <pre>{@code
 * long revision = store.put("flags/dark-mode", "on").await();
 * store.get("flags/dark-mode").thenAccept(item -> ...);
 * }</pre>
 *
 * <p><b>Blocking.</b> On a delivery thread and in a callback of a state machine,
 * {@code await}, {@code join} and {@code get} fail with {@link ErrorCode#WOULD_DEADLOCK}, unless
 * the future is done. So do those of dependent futures, such as the result of {@code thenApply}.
 * Any other wait on the delivery thread, such as for the result of {@code allOf} or behind
 * {@code minimalCompletionStage}, delays all calls for about a second, until a new thread takes
 * over. At most 256 threads can wait in that way.
 *
 * <p><b>Cancellation.</b> {@code cancel} and {@code orTimeout} end a wait for a lock or for
 * changes, and release a lock or a lease that is granted nevertheless. They do not undo a write.
 * A call for a lock or a lease is also cancelled by a {@code get} that times out or is interrupted.
 *
 * <p>On a dependent future, these cancel the call at the start of its chain, if that still waits
 * for a lock or a lease. They do not reach a call that is made inside a stage, as in
 * {@code thenCompose}, or that is an argument, as of {@code thenCombine} or {@code allOf}. Nor do
 * they release a lock that was granted, though they may skip the stage that would have unlocked. So
 * put a timeout on the call itself, or use {@link LockOptions#timeout}.
 *
 * @param <T> the result
 */
public final class Pending<T> extends CompletableFuture<T> {
    /** What a call does, and so what becomes of it when its caller stops waiting. */
    enum Effect {
        /** Changes nothing, and ends by itself. */
        READ,
        /** May change something, and cannot be undone. */
        WRITE,
        /** Changes nothing, and may last until it is cancelled. */
        WAIT,
        /** Acquires a lock or a lease, which is renewed forever if no one receives it. */
        GRANT,
        /** Reports an event to all who ask, so none of them can end it. */
        SIGNAL
    }

    /** Whether the program gets the lock or the lease. Decided once, before its future is done. */
    private enum Decision {
        GRANTED,
        ABANDONED
    }

    private static final CompletableFuture<Void> OPEN_GATE = completedFuture(null);

    final Effect effect;

    /** The {@code GRANT} call that this future depends on, or null. */
    private final Pending<?> grant;

    /** Of a {@code GRANT} call: holds null until it is decided. */
    private final AtomicReference<Decision> decision;

    /** Of a {@code GRANT} call: the error that has ended the wait for it. */
    private volatile Error abandonedBy;

    /** Ends the native half of a call that can be cancelled, or is null. */
    private volatile Runnable withdrawal;

    /**
     * Where threads wait for a call that can be cancelled, or null. It opens before the
     * continuations of a cancellation run, because no watchdog replaces a thread that they block.
     */
    private volatile CompletableFuture<Void> gate;

    Pending(Effect effect) {
        this(effect, null);
    }

    private Pending(Effect effect, Pending<?> grant) {
        this.effect = effect;
        this.grant = grant;
        decision = effect == Effect.GRANT ? new AtomicReference<>() : null;
    }

    /**
     * Blocks until the call has completed. Unlike {@code get} and {@code join}, this throws the
     * call's own exception, with the stack trace of this thread.
     *
     * @return the result
     * @throws InterruptedException if the thread is interrupted first. A wait for a lock or for
     *     changes, and a request for a lease, are then cancelled. A write may still take effect.
     * @throws LibraftException the error of the call; or {@link ErrorCode#WOULD_DEADLOCK} on a
     *     delivery thread and in a callback of a state machine
     */
    public T await() throws InterruptedException {
        try {
            return get();
        } catch (ExecutionException e) {
            throw unchecked(e.getCause());
        } catch (InterruptedException e) {
            if (effect != Effect.WAIT || cancel(false)) {
                throw e;
            }
            // The result came first.
            Thread.currentThread().interrupt();
            return await();
        }
    }

    /**
     * Blocks until the call has completed, regardless of interrupts.
     *
     * @return the result
     * @throws CompletionException whose cause is what {@link #await} would throw
     */
    @Override
    public T join() {
        while (true) {
            try {
                refuseDeadlock(CompletionException::new);
                gate().join();
                return super.join();
            } catch (Error e) {
                abandon(e);
            }
        }
    }

    /**
     * Blocks until the call has completed.
     *
     * @return the result
     * @throws InterruptedException if the thread is interrupted first. A call for a lock or a lease
     *     is then cancelled.
     * @throws ExecutionException whose cause is what {@link #await} would throw
     */
    @Override
    public T get() throws InterruptedException, ExecutionException {
        while (true) {
            try {
                refuseDeadlock(ExecutionException::new);
                try {
                    gate().get();
                    return super.get();
                } catch (InterruptedException e) {
                    return giveUp(e);
                }
            } catch (Error e) {
                abandon(e);
            }
        }
    }

    /**
     * Like {@link #get()}, with a timeout.
     *
     * @param timeout the longest time to wait
     * @param unit the unit of the timeout
     * @return the result
     * @throws InterruptedException as {@link #get()} does
     * @throws ExecutionException as {@link #get()} does
     * @throws TimeoutException after the timeout. A call for a lock or a lease is then cancelled,
     *     so poll it with {@code isDone}. Other calls continue.
     */
    @Override
    public T get(long timeout, TimeUnit unit)
            throws InterruptedException, ExecutionException, TimeoutException {
        try {
            if (timeout > 0) {
                refuseDeadlock(ExecutionException::new);
            }
            try {
                gate().get(timeout, unit);
                return super.get(timeout, unit);
            } catch (InterruptedException e) {
                return giveUp(e);
            } catch (TimeoutException e) {
                return giveUp(e);
            }
        } catch (Error e) {
            abandon(e);
            return get();
        }
    }

    @Override
    public <U> CompletableFuture<U> newIncompleteFuture() {
        // A stage of the program may write, whatever this call does.
        return new Pending<>(Effect.WRITE, effect == Effect.GRANT ? this : grant);
    }

    @Override
    public boolean complete(T value) {
        return endEarly(() -> super.complete(value));
    }

    @Override
    public boolean completeExceptionally(Throwable error) {
        Objects.requireNonNull(error, "error");
        return endEarly(() -> super.completeExceptionally(error));
    }

    @Override
    public boolean cancel(boolean mayInterruptIfRunning) {
        return endEarly(() -> super.cancel(mayInterruptIfRunning));
    }

    @Override
    public CompletableFuture<T> orTimeout(long timeout, TimeUnit unit) {
        return effect == Effect.SIGNAL
                ? orElse(new CompletableFuture<T>().orTimeout(timeout, unit))
                : super.orTimeout(timeout, unit);
    }

    @Override
    public CompletableFuture<T> completeOnTimeout(T value, long timeout, TimeUnit unit) {
        return effect == Effect.SIGNAL
                ? orElse(new CompletableFuture<T>().completeOnTimeout(value, timeout, unit))
                : super.completeOnTimeout(value, timeout, unit);
    }

    /** Unlike a {@code copy}, this does not stay attached to this future when it has timed out. */
    private Pending<T> orElse(CompletableFuture<T> timeout) {
        Pending<T> first = new Pending<>(Effect.WAIT);
        return first.follow(timeout.applyToEither(this, Function.identity()));
    }

    /**
     * Runs {@code end}, and cancels the grant that this future still waits for. The grant is
     * decided first, so that no lock arrives in between. It is cancelled once this future has its
     * own error, and before any continuation runs. Stages complete their futures without the public
     * methods, so only the program and its timeouts end a dependent here.
     */
    private boolean endEarly(BooleanSupplier end) {
        if (effect == Effect.SIGNAL) {
            return false;
        }
        if (effect == Effect.GRANT
                && decision.compareAndExchange(null, Decision.ABANDONED) == Decision.GRANTED) {
            // No code of the program runs between that decision and the result.
            while (!isDone()) {
                Thread.yield();
            }
            return false;
        }
        boolean isAbandoned = grant != null && !isDone() && grant.decide(Decision.ABANDONED);
        DeliveryThreads.beginCompleting(this);
        try {
            // The newest dependent runs first, and those of the program may block.
            Runnable action = withdrawal;
            if (action != null) {
                withdrawWhenDone(action);
            }
            if (isAbandoned) {
                whenComplete(
                        (result, error) -> {
                            openGate();
                            cancelGrant();
                        });
            }
            return end.getAsBoolean();
        } catch (Error e) {
            // The result must still end a call that is abandoned, and not done.
            abandonedBy = e;
            throw e;
        } finally {
            DeliveryThreads.endCompleting();
            if (isAbandoned) {
                grant.cancel(false);
            }
        }
    }

    /** Runs {@code action} at least once when this future is done. Call it before any wait. */
    void withdrawBy(Runnable action) {
        gate = new CompletableFuture<>();
        withdrawal = action;
        withdrawWhenDone(action);
    }

    /** A dependent of a grant gets its gate from its first waiter. */
    private CompletableFuture<Void> gate() {
        CompletableFuture<Void> found = gate;
        if (found == null && grant != null && !isDone()) {
            CompletableFuture<Void> made = new CompletableFuture<>();
            whenComplete((result, error) -> made.complete(null));
            gate = found = made;
        }
        return found == null || isDone() ? OPEN_GATE : found;
    }

    private void openGate() {
        if (gate != null) {
            gate.complete(null);
        }
    }

    private void withdrawWhenDone(Runnable action) {
        whenComplete(
                (result, error) -> {
                    // A future that the program keeps must not keep the store open.
                    withdrawal = null;
                    try {
                        action.run();
                    } finally {
                        openGate();
                    }
                });
    }

    private boolean decide(Decision outcome) {
        return decision.compareAndSet(null, outcome);
    }

    /**
     * Throws the error that has ended a wait, unless a lock or a lease came first, which the caller
     * must get. One that comes later is released. This does not allocate.
     */
    private void abandon(Error error) {
        Pending<?> call = effect == Effect.GRANT ? this : grant;
        if (call == null || call.abandonedBy != null || call.isCompletedExceptionally()) {
            throw error;
        }
        // First, so that a result that loses the decision finds it.
        call.abandonedBy = error;
        if (call.decide(Decision.ABANDONED)) {
            throw error;
        }
        call.abandonedBy = null;
        if (call != this) {
            throw error;
        }
        Shortage.pauseAfter(error);
    }

    private void cancelGrant() {
        if (grant != null) {
            grant.cancel(false);
        }
    }

    /** Throws {@code reason}, unless a lock or a lease came first, which the caller must get. */
    private <E extends Exception> T giveUp(E reason)
            throws E, InterruptedException, ExecutionException {
        if (effect != Effect.GRANT || cancel(false)) {
            cancelGrant();
            throw reason;
        }
        if (reason instanceof InterruptedException) {
            Thread.currentThread().interrupt();
        }
        return super.get();
    }

    private <E extends Exception> void refuseDeadlock(Function<Throwable, E> wrap) throws E {
        if (isDone() || !wouldDeadlock()) {
            return;
        }
        if ((effect == Effect.WAIT || effect == Effect.GRANT) && !cancel(false)) {
            // The result came first.
            return;
        }
        cancelGrant();
        throw wrap.apply(deadlock(effect == Effect.WRITE ? Outcome.UNKNOWN : Outcome.REJECTED));
    }

    static boolean wouldDeadlock() {
        return DeliveryThreads.isOnAny() || NativeStore.isLibraryThread();
    }

    /** Completes with the result or the error of {@code stage}. */
    Pending<T> follow(CompletionStage<T> stage) {
        stage.whenComplete(
                (result, error) -> {
                    if (error == null) {
                        succeed(result);
                    } else {
                        fail(error);
                    }
                });
        return this;
    }

    /**
     * Completes with what {@code next} makes of the result of {@code first}. The JDK would drop a
     * stage of {@code thenCompose} that runs out of memory.
     */
    <U> Pending<T> follow(Pending<U> first, Function<U, Pending<T>> next) {
        first.whenComplete(
                (result, error) -> {
                    try {
                        if (error == null) {
                            follow(next.apply(result));
                        } else {
                            fail(error);
                        }
                    } catch (Throwable e) {
                        fail(e);
                    }
                });
        return this;
    }

    /**
     * Completes with the call's result, and waits for memory if need be. For a lock or a lease,
     * returns whether the program gets it.
     */
    boolean succeed(T result) {
        if (isDone() || effect == Effect.GRANT && !decide(Decision.GRANTED)) {
            if (abandonedBy != null) {
                fail(abandonedBy);
            }
            return false;
        }
        while (true) {
            DeliveryThreads.beginCompleting(this);
            try {
                openGate();
                // A repetition runs the continuations that are left.
                super.complete(result);
                return !isCompletedExceptionally() && getNow(null) == result;
            } catch (Error e) {
                Shortage.pauseAfter(e);
            } finally {
                DeliveryThreads.endCompleting();
            }
        }
    }

    /** Completes with the call's error, and waits for memory if need be. */
    void fail(Throwable error) {
        if (isDone()) {
            // The answer to a withdrawal leaves the continuations to the thread that has cancelled.
            return;
        }
        while (true) {
            DeliveryThreads.beginCompleting(this);
            try {
                openGate();
                boolean isWrapped = error instanceof CompletionException && error.getCause() != null;
                super.completeExceptionally(isWrapped ? error.getCause() : error);
                return;
            } catch (Error e) {
                Shortage.pauseAfter(e);
            } finally {
                DeliveryThreads.endCompleting();
            }
        }
    }

    /** This future must be done. */
    void completeAgain() {
        super.complete(null);
    }

    static LibraftException deadlock(Outcome outcome) {
        String message =
                "this is a thread of the library, which could wait for itself: chain the futures,"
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
