package io.libraft;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Makes a call that blocks in native code or on a monitor. A virtual thread would hold its carrier
 * meanwhile, so it parks while a platform thread makes the call. Interrupts do not end the wait.
 */
final class Blocking {
    /** {@code Thread.isVirtual}, or null if this version of Java does not have it. */
    private static final MethodHandle IS_VIRTUAL = findIsVirtual();

    /** Short, because an idle thread keeps the class loader in memory. */
    private static final long KEEP_ALIVE_MS = 100;

    /** Unbounded, or calls would wait for each other. The threads are daemons, like the callers. */
    private static final Executor THREADS =
            new ThreadPoolExecutor(
                    0,
                    Integer.MAX_VALUE,
                    KEEP_ALIVE_MS,
                    TimeUnit.MILLISECONDS,
                    new SynchronousQueue<>(),
                    task -> new Thread(task, "libraft-blocking"));

    /** A call with a result. */
    interface Call<T, E extends Exception> {
        T make() throws E;
    }

    /** A call without a result. */
    interface Action<E extends Exception> {
        void make() throws E;
    }

    private Blocking() {}

    /** The caller must not hold a monitor, which pins the carrier before Java 24. */
    static <T, E extends Exception> T call(Call<T, E> call) throws E {
        return isOnVirtualThread() ? new Handover<>(call).await() : call.make();
    }

    static <E extends Exception> void run(Action<E> action) throws E {
        if (!isOnVirtualThread()) {
            action.make();
            return;
        }
        call(
                () -> {
                    action.make();
                    return null;
                });
    }

    private static boolean isOnVirtualThread() {
        try {
            return IS_VIRTUAL != null && (boolean) IS_VIRTUAL.invokeExact(Thread.currentThread());
        } catch (Throwable e) {
            // Linking the handle needs memory. The call is correct on any thread.
            return false;
        }
    }

    private static MethodHandle findIsVirtual() {
        try {
            return MethodHandles.publicLookup()
                    .findVirtual(Thread.class, "isVirtual", MethodType.methodType(boolean.class));
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }

    /** One call, and its result. Waiting does not allocate, so a full heap loses no result. */
    private static final class Handover<T, E extends Exception> implements Runnable {
        private final Thread caller = Thread.currentThread();
        private final Call<T, E> call;
        private T result;
        private Throwable error;
        private volatile boolean isDone;

        Handover(Call<T, E> call) {
            this.call = call;
        }

        @Override
        public void run() {
            try {
                Thread.currentThread().setContextClassLoader(caller.getContextClassLoader());
                result = call.make();
            } catch (Throwable e) {
                error = e;
            }
            isDone = true;
            LockSupport.unpark(caller);
        }

        @SuppressWarnings("unchecked") // The call throws only E and unchecked exceptions.
        T await() throws E {
            try {
                THREADS.execute(this);
            } catch (OutOfMemoryError e) {
                // A pinned carrier is better than a node that cannot be closed.
                return call.make();
            }
            boolean interrupted = false;
            while (!isDone) {
                LockSupport.park(this);
                interrupted |= Thread.interrupted();
            }
            if (interrupted) {
                caller.interrupt();
            }
            if (error instanceof Error fatal) {
                throw fatal;
            }
            if (error != null) {
                throw (E) error;
            }
            return result;
        }
    }
}
