package io.libraft;

import java.lang.System.Logger.Level;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Ends a wait of the delivery thread for a future that libraft has not made, such as the result of
 * {@code allOf}. Such a future cannot refuse the wait, and its {@code join} ignores interrupts. So
 * the calls that the waiting code has made fail instead, if anything depends on them.
 *
 * <p>It has a thread only while code on the delivery thread makes calls.
 */
final class Watchdog extends Thread {
    private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Thread deliveryThread;
    private final PendingCalls calls;

    private Watchdog(Thread deliveryThread, PendingCalls calls) {
        super("libraft-watchdog");
        setDaemon(true);
        this.deliveryThread = deliveryThread;
        this.calls = calls;
    }

    /** Whether this is that thread, or its watchdog, which runs the program's error handlers. */
    static boolean isOn(Thread deliveryThread) {
        Thread current = currentThread();
        return current == deliveryThread
                || current instanceof Watchdog watchdog && watchdog.deliveryThread == deliveryThread;
    }

    /** Returns false if there is no thread to be had. */
    static boolean watch(Thread deliveryThread, PendingCalls calls) {
        try {
            new Watchdog(deliveryThread, calls).start();
            return true;
        } catch (OutOfMemoryError e) {
            return false;
        }
    }

    @Override
    public void run() {
        Object lastWait = null;
        while (true) {
            try {
                LockSupport.parkNanos(PERIOD_NANOS);
                Object wait = waitForFuture();
                if (wait != null && wait == lastWait && !isInHttpClient()) {
                    fail(calls.takeAwaited());
                }
                lastWait = wait;
                if (calls.endWatchIfIdle()) {
                    return;
                }
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
    }

    /** An object that identifies the delivery thread's wait for a future; null if there is none. */
    private Object waitForFuture() {
        Object blocker = LockSupport.getBlocker(deliveryThread);
        return blocker instanceof CompletableFuture.AsynchronousCompletionTask ? blocker : null;
    }

    /** Its synchronous calls wait for a future too, which needs no delivery. */
    private boolean isInHttpClient() {
        return Arrays.stream(deliveryThread.getStackTrace())
                .anyMatch(frame -> "java.net.http".equals(frame.getModuleName()));
    }

    private void fail(List<PendingCall<?>> awaited) {
        if (awaited.isEmpty()) {
            return;
        }
        Throwable where = new Throwable(deliveryThread.getName() + " waits here");
        where.setStackTrace(deliveryThread.getStackTrace());
        String message = "the delivery thread waits for a future, so the calls that it has made fail";
        LogThread.log(Level.ERROR, message, where);
        for (PendingCall<?> call : awaited) {
            boolean hasNoEffect = call.isRead() || call.isGrant();
            call.report(null, Pending.deadlock(hasNoEffect ? Outcome.REJECTED : Outcome.UNKNOWN));
        }
    }
}
