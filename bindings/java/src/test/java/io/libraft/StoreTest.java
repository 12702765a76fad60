package io.libraft;

import static io.libraft.OneNode.TIMEOUT;
import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.bytes;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/** Keys, transactions, conversions, and the life of a store. */
class StoreTest extends OneStore {
    @Test
    void textAndBytesNameTheSameKeys() throws Exception {
        String key = "caf\u00e9/\ud83d\ude00";
        assertEquals(2, store.put(key, "\u00fc").await());
        assertEquals(3, store.put(bytes(key), new byte[] {0, -1}).await());
        Item item = store.get(key).await().orElseThrow();
        assertEquals(new Item(bytes(key), new byte[] {0, -1}, 2, 3, 2, 0), item);
        assertEquals(key, item.keyText());
        assertTrue(item.toString().contains("value='\\x00\\xff'"), item.toString());
        assertTrue(store.delete(bytes(key)).await());
        assertFalse(store.delete(key).await());
        assertEquals(Optional.empty(), store.get(bytes(key)).await());
    }

    @Test
    void compareAndSetTakesNullForAKeyThatMustNotExist() throws Exception {
        assertTrue(store.compareAndSet("k", null, "1").await());
        assertFalse(store.compareAndSet("k", null, "2").await());
        assertFalse(store.compareAndSet("k", "", "2").await());
        assertTrue(store.compareAndSet(bytes("k"), bytes("1"), bytes("3")).await());
        assertEquals("3", text("k"));
    }

    @Test
    void aKeyedWriteIsAppliedOnce() throws Exception {
        WriteOptions once = new WriteOptions().idempotencyKey("request");
        assertEquals(-5, store.increment("n", -5, once).await());
        assertEquals(-5, store.increment("n", -5, once).await());
        assertEquals(-4, store.increment("n").await());
        assertFails(ErrorCode.IDEMPOTENCY_CONFLICT, store.put("n", "0", once)::await);
    }

    @Test
    void aTransactionComparesEachFieldAndReturnsEachKindOfResult() throws Exception {
        Lease lease = store.lease(TIMEOUT).await();
        for (String key : List.of("x", "y", "z", "a")) {
            store.put(key, "old").await();
        }
        store.put("a", "m", new WriteOptions().lease(lease)).await();
        Txn txn =
                new Txn()
                        .when(Compare.value("a", Relation.LESS, "n"))
                        .when(Compare.value("a", Relation.GREATER, "l"))
                        .when(Compare.version("a", Relation.EQUAL, 2))
                        .when(Compare.createRevision("a", Relation.EQUAL, 5))
                        .when(Compare.modRevision("a", Relation.EQUAL, 6))
                        .when(Compare.lease("a", Relation.EQUAL, lease.id()))
                        .when(Compare.lease("a", Relation.NOT_EQUAL, 0))
                        .when(Compare.exists("a"), Compare.absent("b"))
                        .then(Operation.put("b", "1"), Operation.increment("c", 7))
                        .then(Operation.deleteRange(KeyRange.between("x", "z")), Operation.get("b"))
                        .otherwise(Operation.range(KeyRange.startingAt("c")));
        TxnResult done = store.txn(txn).await();
        assertTrue(done.succeeded());
        assertEquals(7, done.revision());
        assertEquals(new OperationResult.Put(), done.results().get(0));
        assertEquals(7, done.incremented(1));
        assertEquals(2, done.deleted(2));
        assertEquals("1", done.page(3).items().get(0).valueText());

        TxnResult again = store.txn(txn).await();
        assertFalse(again.succeeded());
        assertEquals(List.of("c", "z"), again.page(0).items().stream().map(Item::keyText).toList());
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> again.incremented(0));
    }

    @Test
    void pagesContinueAfterEachOtherAtOneRevision() throws Exception {
        List<byte[]> keys =
                List.of(new byte[] {1, -1}, new byte[] {1, -1, 0}, new byte[] {1, -1, -1});
        for (byte[] key : keys) {
            store.put(key, bytes("value")).await();
        }
        store.put(new byte[] {2}, bytes("outside")).await();
        KeyRange range = KeyRange.prefix(keys.get(0));
        RangeOptions options = new RangeOptions().limit(2).keysOnly(true);
        Page first = store.range(range, options).await();
        assertEquals(3, first.count());
        assertTrue(first.more());
        assertEquals("", first.items().get(0).valueText());
        assertEquals(3, store.deleteRange(range).await());

        Page last = store.range(range.after(first), options.revision(first.revision())).await();
        assertEquals(1, last.count());
        assertArrayEquals(keys.get(2), last.items().get(0).key());
        store.compact(store.revision().await()).await();
        assertFails(ErrorCode.COMPACTED, store.range(range, options)::await);
    }

    @Test
    void badInputFailsTheFutureAndChangesNothing() throws Exception {
        List<Pending<?>> calls =
                List.of(
                        store.get((String) null),
                        store.put("", "v"),
                        store.put("k", (byte[]) null),
                        store.put("k", "v", null),
                        store.delete("k", new WriteOptions().lease(7)),
                        store.range(null),
                        store.range(KeyRange.between("b", "a")),
                        store.txn(null),
                        store.watch(null),
                        store.watch(KeyRange.all(), -1),
                        store.changes(KeyRange.all(), 1, null),
                        store.compact(-1),
                        store.lease(Duration.ofMillis(1)),
                        store.lease(Duration.ofSeconds(Long.MAX_VALUE)),
                        store.lock(null),
                        store.tryLock("x", null),
                        store.holder(""),
                        store.setLimits(null),
                        store.setLimits(limits -> limits.withHistory(null)),
                        store.waitReady(Duration.ofSeconds(-1)));
        calls.forEach(call -> assertFails(ErrorCode.INVALID_ARGUMENT, call::await));
        assertFails(ErrorCode.INVALID_UTF8, store.put("\ud83d", "v")::await);
        assertFails(ErrorCode.TOO_LARGE, store.put("k", new byte[(2 << 20) + 1])::await);
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> new Txn().then((Operation) null));
        assertEquals(1, store.revision().await());
    }

    @Test
    void awaitThrowsTheErrorWithTheCallersStackAndTheFutureHasItToo() throws Exception {
        Pending<Void> call = store.compact(99);
        LibraftException error = assertFails(ErrorCode.FUTURE_REVISION, call::await);
        String own = StoreTest.class.getName();
        assertTrue(
                Arrays.stream(error.getStackTrace()).anyMatch(it -> it.getClassName().equals(own)));
        assertInstanceOf(UsageException.class, call.handle((done, failure) -> failure).get());
    }

    @Test
    void awaitFailsOnTheDeliveryThreadAndInAStateMachine() throws Exception {
        Future<LibraftException> write =
                onDeliveryThread(
                        () -> assertFails(ErrorCode.WOULD_DEADLOCK, store.put("k", "v")::await));
        assertEquals(Outcome.UNKNOWN, write.get().outcome());

        store.lock("held").await();
        FutureTask<LibraftException> wait =
                new FutureTask<>(
                        () -> assertFails(ErrorCode.WOULD_DEADLOCK, store.lock("held")::await));
        Ledger waiting =
                new Ledger() {
                    @Override
                    public byte[][] apply(Entries entries) {
                        wait.run();
                        return null;
                    }
                };
        try (OneNode other = new OneNode(waiting).ready()) {
            other.propose("an entry");
        }
        assertEquals(Outcome.REJECTED, wait.get().outcome());
    }

    @Test
    void resultsThatWaitForTheDeliveryThreadAreLimited() throws Exception {
        store.close();
        store = Store.open(OneNode.options(directory), OneNode.groupOptions().pendingCountMax(64));
        CompletableFuture<Void> gate = new CompletableFuture<>();
        blockDeliveries(gate);
        List<Pending<StoreStatus>> calls = new ArrayList<>();
        for (int i = 0; i < 65; i++) {
            calls.add(store.status());
        }
        gate.complete(null);
        assertFails(ErrorCode.BUSY, calls.get(64)::await);
        calls.get(0).await();
    }

    @Test
    void setLimitsChangesOnlyWhatItIsTold() throws Exception {
        store.setLimits(limits -> limits.withQuotaBytes(1 << 20)).await();
        store.setLimits(limits -> limits.withLockTtlMax(Duration.ofSeconds(7))).await();
        Duration minute = Duration.ofMinutes(1);
        Limits expected =
                new Limits(
                        1 << 20,
                        minute.multipliedBy(5),
                        minute.multipliedBy(10),
                        256 << 20,
                        Duration.ofSeconds(7));
        assertEquals(expected, store.status().await().limits());
    }

    @Test
    void aSecondStoreInTheDirectoryTakesOverTheNode() throws Exception {
        try (Store second = open(directory);
                Store attached = Store.attach(directory)) {
            assertEquals(1, attached.increment("n").await());
            // A node reports it if a busy host stalls its event loop or its disk.
            while (!attached.health().await().healthy()) {
                Thread.sleep(5);
            }
            assertTrue(attached.metrics().await().contains("libraft_"));
            assertFails(ErrorCode.NOT_FOUND, second::group);
            store.close();
            WriteOptions once = new WriteOptions().idempotencyKey("i");
            assertEquals(2, second.increment("n", 1, once).await());
            assertEquals(1, second.group().members().size());
        }
        assertFails(ErrorCode.UNREACHABLE, () -> Store.attach(directory));
    }

    @Test
    void theGroupOfAStoreMakesBackups() throws Exception {
        store.put("k", "v").await();
        MemoryStorage archive = new MemoryStorage();
        OneNode.await(store.group().backup(archive));
        assertFalse(archive.objects.isEmpty());
        assertFails(ErrorCode.UNSUPPORTED, store.group()::node);
    }

    @Test
    void closingEndsAllWaitsAndRefusesLaterCalls() throws Exception {
        Lock lock = store.lock("x").await();
        Pending<Lock> waiter = store.lock("x");
        Pending<Void> feed = store.watch(KeyRange.key("k")).await().forEachAsync(event -> {});
        store.closeAsync().await();
        lock.lost().await();
        assertFails(ErrorCode.CLOSED, waiter::await);
        assertFails(ErrorCode.CLOSED, feed::await);
        store.close();
        assertFails(ErrorCode.CLOSED, store.get("k")::await);
        assertFails(ErrorCode.CLOSED, store::group);
        assertFails(ErrorCode.CLOSED, lock.unlock()::await);
        lock.close();
        store.closeAsync().await();
    }

    @Test
    void aStoreOnTheProgramsNodeRestartsAndEndsWithTheNode() throws Exception {
        ExecutorService executor = Executors.newSingleThreadExecutor();
        try (Node node = Node.open(OneNode.options(OneNode.folder()), executor)) {
            try (Store first = node.startStore(OneNode.groupOptions())) {
                assertEquals(1, first.increment("n").await());
                assertSame(first.group(), node.group(1).orElseThrow());
                assertSame(node, first.group().node());
            }
            assertEquals(Optional.empty(), node.group(1));
            Store second = node.startStore(OneNode.groupOptions());
            assertEquals(2, second.increment("n").await());
            Lock lock = second.lock("x").await();
            Pending<Lock> waiter = second.lock("x");
            node.closeAsync().get();
            lock.lost().await();
            assertThrows(ClosedException.class, waiter::await);
            assertFails(ErrorCode.CLOSED, second.get("n")::await);
            second.close();
        } finally {
            executor.shutdown();
        }
    }

    @Test
    void aForgottenStoreIsClosedAndEndsItsThread() throws Exception {
        Path forgotten = OneNode.folder();
        Thread delivery = useAndForget(forgotten);
        while (delivery.isAlive()) {
            System.gc();
            delivery.join(50);
        }
        Node.open(OneNode.options(forgotten)).close();
    }

    /** Returns the store's delivery thread. */
    private static Thread useAndForget(Path directory) throws Exception {
        Store forgotten = open(directory);
        forgotten.lock("x").await().close();
        forgotten.watch(KeyRange.all()).await().poll(Duration.ZERO);
        Pending<Changes> changes = forgotten.changes(KeyRange.key("k"), 1, TIMEOUT);
        CompletableFuture<Thread> thread = changes.thenApply(it -> Thread.currentThread());
        forgotten.put("k", "v");
        // The thread of `get` could run the continuation itself.
        while (!thread.isDone()) {
            Thread.sleep(5);
        }
        return thread.get();
    }
}
