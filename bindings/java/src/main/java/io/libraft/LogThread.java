package io.libraft;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;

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

    private final long pointer;
    private final Thread thread;

    /** Starts to receive log records. */
    LogThread() {
        Shortage.prepare();
        pointer = FlatReader.answer(NativeLog.open()).readLong();
        thread = OpenNodes.thread(this, "libraft-log");
        try {
            listen();
            thread.start();
        } catch (Throwable e) {
            NativeLog.end(pointer);
            NativeLog.free(pointer);
            throw e;
        }
    }

    /** The native half's pointer for this log, valid until {@link #end}. */
    long pointer() {
        return pointer;
    }

    /** Applies the current level of the logger. Must not be called after {@link #end}. */
    void listen() {
        int level = LEVELS.length - 1;
        while (level > 0 && !LOGGER.isLoggable(LEVELS[level])) {
            level--;
        }
        FlatReader.answer(NativeLog.listen(pointer, level));
    }

    /** Ends the thread once it has passed on all records, and waits for that for a limited time. */
    void end() {
        FlatReader.answer(NativeLog.end(pointer));
        if (thread == Thread.currentThread()) {
            return;
        }
        try {
            Blocking.run(() -> thread.join(WAIT_MS));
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
        while (true) {
            try {
                byte[] records = NativeLog.take(pointer);
                if (records == null) {
                    break;
                }
                logAll(new FlatReader(records));
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
        NativeLog.free(pointer);
    }

    private static void logAll(FlatReader records) {
        while (records.hasMore()) {
            Level level = LEVELS[records.readInt()];
            String part = records.readText();
            // A handler may have left an interrupt.
            Thread.interrupted();
            log(level, part + ": " + records.readText(), null);
        }
    }
}
