package io.libraft;

import java.lang.System.Logger.Level;
import java.util.Iterator;
import java.util.LinkedList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;

/** The listeners of a group, and the events that wait for them. */
final class GroupEvents implements DeliveryThreads.Delivery {
    private static final AtomicLong STARTS = new AtomicLong();

    /** Numbers the starts of groups. Each event carries the number of the start that it is from. */
    final long start = STARTS.incrementAndGet();

    private final NativeGroup group;
    private final List<GroupListener> listeners = new CopyOnWriteArrayList<>();

    /** Not an {@code ArrayDeque}, which loses its elements if it has no memory to grow. */
    private final Queue<Event> waiting = new LinkedList<>();

    private boolean delivering;

    GroupEvents(NativeGroup group) {
        this.group = group;
    }

    /** An event, which calls its method of a listener. */
    interface Event {
        void call(GroupListener listener);
    }

    synchronized void add(GroupListener listener) {
        boolean first = listeners.isEmpty();
        listeners.add(listener);
        if (first) {
            FlatReader.answer(group.listen(start, true));
        }
    }

    synchronized void remove(GroupListener listener) {
        if (listeners.remove(listener) && listeners.isEmpty()) {
            FlatReader.answer(group.listen(start, false));
        }
    }

    /**
     * Returns whether the caller must call {@link #finish}. If another thread is calling listeners
     * already, the event is left to it, so they get one event after the other.
     *
     * @throws OutOfMemoryError if the event was not accepted
     */
    boolean enqueue(Event event) {
        synchronized (waiting) {
            waiting.add(event);
            boolean wasIdle = !delivering;
            delivering = true;
            return wasIdle;
        }
    }

    /** Calls the listeners until no event waits. */
    @Override
    public void finish() {
        while (true) {
            Event next;
            synchronized (waiting) {
                next = waiting.poll();
                if (next == null) {
                    delivering = false;
                    return;
                }
            }
            handle(next);
        }
    }

    /** Calls each listener once, and waits for memory if need be. */
    private void handle(Event event) {
        Iterator<GroupListener> left = null;
        while (true) {
            try {
                left = left == null ? listeners.iterator() : left;
                while (left.hasNext()) {
                    call(event, left.next());
                }
                group.eventHandled();
                return;
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
    }

    private static void call(Event event, GroupListener listener) {
        DeliveryThreads.clearInterrupt();
        try {
            event.call(listener);
        } catch (Throwable e) {
            LogThread.log(Level.WARNING, "a listener of a group failed", e);
        }
    }
}
