package io.libraft;

/**
 * What the nodes of this class loader share while at least one of them is open: the thread of the
 * log, and a shutdown hook. When the JVM shuts down, the hook closes the nodes that are still open.
 * So callbacks end before the JVM does, and the next start finds a clean log. The hook is not
 * needed for safety: everything that was acknowledged is durable.
 *
 * <p>A store or a client without a {@link Node} counts as a node, but the hook leaves it open.
 * Hooks run concurrently, and those of the program still need it to finish requests and to unlock.
 *
 * <p>All of this ends with the last node. A thread or a hook that stayed would keep the class
 * loader in memory, and with it an application that its container has stopped.
 */
final class OpenNodes {
    /** The runtime that opens nodes. */
    static final Handle CLOSED_AT_EXIT = Native.call("Runtime.create").readHandle();

    /** The runtime that opens stores and clients. */
    static final Handle LEFT_OPEN = Native.call("Runtime.create").readHandle();

    /** How many nodes are open, or are being opened. */
    private static int count;

    /** Null while no node is open. */
    private static LogThread log;

    /** Null while no node is open, if it is turned off, or if the JVM is shutting down. */
    private static Thread hook;

    private OpenNodes() {}

    /** Called before a node is opened, and followed by {@link #leave}. Returns the log origin. */
    static synchronized long enter() {
        if (count == 0) {
            log = new LogThread();
            hook = addHook();
        } else {
            log.listen();
        }
        count++;
        return log.origin();
    }

    /** Called when a node is closed, or could not be opened. */
    static void leave() {
        LogThread last;
        synchronized (OpenNodes.class) {
            count--;
            if (count > 0) {
                return;
            }
            removeHook();
            last = log;
            log = null;
        }
        last.end();
    }

    static synchronized void updateLogLevel() {
        if (log != null) {
            log.listen();
        }
    }

    private static Thread addHook() {
        if ("false".equals(System.getProperty("io.libraft.shutdownHook"))) {
            return null;
        }
        Runnable exit = () -> Native.call("Runtime.exit", CLOSED_AT_EXIT);
        Thread thread = Threads.create(exit, "libraft-shutdown", OpenNodes.class.getClassLoader());
        try {
            Runtime.getRuntime().addShutdownHook(thread);
            return thread;
        } catch (IllegalStateException e) {
            // The JVM is shutting down already, so the program must close its node itself.
            return null;
        }
    }

    private static void removeHook() {
        if (hook == null) {
            return;
        }
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
        } catch (IllegalStateException e) {
            // The JVM is shutting down, and the hook is running.
        }
        hook = null;
    }
}
