package io.libraft;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;

/**
 * The pending calls of a node. The native half identifies each by its token, which is a position in
 * this table.
 */
final class PendingCalls {
    private static final int NO_TOKEN = -1;

    private final Thread deliveryThread;
    private PendingCall<?>[] calls = new PendingCall<?>[256];

    /** The slots below {@code used} that are free again. Has room for all slots. */
    private int[] free = new int[256];

    private int freeCount;
    private int used;

    /** The calls that the delivery thread has made since its last delivery ended. */
    private final List<PendingCall<?>> ofThisDelivery = new ArrayList<>();

    /** Saves a lock for each delivery. */
    private volatile boolean hasMadeCalls;

    private boolean isWatched;

    PendingCalls(Thread deliveryThread) {
        this.deliveryThread = deliveryThread;
    }

    /** The future of a call that was not made. Its dependents may make one, to try again. */
    <T> CompletableFuture<T> failed(LibraftException error) {
        CallFuture<T> future = new CallFuture<T>().deliveredBy(deliveryThread);
        future.completeExceptionally(error);
        return future;
    }

    /**
     * Makes a native call that completes later. If something fails, the future fails.
     *
     * @param make makes the call with a token; an answer that is not null is its error
     * @throws OutOfMemoryError if the call could not be made
     */
    <T> CompletableFuture<T> begin(PendingCall<T> call, IntFunction<byte[]> make) {
        int token = NO_TOKEN;
        try {
            token = add(call);
            byte[] answer = make.apply(token);
            if (answer != null) {
                FlatReader.answer(answer, call.machine());
            }
        } catch (Throwable error) {
            // The native half completes a call only if it accepted it.
            if (token != NO_TOKEN) {
                remove(token);
            }
            if (Shortage.caused(error)) {
                call.leave();
                throw error;
            }
            call.fail(error);
        }
        return call;
    }

    /**
     * Begins to close or stop something, whose end a delivery reports. If there is no delivery
     * thread any more, because the node is closed, runs {@code now} instead.
     */
    CompletableFuture<Void> beginEnd(
            PendingCall<Void> call, IntFunction<byte[]> make, Runnable now) {
        int token = add(call);
        byte[] answer = make.apply(token);
        if (answer != null) {
            remove(token);
            try {
                FlatReader.answer(answer);
                now.run();
                call.complete(null);
            } catch (LibraftException error) {
                call.completeExceptionally(error);
            }
        }
        return call;
    }

    synchronized int add(PendingCall<?> call) {
        call.deliveredBy(deliveryThread);
        if (Watchdog.isOn(deliveryThread)) {
            hasMadeCalls = true;
            ofThisDelivery.add(call);
            isWatched = isWatched || Watchdog.watch(deliveryThread, this);
        }
        int token;
        if (freeCount > 0) {
            token = free[--freeCount];
        } else {
            if (used == calls.length) {
                free = new int[2 * used];
                calls = Arrays.copyOf(calls, 2 * used);
            }
            token = used++;
        }
        calls[token] = call;
        return token;
    }

    /** Does not allocate. */
    void endDelivery() {
        if (Thread.currentThread() == deliveryThread && hasMadeCalls) {
            synchronized (this) {
                hasMadeCalls = false;
                ofThisDelivery.clear();
            }
        }
    }

    synchronized List<PendingCall<?>> takeAwaited() {
        List<PendingCall<?>> taken = new ArrayList<>();
        ofThisDelivery.removeIf(call -> call.mayBeAwaited() && taken.add(call));
        return taken;
    }

    /** Returns whether the {@link Watchdog} is to end. The next call then starts another. */
    synchronized boolean endWatchIfIdle() {
        isWatched = !ofThisDelivery.isEmpty();
        return !isWatched;
    }

    synchronized PendingCall<?> get(int token) {
        return calls[token];
    }

    /** Does not allocate. */
    synchronized void remove(int token) {
        calls[token] = null;
        free[freeCount++] = token;
    }
}
