package io.libraft;

import java.lang.reflect.Method;
import java.security.AccessController;
import java.security.PrivilegedAction;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** The daemon threads of the Java half. */
final class Threads {
    /** How long an idle thread lives, and keeps the class loader in memory. */
    static final long IDLE_MS = 1_000;

    static final Executor SHARED = pool("libraft-task", Threads.class.getClassLoader());

    /** {@code Thread.isVirtual}, or null if this version of Java does not have it. */
    private static final Method IS_VIRTUAL = findIsVirtual();

    private Threads() {}

    /** Unbounded, so that no task waits for one that blocks. */
    static Executor pool(String name, ClassLoader loader) {
        return new ThreadPoolExecutor(
                0,
                Integer.MAX_VALUE,
                IDLE_MS,
                TimeUnit.MILLISECONDS,
                new SynchronousQueue<>(),
                task -> create(task, name, loader));
    }

    /**
     * A thread may outlive the application that causes its start. So it inherits nothing: no class
     * loader, no thread locals and no access control context.
     */
    @SuppressWarnings("removal") // Threads take their context from here as long as there is one.
    static Thread create(Runnable body, String name, ClassLoader loader) {
        PrivilegedAction<Thread> create = () -> new Thread(null, body, name, 0, false);
        Thread thread = AccessController.doPrivileged(create);
        thread.setContextClassLoader(loader);
        thread.setDaemon(true);
        return thread;
    }

    /**
     * Makes a call that blocks in native code. A virtual thread would hold its carrier meanwhile,
     * so it parks while a platform thread makes the call.
     */
    static <T> T unpinned(Supplier<T> call) {
        if (!isVirtual()) {
            return call.get();
        }
        Pending<T> result = new Pending<>(null, null, null);
        result.completeAsync(call, SHARED);
        return result.block();
    }

    private static boolean isVirtual() {
        try {
            return IS_VIRTUAL != null && (boolean) IS_VIRTUAL.invoke(Thread.currentThread());
        } catch (ReflectiveOperationException preview) {
            return false;
        }
    }

    private static Method findIsVirtual() {
        try {
            return Thread.class.getMethod("isVirtual");
        } catch (NoSuchMethodException e) {
            return null;
        }
    }
}
