package io.libraft;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * The changes of a range, in order, each exactly once. Iterate over it, {@link #poll} it, or give
 * it a {@linkplain #forEachAsync(Consumer) listener}:
 *
 * <pre>{@code
 * try (Watch watch = store.watch(KeyRange.prefix("flags/")).await()) {
 *     for (Event event : watch) {
 *         System.out.println(event.keyText() + " " + event.valueText());
 *     }
 * }
 * }</pre>
 *
 * <p><b>Errors.</b> After an error that is {@linkplain LibraftException#retriable retriable}, such
 * as {@link ErrorCode#NO_LEADER} on a member that is cut off, pause and read the same watch again:
 * it continues without a gap. {@link ErrorCode#COMPACTED} means that it fell too far behind: read
 * the range, and watch after the revision of that read. Do the same after
 * {@link ErrorCode#TOO_LARGE}: one transaction has changed more than the heap can take. Closing the
 * store fails a reader with {@link ErrorCode#CLOSED}.
 *
 * <p><b>Threads.</b> One reader at a time may use a watch. {@link #close} and {@link #revision} may
 * be called from any thread. A watch that is not being read holds nothing in the store.
 */
public final class Watch implements Iterable<Event>, AutoCloseable {
    private static final Duration FOREVER = Duration.ofMillis(Long.MAX_VALUE);

    private final Store store;
    private final KeyRange range;

    /** Guards the fields below. No code of the program runs while it is held. */
    private final Object state = new Object();

    private Queue<Event> events = new ArrayDeque<>();

    /** The events through this revision have been received. */
    private long received;

    /** The call whose result is not in {@code events} yet, or null. */
    private Pending<Changes> waiting;

    /** The future of the last listener, or null. */
    private Pending<Void> fed;

    private boolean isClosed;

    Watch(Store store, KeyRange range, long after) {
        this.store = store;
        this.range = range;
        received = after;
    }

    /**
     * The revision through which all events have been returned. A watch after it, on any member,
     * continues without a gap. If only some events of a transaction have been returned, that watch
     * repeats them. The event of a listener counts as returned once the listener has returned.
     *
     * @return the revision
     */
    public long revision() {
        synchronized (state) {
            return events.isEmpty() ? received : events.peek().revision() - 1;
        }
    }

    /**
     * Iterates over the events that have not been returned yet. {@code hasNext} blocks until there
     * is one, and throws the watch's errors. The iteration ends when the watch is closed, or when
     * the thread is interrupted; its interrupt status then stays set.
     *
     * @return a blocking iterator
     */
    @Override
    public Iterator<Event> iterator() {
        return new Iterator<>() {
            /** A close after {@code hasNext} must not take back its promise. */
            private boolean isPromised;

            @Override
            public boolean hasNext() {
                try {
                    isPromised = isPromised || fill(FOREVER);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
                return isPromised;
            }

            @Override
            public Event next() {
                if (!hasNext()) {
                    throw new NoSuchElementException("the watch is closed, or was interrupted");
                }
                isPromised = false;
                synchronized (state) {
                    return events.remove();
                }
            }
        };
    }

    /**
     * Blocks until there is an event, or until the timeout. While the member is starting, or no
     * process runs it, this takes longer, as any call does.
     *
     * @param timeout how long to wait for an event; with zero, this only looks for one
     * @return the next event; empty after the timeout, or if the watch is closed
     * @throws InterruptedException if the thread is interrupted first; no event is lost
     */
    public Optional<Event> poll(Duration timeout) throws InterruptedException {
        LibraftException.timeoutMillis(timeout);
        return fill(timeout) ? Optional.ofNullable(take()) : Optional.empty();
    }

    /**
     * Calls a listener for each event, on the default executor of {@code CompletableFuture}. The
     * listener may wait for other calls. With two processors or fewer, that executor starts a
     * thread for each batch of events, so give a busy watch an executor of its own.
     *
     * <p>Closing the store does not wait for the listener. To end it first, close the watch, and
     * await the future.
     *
     * @param listener gets the events in order
     * @return completes when the watch is closed; fails with the error of the watch or of the
     *     listener. The watch can then be read again, beginning with the event for which the
     *     listener threw. Cancelling it closes the watch.
     */
    public Pending<Void> forEachAsync(Consumer<? super Event> listener) {
        return forEachAsync(listener, new CompletableFuture<>().defaultExecutor());
    }

    /**
     * Like {@link #forEachAsync(Consumer)}, on an executor.
     *
     * @param listener gets the events in order, one at a time
     * @param executor runs the listener
     * @return completes when the watch is closed
     */
    public Pending<Void> forEachAsync(Consumer<? super Event> listener, Executor executor) {
        Pending<Void> end = new Pending<>(Pending.Effect.WAIT);
        try {
            LibraftException.required(listener, "listener");
            LibraftException.required(executor, "executor");
            Feed feed = new Feed(listener, executor, end);
            synchronized (state) {
                if (fed != null && !fed.isDone()) {
                    throw anotherReader();
                }
                end.withdrawBy(feed::onEnd);
                fed = end;
            }
            feed.schedule();
        } catch (LibraftException error) {
            end.fail(error);
        }
        return end;
    }

    /** Ends the watch, and the wait of its reader. Never blocks. */
    @Override
    public void close() {
        Pending<Changes> cancelled;
        synchronized (state) {
            isClosed = true;
            cancelled = waiting;
        }
        if (cancelled != null) {
            cancelled.cancel(false);
        }
    }

    /** Returns whether there is an event to take. */
    private boolean fill(Duration timeout) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        // A result may only report progress, before the timeout.
        long start = System.nanoTime();
        Duration left = timeout;
        for (Pending<Changes> call; !left.isNegative() && (call = request(left)) != null; ) {
            Changes changes = null;
            try {
                changes = call.await();
            } catch (CancellationException e) {
                // The watch was closed.
            } finally {
                receive(changes);
            }
            left = timeout.minusNanos(System.nanoTime() - start + 1);
        }
        synchronized (state) {
            return !isClosed && !events.isEmpty();
        }
    }

    /**
     * Asks for the next changes. Returns null if there is no need; otherwise {@link #receive} must
     * follow.
     */
    private Pending<Changes> request(Duration timeout) {
        synchronized (state) {
            if (isClosed || !events.isEmpty()) {
                return null;
            }
            if (waiting != null) {
                throw anotherReader();
            }
            waiting = store.changes(range, received, timeout);
            return waiting;
        }
    }

    private static LibraftException anotherReader() {
        return LibraftException.invalid(
                "the watch has another reader: give each reader a watch of its own");
    }

    /** {@code changes} is null if the call has failed. */
    private void receive(Changes changes) {
        synchronized (state) {
            waiting = null;
            if (changes != null) {
                // The queue is empty. If there is no memory, it stays so.
                events = new ArrayDeque<>(changes.events());
                received = changes.revision();
            }
        }
    }

    private Event take() {
        synchronized (state) {
            return isClosed ? null : events.poll();
        }
    }

    private Event peek() {
        synchronized (state) {
            return isClosed ? null : events.peek();
        }
    }

    private boolean isClosed() {
        synchronized (state) {
            return isClosed;
        }
    }

    @Override
    public String toString() {
        return "Watch[" + range + ", revision=" + revision() + "]";
    }

    /**
     * Passes events to a listener until the watch is closed or fails. It catches its own errors:
     * the JDK drops a stage that runs out of memory, and {@code end} would never complete.
     */
    private final class Feed implements Runnable {
        private final BiConsumer<Changes, Throwable> resume = this::resume;
        private final Consumer<? super Event> listener;
        private final Executor executor;
        private final Pending<Void> end;
        private volatile boolean hasFailed;

        Feed(Consumer<? super Event> listener, Executor executor, Pending<Void> end) {
            this.listener = listener;
            this.executor = executor;
            this.end = end;
        }

        @Override
        public void run() {
            try {
                passOn();
            } catch (Throwable error) {
                onError(error);
            }
        }

        void schedule() {
            try {
                executor.execute(this);
            } catch (Throwable error) {
                onError(error);
            }
        }

        private void resume(Changes changes, Throwable failure) {
            try {
                receive(changes);
                if (failure == null) {
                    schedule();
                } else {
                    onError(failure);
                }
            } catch (Throwable error) {
                onError(error);
            }
        }

        private void passOn() {
            for (Event event = peek(); event != null; event = peek()) {
                listener.accept(event);
                synchronized (state) {
                    // The listener may have polled it.
                    if (events.peek() == event) {
                        events.remove();
                    }
                }
            }
            Pending<Changes> call = request(FOREVER);
            if (call == null) {
                end.succeed(null);
                return;
            }
            try {
                call.whenComplete(resume);
            } catch (Error e) {
                // The next reader must not wait for this call.
                receive(null);
                throw e;
            }
        }

        /** The program may have cancelled {@code end}. */
        void onEnd() {
            if (!hasFailed) {
                close();
            }
        }

        private void onError(Throwable error) {
            if (isClosed() && error instanceof CancellationException) {
                end.succeed(null);
            } else {
                hasFailed = true;
                end.fail(error);
            }
        }
    }
}
