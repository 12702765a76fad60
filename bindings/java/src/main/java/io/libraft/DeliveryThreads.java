package io.libraft;

import java.lang.System.Logger.Level;

/**
 * The delivery thread of a node, and the watchdog that replaces it when the program blocks it. The
 * program may be waiting for a later delivery in a way that no future of libraft can refuse: through
 * {@code allOf}, a lock, or the shutdown hooks that {@code System.exit} runs.
 *
 * <p>One thread is <em>active</em> at a time. One that was replaced ends when the program returns.
 */
final class DeliveryThreads {
    private static final long PERIOD_MS = 250;

    /** Periods are counted, so that a pause of the whole process replaces no thread. */
    private static final int PERIODS_MAX = 4;

    /** The part of a delivery that runs code of the program. It reads no native memory. */
    interface Delivery {
        void finish();
    }

    private final String name;
    private final Runnable loop;
    private final Thread watchdog;
    private volatile Thread active;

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

    boolean isActive() {
        return Thread.currentThread() == active;
    }

    /**
     * Finishes a delivery on any thread, without allocating. Returns false if this thread was
     * replaced meanwhile: its successor then runs {@code remainder}.
     */
    boolean finish(Delivery delivery, Runnable remainder) {
        boolean isWatched = isActive() && enter(remainder);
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
        }
        return isActive();
    }

    /** Waits for the end of the loop, but not for replaced threads, nor for this one. */
    void join() {
        if (!isActive()) {
            Blocking.run(this::awaitEnd);
        }
    }

    private void awaitEnd() {
        boolean interrupted = false;
        while (watchdog.isAlive()) {
            try {
                watchdog.join();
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
        while (active.isAlive()) {
            try {
                Thread watched = active;
                watched.join(PERIOD_MS);
                long running = runningDelivery();
                periods = running != 0 && running == seen ? periods + 1 : 0;
                seen = running;
                if (periods >= PERIODS_MAX && replace(running)) {
                    report(watched);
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
        if (runningDelivery() != delivery) {
            return false;
        }
        Runnable remainder = rest;
        Thread successor = new Worker(() -> succeed(remainder));
        successor.start();
        active = successor;
        rest = null;
        return true;
    }

    private void succeed(Runnable remainder) {
        synchronized (this) {
            // `replace` holds the lock until this is true.
            assert isActive();
        }
        remainder.run();
        loop.run();
    }

    private static void report(Thread blocked) {
        Throwable where = new Throwable(blocked.getName() + " is here");
        where.setStackTrace(blocked.getStackTrace());
        String message =
                "a continuation or a listener has delayed all calls for a second, so a new delivery"
                        + " thread takes over: move that code to an executor";
        // The log handler may be what blocks.
        OpenNodes.thread(() -> LogThread.log(Level.WARNING, message, where), "libraft-log").start();
    }

    private final class Worker extends Thread {
        Worker(Runnable body) {
            super(body, "libraft-delivery-" + name);
            setDaemon(true);
        }
    }
}
