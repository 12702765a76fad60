package io.libraft;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Passes the library's log records to the {@link Logger} named {@code io.libraft}, while nodes are
 * open. It has a thread of its own, so that a log handler that blocks delays nothing else.
 */
final class LogThread implements Runnable {
    private static final Logger LOGGER = System.getLogger("io.libraft");

    /** How long closing a node waits for log handlers that block. */
    private static final long WAIT_MS = 1_000;

    /** The levels, by the core's numbers. */
    private static final Level[] LEVELS = {
        Level.OFF, Level.ERROR, Level.WARNING, Level.INFO, Level.DEBUG, Level.TRACE
    };

    private final Handle queue = Native.call("Log.create").readHandle();
    private final CountDownLatch ended = new CountDownLatch(1);

    /** Starts to receive log records. */
    LogThread() {
        listen();
        Threads.create(this, "libraft-log", LogThread.class.getClassLoader()).start();
    }

    /** The records of a node that is opened with this number go only to this queue. */
    long origin() {
        return Native.call("Log.origin", queue).readLong();
    }

    /** Applies the current level of the logger. */
    void listen() {
        int level = LEVELS.length - 1;
        while (level > 0 && !LOGGER.isLoggable(LEVELS[level])) {
            level--;
        }
        Native.call("Log.set_level", queue, level);
    }

    /** Ends the thread once it has passed on all records, and waits for that for a limited time. */
    void end() {
        Native.call("Log.close", queue);
        try {
            ended.await(WAIT_MS, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Logs a message of the Java half. */
    static void log(Level level, String message, Throwable error) {
        try {
            LOGGER.log(level, message, error);
        } catch (Throwable e) {
            // The log handler is broken, so there is no way to report this.
        }
    }

    @Override
    public void run() {
        int count;
        do {
            ValueReader records = Native.call("Log.take", queue);
            count = records.readCount();
            while (records.hasMore()) {
                records.readCount();
                // A handler may have left an interrupt.
                Thread.interrupted();
                log(LEVELS[(int) records.readLong()], records.readString(), null);
            }
        } while (count > 0);
        ended.countDown();
    }
}
