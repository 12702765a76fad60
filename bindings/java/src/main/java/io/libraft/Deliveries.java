package io.libraft;

import java.lang.System.Logger.Level;
import java.lang.ref.Cleaner;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The delivery thread of a node. It takes completions and events from the native half, many at
 * once, and then completes futures and calls listeners, or lets the program's executor do that. It
 * ends when its node is closed. It does not refer to the {@link Node}, so a node that the program
 * forgets can be garbage-collected. A {@link Store} without a node of the program has one too.
 */
final class Deliveries implements Runnable {
    // The kinds of deliveries, as in `deliveries.rs`.
    private static final byte APPLIED = 0;
    private static final byte FAILED = 1;
    private static final byte BATCH = 2;
    private static final byte DONE = 3;
    private static final byte EVENT = 4;
    private static final byte RESULT = 5;
    private static final byte OUT_OF_MEMORY = 6;

    /** How long the thread waits when there is no memory. */
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private final long pointer;
    private final Cleaner.Cleanable collected;
    private final Executor executor;
    private final PendingCalls calls = new PendingCalls();
    private final Map<Long, GroupEvents> events = new ConcurrentHashMap<>();
    private final Thread thread;

    /**
     * Takes ownership of the pointer. Without an executor, the thread does everything itself.
     *
     * @param collected the action for a node that is collected before it is closed
     * @param name the end of the thread's name
     */
    Deliveries(long pointer, Cleaner.Cleanable collected, String name, Executor executor) {
        this.pointer = pointer;
        this.collected = collected;
        this.executor = executor;
        thread = new Thread(this, "libraft-delivery-" + name);
        thread.setDaemon(true);
        thread.start();
    }

    PendingCalls calls() {
        return calls;
    }

    boolean isCurrentThread() {
        return thread == Thread.currentThread();
    }

    /** Registers the events of a group, in place of those of an earlier group with the same id. */
    void listen(long groupId, GroupEvents groupEvents) {
        events.put(groupId, groupEvents);
    }

    void forget(long groupId, GroupEvents groupEvents) {
        events.remove(groupId, groupEvents);
    }

    /**
     * Waits until everything is delivered, once the node is closed. On the delivery thread this
     * returns at once, because the thread would wait for itself.
     */
    void join() {
        boolean interrupted = false;
        while (!isCurrentThread() && thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void run() {
        while (true) {
            byte[] chunk;
            try {
                chunk = take(pointer);
            } catch (OutOfMemoryError e) {
                // The native half keeps the chunk, or gives up a large result in the end.
                LockSupport.parkNanos(PAUSE_NANOS);
                continue;
            }
            if (chunk == null) {
                break;
            }
            handOver(chunk);
        }
        end();
    }

    /**
     * Called when the node is closed. After this, the node no longer keeps the class loader in
     * memory.
     */
    private void end() {
        free(pointer);
        try {
            collected.clean();
        } finally {
            OpenNodes.leave();
        }
    }

    private void handOver(byte[] chunk) {
        if (executor != null) {
            try {
                executor.execute(() -> deliver(chunk));
                return;
            } catch (Throwable e) {
                // Every call must complete, even if the executor refuses the task.
                LogThread.log(
                        Level.WARNING,
                        "the executor refused completions; this thread makes them",
                        e);
            }
        }
        deliver(chunk);
    }

    private void deliver(byte[] chunk) {
        try {
            FlatReader reader = new FlatReader(chunk);
            while (reader.hasMore()) {
                byte kind = reader.readByte();
                if (kind == EVENT) {
                    event(reader);
                } else {
                    complete(kind, reader);
                }
            }
        } catch (Throwable e) {
            // Futures catch what continuations throw, so this is a bug, or there is no memory. The
            // thread must continue.
            LogThread.log(Level.ERROR, "completions were lost", e);
        }
    }

    private void complete(byte kind, FlatReader reader) {
        PendingCall<?> call = calls.take(reader.readInt());
        switch (kind) {
            case APPLIED, DONE, BATCH -> call.succeed(reader);
            case RESULT -> {
                // Even if the result cannot be decoded, the next delivery must be found.
                int end = reader.readInt() + reader.position();
                call.succeed(reader);
                reader.advance(end - reader.position());
            }
            case OUT_OF_MEMORY -> call.fail(new OutOfMemoryError());
            case FAILED -> call.fail(reader);
            default -> throw new AssertionError("there is no delivery of kind " + kind);
        }
    }

    private void event(FlatReader reader) {
        GroupEvents groupEvents = events.get(reader.readLong());
        long start = reader.readLong();
        GroupEvents.Event event = EventReader.read(reader);
        // The group may have been started again since.
        if (groupEvents != null && groupEvents.start == start) {
            groupEvents.deliver(event);
        }
    }

    private static native byte[] take(long pointer);

    private static native void free(long pointer);
}
