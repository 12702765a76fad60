package io.libraft;

import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;

/**
 * The delivery thread of a node, and the watchdog that replaces it when the program blocks it. The
 * program may be waiting for a later delivery in a way that no future of libraft can refuse:
 * through {@code allOf}, a lock, or the shutdown hooks that {@code System.exit} runs.
 *
 * <p>One thread is <em>active</em> at a time. One that was replaced ends when the program returns.
 */
final class DeliveryThreads {
    static final String STALL =
            "continuations or listeners block all delivery threads, so no call completes: move that"
                    + " code to an executor";
    private static final String REPLACEMENT =
            "a continuation or a listener has delayed all calls for a second, so a new delivery"
                    + " thread takes over: move that code to an executor";

    private static final long PERIOD_MS = 250;

    /** Periods are counted, so that a pause of the whole process replaces no thread. */
    private static final int PERIODS_MAX = 4;

    /** The period in a <em>convoy</em>: the deliveries behind a blocked one often block as well. */
    private static final long CONVOY_PERIOD_MS = 2;

    /** A convoy ends with its first thread, or after this many periods without a replacement. */
    private static final int CONVOY_PERIODS = 250;

    private static final int REPLACED_MAX = 256;

    /** How many nested completions are noted without an allocation. */
    private static final int USUAL_DEPTH = 16;

    /** The part of a delivery that runs code of the program. It reads no native memory. */
    interface Delivery {
        void finish();
    }

    private final String name;
    private final Runnable loop;
    private final Thread watchdog;
    private volatile Worker active;
    private volatile boolean isStalled;

    /** How many replaced threads are still in the program. */
    private int replaced;

    /** How many deliveries the active threads have begun to finish. */
    private long count;

    /** What a successor must do first. Null unless the active thread is finishing a delivery. */
    private Runnable rest;

    /**
     * @param name the end of the threads' names
     * @param loop makes deliveries while {@link #isActive}, and until there will be no more
     */
    DeliveryThreads(String name, Runnable loop) {
        this.name = name;
        this.loop = loop;
        active = new Worker(loop);
        watchdog = new Thread(this::watch, "libraft-watchdog-" + name);
        watchdog.setDaemon(true);
    }

    /** If the second thread cannot be started, the watchdog finds none alive, and ends. */
    synchronized void start() {
        watchdog.start();
        active.start();
    }

    /** Whether this is a delivery thread of any node. */
    static boolean isOnAny() {
        return Thread.currentThread() instanceof Worker;
    }

    /** Keeps an interrupt that the program has left on a delivery thread from its next code. */
    static void clearInterrupt() {
        if (isOnAny()) {
            Thread.interrupted();
        }
    }

    /** Notes a future whose dependents this thread runs, so that a successor can run the others. */
    static void beginCompleting(CompletableFuture<?> future) {
        if (Thread.currentThread() instanceof Worker worker) {
            worker.note(future);
            worker.depth++;
        }
    }

    static void endCompleting() {
        if (Thread.currentThread() instanceof Worker worker) {
            worker.depth--;
            worker.note(null);
        }
    }

    /** Whether the active thread is blocked, and cannot be replaced. */
    boolean isStalled() {
        return isStalled;
    }

    boolean isActive() {
        return Thread.currentThread() == active;
    }

    /**
     * Finishes a delivery on any thread, without allocating. Returns false if this thread was
     * replaced meanwhile: its successor then runs {@code remainder}.
     */
    boolean finish(Delivery delivery, Runnable remainder) {
        boolean isWatched = isActive() && enter(remainder);
        clearInterrupt();
        try {
            delivery.finish();
        } catch (Throwable e) {
            // Futures catch what continuations throw, so this is a bug.
            LogThread.log(Level.ERROR, "a completion or an event was lost", e);
        }
        return !isWatched || leave();
    }

    /** Returns false within another delivery, where an executor may run its tasks. */
    private synchronized boolean enter(Runnable remainder) {
        if (rest != null || !isActive()) {
            return false;
        }
        rest = remainder;
        count++;
        return true;
    }

    private synchronized boolean leave() {
        if (isActive()) {
            rest = null;
        } else {
            replaced--;
        }
        return isActive();
    }

    /** Waits until the loop ends or stalls, but not for replaced threads, nor for this one. */
    void join() {
        if (!isActive()) {
            Blocking.run(this::awaitEnd);
        }
    }

    private void awaitEnd() {
        boolean interrupted = false;
        while (watchdog.isAlive() && !isStalled) {
            try {
                watchdog.join(PERIOD_MS);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private void watch() {
        long seen = runningDelivery();
        int periods = 0;
        Thread firstOfConvoy = null;
        int convoyPeriods = 0;
        while (active.isAlive()) {
            try {
                Thread watched = active;
                boolean isConvoy = convoyPeriods > 0 && firstOfConvoy.isAlive();
                convoyPeriods = isConvoy ? convoyPeriods - 1 : 0;
                watched.join(isConvoy ? CONVOY_PERIOD_MS : PERIOD_MS);
                long running = runningDelivery();
                periods = running != 0 && running == seen ? Math.min(periods + 1, PERIODS_MAX) : 0;
                seen = running;
                boolean wasStalled = isStalled;
                boolean isReplaced = periods == PERIODS_MAX && replace(running);
                isStalled = periods == PERIODS_MAX && !isConvoy && runningDelivery() == running;
                if (isReplaced) {
                    firstOfConvoy = isConvoy ? firstOfConvoy : watched;
                    convoyPeriods = CONVOY_PERIODS;
                }
                if (isReplaced && !isConvoy) {
                    report(watched, Level.WARNING, REPLACEMENT);
                } else if (isStalled && !wasStalled) {
                    report(watched, Level.ERROR, STALL);
                }
            } catch (InterruptedException e) {
                // It ends only with the loop.
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
    }

    /** The number of the delivery that the active thread is finishing, or 0. */
    private synchronized long runningDelivery() {
        return rest == null ? 0 : count;
    }

    /** Changes nothing if that delivery has ended, or if no thread can be started. */
    private synchronized boolean replace(long delivery) {
        if (runningDelivery() != delivery || replaced == REPLACED_MAX) {
            return false;
        }
        Runnable remainder = rest;
        try {
            int depth = active.depth;
            CompletableFuture<?>[] completing = Arrays.copyOf(active.completing, depth);
            Delivery dependents = () -> runDependents(completing);
            Worker successor = new Worker(() -> succeed(dependents, remainder));
            successor.start();
            active = successor;
        } catch (OutOfMemoryError e) {
            return false;
        }
        rest = null;
        replaced++;
        return true;
    }

    private void succeed(Delivery dependents, Runnable remainder) {
        synchronized (this) {
            // `replace` holds the lock until this is true.
            assert isActive();
        }
        if (finish(dependents, remainder)) {
            remainder.run();
            loop.run();
        }
    }

    /** Completing a future again runs those of its dependents that have not begun. */
    private static void runDependents(CompletableFuture<?>[] futures) {
        for (CompletableFuture<?> future : futures) {
            beginCompleting(future);
        }
        for (int i = futures.length - 1; i >= 0; i--) {
            boolean isDone = futures[i] != null && futures[i].isDone();
            if (isDone && futures[i] instanceof Pending<?> pending) {
                pending.completeAgain();
            } else if (isDone && futures[i] instanceof CallFuture<?> call) {
                call.completeAgain();
            }
            endCompleting();
        }
    }

    private static void report(Thread blocked, Level level, String message) {
        Throwable where = new Throwable(blocked.getName() + " is here");
        where.setStackTrace(blocked.getStackTrace());
        // The log handler may be what blocks.
        OpenNodes.thread(() -> LogThread.log(level, message, where), "libraft-log").start();
    }

    private final class Worker extends Thread {
        /** Outermost first. Only this thread writes these two. */
        volatile CompletableFuture<?>[] completing = new CompletableFuture<?>[USUAL_DEPTH];

        volatile int depth;

        Worker(Runnable body) {
            super(body, "libraft-shared-" + name);
            setDaemon(true);
        }

        void note(CompletableFuture<?> future) {
            try {
                if (depth >= completing.length) {
                    completing = Arrays.copyOf(completing, 2 * depth);
                }
                completing[depth] = future;
            } catch (OutOfMemoryError e) {
                // Only a successor would miss the note.
            }
        }
    }
}
