package io.libraft;

import java.lang.System.Logger.Level;
import java.lang.ref.Cleaner;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * The delivery thread of a node. It takes completions and events from the native half, many at
 * once, and then completes futures and calls listeners, or lets the program's executor do that. It
 * ends when its node is closed. It does not refer to the {@link Node}, so a node that the program
 * forgets can be garbage-collected. A {@link Store} without a node of the program has one too.
 *
 * <p>No delivery is lost when the heap is full: see {@link Shortage}. They wait in native memory.
 */
final class Deliveries implements Runnable {
    // The kinds of deliveries, as in `deliveries.rs`.
    private static final byte RESULT = 0;
    private static final byte FAILED = 1;
    private static final byte EVENT = 2;

    /** A delivery that takes longer fails the node's health. */
    private static final long STALL_SECONDS = 5;

    private final long pointer;
    private final Cleaner.Cleanable collected;
    private final Executor executor;
    private final PendingCalls calls;
    private final Map<Long, GroupEvents> events = new ConcurrentHashMap<>();
    private final Thread thread;

    /** When the thread has taken the deliveries that it is making; 0 while it waits for more. */
    private volatile long busySinceNanos;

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
        calls = new PendingCalls(thread);
        // Loads `Watchdog` now, since a call may later find the heap full.
        isCurrentThread();
        thread.setDaemon(true);
        thread.start();
    }

    PendingCalls calls() {
        return calls;
    }

    boolean isCurrentThread() {
        return Watchdog.isOn(thread);
    }

    /** Adds a stall of this thread, which the native half cannot see. */
    Health addStall(Health health) {
        long since = busySinceNanos;
        long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - since);
        if (since == 0 || seconds < STALL_SECONDS) {
            return health;
        }
        List<String> problems = new ArrayList<>(health.problems());
        problems.add(
                "continuations or listeners have occupied the thread "
                        + thread.getName()
                        + " for "
                        + seconds
                        + " s, and other calls do not complete meanwhile");
        return new Health(false, health.canStop(), List.copyOf(problems));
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
        if (!isCurrentThread()) {
            Blocking.run(this::awaitEnd);
        }
    }

    private void awaitEnd() {
        boolean interrupted = false;
        while (thread.isAlive()) {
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
            try {
                Chunk chunk = new Chunk();
                if (!chunk.fill()) {
                    break;
                }
                busySinceNanos = System.nanoTime();
                handOver(chunk);
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
            busySinceNanos = 0;
        }
        end();
    }

    /**
     * Called when the node is closed. After this, the node no longer keeps the class loader in
     * memory.
     */
    private void end() {
        try {
            free(pointer);
            collected.clean();
        } finally {
            OpenNodes.leave();
        }
    }

    private void handOver(Chunk chunk) {
        if (executor == null) {
            chunk.run();
            return;
        }
        try {
            executor.execute(chunk);
        } catch (Throwable e) {
            // Every call must complete, even if the executor refuses the task.
            chunk.run();
            LogThread.log(
                    Level.WARNING, "the executor refused completions; this thread made them", e);
        }
    }

    /** Makes one delivery. If this runs out of memory, it has had no effect. */
    private void deliver(FlatReader reader) {
        byte kind = reader.readByte();
        if (kind == EVENT) {
            event(reader);
            return;
        }
        int token = reader.readInt();
        PendingCall<?> call = calls.get(token);
        switch (kind) {
            case RESULT -> call.succeed(reader);
            case FAILED -> call.fail(reader);
            default -> throw new AssertionError("there is no delivery of kind " + kind);
        }
        calls.remove(token);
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

    /** Deliveries in native memory, each behind its length. Running it makes and frees them. */
    private final class Chunk implements Runnable {
        private ByteBuffer bytes;

        /** Waits for deliveries. Returns false if there will be no more. */
        synchronized boolean fill() {
            bytes = take(pointer);
            return bytes != null;
        }

        /** An executor that has refused a task may run it nevertheless. */
        private synchronized ByteBuffer claim() {
            ByteBuffer claimed = bytes;
            bytes = null;
            return claimed;
        }

        @Override
        public void run() {
            ByteBuffer claimed = claim();
            int position = 0;
            while (claimed != null) {
                try {
                    if (position == claimed.capacity()) {
                        // A reader that outlived its delivery would fail, not read freed memory.
                        release(claimed.limit(0));
                        return;
                    }
                    int start = position + Integer.BYTES;
                    int end = start + claimed.order(ByteOrder.LITTLE_ENDIAN).getInt(position);
                    deliverOrLog(new FlatReader(claimed, start, end));
                    position = end;
                    calls.endDelivery();
                } catch (Error e) {
                    Shortage.pauseAfter(e);
                }
            }
        }

        private void deliverOrLog(FlatReader reader) {
            try {
                deliver(reader);
            } catch (Throwable e) {
                if (Shortage.caused(e)) {
                    throw e;
                }
                // Futures catch what continuations throw, so this is a bug.
                LogThread.log(Level.ERROR, "a completion or an event was lost", e);
            }
        }
    }

    private static native ByteBuffer take(long pointer);

    private static native void release(ByteBuffer chunk);

    private static native void free(long pointer);
}
