package io.libraft;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Ends a wait of the delivery thread for a future that libraft has not made, such as the result of
 * {@code allOf}. Such a future cannot refuse the wait, and its {@code join} ignores interrupts. So
 * the calls that the waiting code has made fail instead.
 *
 * <p>It has a thread only while code on the delivery thread makes calls.
 */
final class Watchdog implements Runnable {
    private static final long PERIOD_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Thread deliveryThread;
    private final PendingCalls calls;

    Watchdog(Thread deliveryThread, PendingCalls calls) {
        this.deliveryThread = deliveryThread;
        this.calls = calls;
    }

    /** Returns false if there is no thread to be had. */
    boolean start() {
        try {
            Thread thread = new Thread(this, "libraft-watchdog");
            thread.setDaemon(true);
            thread.start();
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
                if (wait != null && wait == lastWait) {
                    fail(calls.takeThoseOfThisDelivery());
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
