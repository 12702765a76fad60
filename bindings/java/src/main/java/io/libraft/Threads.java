package io.libraft;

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
     * loader and no thread locals.
     */
    static Thread create(Runnable body, String name, ClassLoader loader) {
        Thread thread = new Thread(null, body, name, 0, false);
        thread.setContextClassLoader(loader);
        thread.setDaemon(true);
        return thread;
    }

    /**
     * Makes a call that blocks in native code. A virtual thread would hold its carrier meanwhile,
     * so it parks while a platform thread makes the call.
     */
    static <T> T unpinned(Supplier<T> call) {
        if (!Thread.currentThread().isVirtual()) {
            return call.get();
        }
        Pending<T> result = new Pending<>(null, null, null);
        result.completeAsync(call, SHARED);
        return result.block();
    }
}
