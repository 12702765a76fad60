package io.libraft;

import java.util.Arrays;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;

/**
 * Takes the results of calls from the native half, many at once, and completes their futures.
 *
 * <p>Taking and completing are tasks of a first-in, first-out {@link ForkJoinPool} with one thread,
 * so a result needs no further thread switch. If a continuation waits for a {@code
 * CompletableFuture}, the pool runs the remaining tasks on a spare thread. The pool ends when no
 * call is pending, because a thread would keep the class loader in memory.
 */
final class Dispatcher {
    private volatile Handle queue;

    /** Null while idle. */
    private ForkJoinPool pool;

    /** The position of a call is its token. */
    private Pending<?>[] calls = new Pending<?>[16];

    /** The tokens below {@code used} that are free again. */
    private int[] free = new int[16];

    private int freeCount;
    private int used;

    /** Exists once a call was added. */
    Handle queue() {
        return queue;
    }

    /** Returns the token of the call. Remove it if the native half refuses the call. */
    synchronized int add(Pending<?> call) {
        if (pool == null) {
            start();
        }
        if (freeCount == 0 && used == calls.length) {
            free = new int[2 * used];
            calls = Arrays.copyOf(calls, 2 * used);
        }
        int token = freeCount > 0 ? free[--freeCount] : used++;
        calls[token] = call;
        return token;
    }

    synchronized Pending<?> remove(int token) {
        Pending<?> call = calls[token];
        calls[token] = null;
        free[freeCount++] = token;
        return call;
    }

    private void start() {
        if (queue == null) {
            queue = Native.call("Completions.create").readHandle();
        }
        ForkJoinPool fresh = new ForkJoinPool(1, Worker::new, null, true);
        fresh.execute(() -> take(fresh));
        pool = fresh;
    }

    private void take(ForkJoinPool own) {
        byte[] results = null;
        try {
            results = Native.take(queue.key(), Threads.IDLE_MS);
            ValueReader in = new ValueReader(results == null ? Bytes.NONE : results, null);
            while (in.hasMore()) {
                remove((int) in.readLong()).receive(in, own);
            }
        } finally {
            if (results != null || !endIfIdle()) {
                own.execute(() -> take(own));
            }
        }
    }

    private synchronized boolean endIfIdle() {
        if (freeCount < used) {
            return false;
        }
        pool.shutdown();
        pool = null;
        return true;
    }

    /** Unlike the pool's default, this inherits the context class loader. */
    private static final class Worker extends ForkJoinWorkerThread {
        Worker(ForkJoinPool pool) {
            super(pool);
            setName("libraft-dispatcher");
        }
    }
}
