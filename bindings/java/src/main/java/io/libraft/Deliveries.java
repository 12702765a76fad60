package io.libraft;

import io.libraft.DeliveryThreads.Delivery;

import java.lang.System.Logger.Level;
import java.lang.ref.Cleaner;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;

/**
 * The delivery thread of a node. It takes completions and events from the native half, many at
 * once, and then completes futures and calls listeners, or lets the program's executor do that. It
 * ends when its node is closed. It does not refer to the {@link Node}, so a node that the program
 * forgets can be garbage-collected. A {@link Store} without a node of the program has one too.
 *
 * <p>No delivery is lost when the heap is full: see {@link Shortage}. They wait in native memory.
 */
final class Deliveries {
    // The kinds of deliveries, as in `deliveries.rs`.
    private static final byte RESULT = 0;
    private static final byte FAILED = 1;
    private static final byte EVENT = 2;

    private final long pointer;
    private final Cleaner.Cleanable collected;
    private final Executor executor;
    private final PendingCalls calls = new PendingCalls();
    private final Map<Long, GroupEvents> events = new ConcurrentHashMap<>();
    private final DeliveryThreads threads;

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
        threads = new DeliveryThreads(name, this::deliverAll);
        threads.start();
    }

    PendingCalls calls() {
        return calls;
    }

    /** Adds a stall of the deliveries, which the native half cannot see. */
    Health addStall(Health health) {
        if (!threads.isStalled()) {
            return health;
        }
        List<String> problems = new ArrayList<>(health.problems());
        problems.add(DeliveryThreads.STALL);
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
        threads.join();
    }

    private void deliverAll() {
        while (threads.isActive()) {
            try {
                Chunk chunk = new Chunk();
                if (!chunk.fill()) {
                    break;
                }
                handOver(chunk);
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
        if (threads.isActive()) {
            end();
        }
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

    /** Returns null if nothing is left to do. If this runs out of memory, it has had no effect. */
    private Delivery read(FlatReader reader) {
        byte kind = reader.readByte();
        if (kind == EVENT) {
            return readEvent(reader);
        }
        int token = reader.readInt();
        PendingCall<?> call = calls.get(token);
        switch (kind) {
            case RESULT -> call.readResult(reader);
            case FAILED -> call.readError(reader);
            default -> throw new AssertionError("there is no delivery of kind " + kind);
        }
        calls.remove(token);
        return call;
    }

    private Delivery readEvent(FlatReader reader) {
        GroupEvents ofGroup = events.get(reader.readLong());
        long start = reader.readLong();
        GroupEvents.Event event = EventReader.read(reader);
        // The group may have been started again since.
        return ofGroup != null && ofGroup.start == start && ofGroup.enqueue(event) ? ofGroup : null;
    }

    /** Deliveries in native memory, each behind its length. Running it makes and frees them. */
    private final class Chunk implements Runnable {
        private final Runnable remainder = this::deliverRemainder;
        private boolean isClaimed;

        // These belong to the thread that has claimed the chunk, and then to its successor.
        private ByteBuffer bytes;
        private int position;

        /** Waits for deliveries. Returns false if there will be no more. */
        synchronized boolean fill() {
            bytes = take(pointer);
            return bytes != null;
        }

        @Override
        public void run() {
            synchronized (this) {
                // An executor that has refused a task may run it nevertheless.
                if (isClaimed) {
                    return;
                }
                isClaimed = true;
            }
            deliverRemainder();
        }

        private void deliverRemainder() {
            while (true) {
                try {
                    if (position == bytes.capacity()) {
                        // A reader that outlived its delivery would fail, not read freed memory.
                        release(bytes.limit(0));
                        return;
                    }
                    int start = position + Integer.BYTES;
                    int end = start + bytes.order(ByteOrder.LITTLE_ENDIAN).getInt(position);
                    Delivery delivery = readOrLog(new FlatReader(bytes, start, end));
                    position = end;
                    if (delivery != null && !threads.finish(delivery, remainder)) {
                        return;
                    }
                } catch (Error e) {
                    Shortage.pauseAfter(e);
                }
            }
        }

        private Delivery readOrLog(FlatReader reader) {
            try {
                return read(reader);
            } catch (Throwable e) {
                if (Shortage.caused(e)) {
                    throw e;
                }
                LogThread.log(Level.ERROR, "a completion or an event could not be read", e);
                return null;
            }
        }
    }

    private static native ByteBuffer take(long pointer);

    private static native void release(ByteBuffer chunk);

    private static native void free(long pointer);
}
