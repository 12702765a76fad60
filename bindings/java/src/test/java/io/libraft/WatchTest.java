package io.libraft;

import static io.libraft.OneNode.TIMEOUT;
import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.bytes;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import org.junit.jupiter.api.Test;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** The three ways to read a watch, and how each of them ends. */
class WatchTest extends OneStore {
    private static final Duration TICK = Duration.ofMillis(20);

    @Test
    void aLoopSeesEveryChangeAndAnotherWatchResumesAtItsRevision() throws Exception {
        store.put("f/before", "").await();
        Watch watch = store.watch(KeyRange.prefix("f/")).await();
        store.put("f/a", "1").await();
        store.put("other", "").await();
        store.delete("f/a").await();
        Iterator<Event> events = watch.iterator();
        Event put = events.next();
        Item item = new Item(bytes("f/a"), bytes("1"), 3, 3, 1, 0);
        assertEquals(new Event(EventKind.PUT, item, Optional.empty()), put);
        assertTrue(events.hasNext());

        Watch resumed = store.watch(KeyRange.prefix("f/"), watch.revision()).await();
        Event delete = resumed.poll(Duration.ZERO).orElseThrow();
        assertEquals(EventKind.DELETE, delete.kind());
        assertEquals(5, delete.revision());
        assertEquals(Optional.of(item), delete.previous());
        assertEquals(Optional.empty(), resumed.poll(Duration.ofMillis(1)));

        watch.close();
        assertEquals(delete, events.next());
        assertFalse(events.hasNext());
    }

    @Test
    void anInterruptEndsALoopAndItsWaitButLosesNoEvent() throws Exception {
        Watch watch = store.watch(KeyRange.all()).await();
        FutureTask<Boolean> loop =
                new FutureTask<>(
                        () -> {
                            watch.forEach(event -> fail(event.toString()));
                            return Thread.interrupted();
                        });
        Thread thread = new Thread(loop);
        thread.start();
        awaitStatus(status -> status.watchers() == 1);
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> watch.poll(TIMEOUT));
        thread.interrupt();
        assertTrue(loop.get());
        awaitStatus(status -> status.watchers() == 0);
        store.put("k", "v").await();
        assertEquals("k", watch.poll(TIMEOUT).orElseThrow().keyText());
    }

    @Test
    void closingEndsALoopAndAListenerAndTheirWaits() throws Exception {
        Watch looped = store.watch(KeyRange.all()).await();
        Watch fed = store.watch(KeyRange.all()).await();
        FutureTask<Boolean> loop = new FutureTask<>(looped.iterator()::hasNext);
        new Thread(loop).start();
        Pending<Void> feed = fed.forEachAsync(event -> {});
        Pending<Void> cancelled = store.watch(KeyRange.all()).await().forEachAsync(event -> {});
        awaitStatus(status -> status.watchers() == 3);
        looped.close();
        fed.close();
        cancelled.cancel(false);
        assertFalse(loop.get());
        feed.await();
        awaitStatus(status -> status.watchers() == 0);
    }

    @Test
    void aListenerOnAnExecutorGetsEventsInOrderAndMayAwait() throws Exception {
        ExecutorService executor = Executors.newFixedThreadPool(4);
        try {
            Watch watch = store.watch(KeyRange.key("n")).await();
            List<String> seen = new ArrayList<>();
            Consumer<Event> listener =
                    event -> {
                        seen.add(event.valueText());
                        assertDoesNotThrow(store.status()::await);
                        if (seen.size() == 300) {
                            watch.close();
                        }
                    };
            Pending<Void> feed = watch.forEachAsync(listener, executor);
            List<String> expected = new ArrayList<>();
            for (int i = 1; i <= 300; i++) {
                store.increment("n");
                expected.add("" + i);
            }
            feed.await();
            assertEquals(expected, seen);
        } finally {
            executor.shutdown();
        }
    }

    @Test
    void aListenerThatWaitsForAMonitorDoesNotDelayTheCallsOfItsOwner() throws Exception {
        CountDownLatch heard = new CountDownLatch(1);
        try (Watch watch = store.watch(KeyRange.all()).await()) {
            synchronized (heard) {
                watch.forEachAsync(
                        event -> {
                            heard.countDown();
                            synchronized (heard) {
                                assertEquals("k", event.keyText());
                            }
                        });
                store.put("k", "v");
                heard.await();
                assertTrue(store.get("k").get(TIMEOUT.toSeconds(), TimeUnit.SECONDS).isPresent());
            }
        }
    }

    @Test
    void aListenerThatThrowsFailsItsFutureAndTheWatchContinues() throws Exception {
        Watch watch = store.watch(KeyRange.all()).await();
        Pending<Void> feed = watch.forEachAsync(event -> Integer.parseInt(event.valueText()));
        store.put("a", "no number").await();
        store.put("b", "2").await();
        assertThrows(NumberFormatException.class, feed::await);
        assertEquals("a", watch.poll(TIMEOUT).orElseThrow().keyText());
        assertEquals("b", watch.poll(TIMEOUT).orElseThrow().keyText());
    }

    @Test
    void aWatchOnAMemberThatWasCutOffContinuesWithoutAGap() throws Exception {
        try (Node one = Node.open(OneNode.options(OneNode.folder()));
                Node two = Node.open(new NodeOptions("test", 2, OneNode.folder()).tick(TICK))) {
            GroupOptions options =
                    new GroupOptions(1)
                            .initialMember(1, one.status().address())
                            .initialMember(2, two.status().address());
            Store watched = one.startStore(options);
            Store other = two.startStore(options);
            watched.waitReady(TIMEOUT).await();
            Watch watch = watched.watch(KeyRange.all()).await();
            other.close();
            assertTrue(assertFails(ErrorCode.NO_LEADER, watch.iterator()::hasNext).retriable());

            other = two.startStore(options);
            other.waitReady(TIMEOUT).await();
            other.put("k", "v", new WriteOptions().idempotencyKey("put")).await();
            while (true) {
                try {
                    assertEquals("k", watch.iterator().next().keyText());
                    return;
                } catch (UnavailableException e) {
                    Thread.sleep(TICK.toMillis());
                }
            }
        }
    }

    @Test
    void aWatchBehindTheCompactionFails() throws Exception {
        Watch watch = store.watch(KeyRange.all()).await();
        store.put("k", "1").await();
        store.put("k", "2").await();
        store.compact(store.put("k", "3").await()).await();
        assertFails(ErrorCode.COMPACTED, watch.iterator()::hasNext);
        assertFails(ErrorCode.COMPACTED, watch.forEachAsync(event -> {})::await);
    }
}
