package io.libraft;

import java.lang.System.Logger.Level;
import java.security.AccessController;
import java.security.PrivilegedAction;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;

/**
 * What the nodes of this class loader share while at least one of them is open: the thread of the
 * log, and a shutdown hook. When the JVM shuts down, the hook closes the nodes that are still open.
 * So callbacks end before the JVM does, and the next start finds a clean log. The hook is not
 * needed for safety: everything that was acknowledged is durable.
 *
 * <p>A store without a {@link Node} counts as a node, but the hook leaves it open. Hooks run
 * concurrently, and those of the program still need the store to finish requests and to unlock.
 *
 * <p>All of this ends with the last node. A thread or a hook that stayed would keep the class
 * loader in memory, and with it an application that its container has stopped.
 */
final class OpenNodes {
    /** How long the shutdown of the JVM waits for callbacks that block. */
    private static final long WAIT_MS = 2_000;

    private static final Set<Node> NODES = Collections.newSetFromMap(new WeakHashMap<>());

    /** How many nodes are open, or are being opened. */
    private static int count;

    /** Null while no node is open. */
    private static LogThread log;

    /** Null while no node is open, if it is turned off, or if the JVM is shutting down. */
    private static Thread hook;

    private OpenNodes() {}

    /** Called before a node is opened. For each call, {@link #leave} must be called once. */
    static synchronized LogThread enter() {
        if (count == 0) {
            log = new LogThread();
            hook = addHook();
        } else {
            log.listen();
        }
        count++;
        return log;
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

    static void add(Node node) {
        synchronized (NODES) {
            NODES.add(node);
        }
    }

    /**
     * Creates a thread for all nodes. The first node may belong to another application than the
     * last one. So the thread must not inherit anything from its creator: no class loader, no
     * thread locals and no access control context.
     */
    @SuppressWarnings("removal") // Threads take their context from here as long as there is one.
    static Thread thread(Runnable body, String name) {
        PrivilegedAction<Thread> make =
                () -> {
                    Thread thread = new Thread(null, body, name, 0, false);
                    thread.setContextClassLoader(OpenNodes.class.getClassLoader());
                    thread.setDaemon(true);
                    return thread;
                };
        return AccessController.doPrivileged(make);
    }

    private static Thread addHook() {
        if ("false".equals(System.getProperty("io.libraft.shutdownHook"))) {
            return null;
        }
        Thread thread = thread(OpenNodes::closeAll, "libraft-shutdown");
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

    private static void closeAll() {
        List<Node> nodes;
        synchronized (NODES) {
            nodes = new ArrayList<>(NODES);
        }
        Runnable closeEach = () -> nodes.forEach(OpenNodes::close);
        Thread closer = new Thread(closeEach, "libraft-closer");
        closer.setDaemon(true);
        nodes.forEach(Node::beginClose);
        closer.start();
        try {
            closer.join(WAIT_MS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void close(Node node) {
        try {
            node.closeNative();
        } catch (LibraftException e) {
            LogThread.log(Level.WARNING, "a node could not be closed cleanly", e);
        }
    }
}
