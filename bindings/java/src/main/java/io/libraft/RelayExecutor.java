package io.libraft;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs many short tasks with few thread switches, and lets none wait for one that blocks: while a
 * task waits, one thread is on its way, and only one.
 */
final class RelayExecutor implements Executor {
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicBoolean isThreadOnItsWay = new AtomicBoolean();
    private final Executor threads;

    /** Takes its threads from a pool that has no limit. */
    RelayExecutor(Executor threads) {
        this.threads = threads;
    }

    @Override
    public void execute(Runnable task) {
        tasks.add(task);
        callThread();
    }

    private void callThread() {
        if (tasks.isEmpty() || isThreadOnItsWay.get() || isThreadOnItsWay.getAndSet(true)) {
            return;
        }
        boolean isCalled = false;
        try {
            threads.execute(this::work);
            isCalled = true;
        } finally {
            if (!isCalled) {
                isThreadOnItsWay.set(false);
            }
        }
    }

    private void work() {
        isThreadOnItsWay.set(false);
        for (Runnable task = tasks.poll(); task != null; task = tasks.poll()) {
            try {
                callThread();
            } finally {
                // An earlier task may have left an interrupt.
                Thread.interrupted();
                task.run();
            }
        }
    }
}
