package io.libraft;

import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;

/**
 * The pending calls of a node. The native half identifies each by its token, which is a position in
 * this table.
 */
final class PendingCalls {
    private static final int NO_TOKEN = -1;

    private PendingCall<?>[] calls = new PendingCall<?>[256];

    /** The slots below {@code used} that are free again. Has room for all slots. */
    private int[] free = new int[256];

    private int freeCount;
    private int used;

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

    synchronized PendingCall<?> get(int token) {
        return calls[token];
    }

    /** Does not allocate. */
    synchronized void remove(int token) {
        calls[token] = null;
        free[freeCount++] = token;
    }
}
