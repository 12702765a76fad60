package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

/** The threads on which futures are completed. */
class DeliveryTest {
    private static final int COUNT = 2_000;

    /**
     * The threads that complete futures. A continuation of a future that is already complete runs
     * on the calling thread, so this leaves out the calling thread.
     */
    private static Set<String> threadsOf(Group group) {
        Set<String> threads = ConcurrentHashMap.newKeySet();
        List<CompletableFuture<?>> futures = new ArrayList<>();
        for (int i = 0; i < COUNT; i++) {
            futures.add(
                    group.propose(OneNode.bytes("a"))
                            .thenAccept(done -> threads.add(Thread.currentThread().getName())));
        }
        futures.forEach(OneNode::await);
        threads.remove(Thread.currentThread().getName());
        return threads;
    }

    @Test
    void futuresAreCompletedOnTheDeliveryThread() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            assertEquals(Set.of("libraft-shared-1"), threadsOf(one.group));
        }
    }

    @Test
    void futuresAreCompletedByTheProgramsExecutor() throws Exception {
        ExecutorService executor =
                Executors.newFixedThreadPool(2, body -> new Thread(body, "mine"));
        try (Node node = Node.open(OneNode.options(OneNode.folder()), executor)) {
            Group group = node.startGroup(OneNode.groupOptions(), new Ledger());
            assertEquals(Set.of("mine"), threadsOf(group));
        } finally {
            executor.shutdown();
        }
    }

    @Test
    void anExecutorThatRefusesLosesNothing() throws Exception {
        AtomicInteger refused = new AtomicInteger();
        Executor refusing =
                task -> {
                    refused.incrementAndGet();
                    throw new RejectedExecutionException("no");
                };
        try (Node node = Node.open(OneNode.options(OneNode.folder()), refusing)) {
            Group group = node.startGroup(OneNode.groupOptions(), new Ledger());
            assertEquals(Set.of("libraft-shared-1"), threadsOf(group));
        }
        assertTrue(refused.get() > 0);
    }

    @Test
    void aGroupThatWasStartedAgainHearsItsOwnEventsOnly() throws Exception {
        ExecutorService executor = Executors.newSingleThreadExecutor();
        CountDownLatch startedAgain = new CountDownLatch(1);
        try (Node node = Node.open(OneNode.options(OneNode.folder()), executor)) {
            Group earlier = node.startGroup(OneNode.groupOptions(), new Ledger());
            earlier.addListener(new GroupListener() {});
            OneNode.await(earlier.propose(OneNode.bytes("a")));
            long before = earlier.status().snapshotIndex();
            // Whatever is delivered from now on waits until the group was started again.
            executor.submit(() -> startedAgain.await(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS));
            earlier.takeSnapshot();
            while (earlier.status().snapshotIndex() == before) {
                Thread.onSpinWait();
            }
            earlier.stop();

            Group group = node.startGroup(OneNode.groupOptions(), new Ledger());
            BlockingQueue<Long> snapshots = new LinkedBlockingQueue<>();
            group.addListener(
                    new GroupListener() {
                        @Override
                        public void onSnapshotTaken(long index, long bytes) {
                            snapshots.add(index);
                        }
                    });
            startedAgain.countDown();
            OneNode.await(group.propose(OneNode.bytes("b")));
            Long index = OneNode.await(group.takeSnapshot());
            assertEquals(index, snapshots.poll(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        } finally {
            startedAgain.countDown();
            executor.shutdown();
        }
    }

    @Test
    void aContinuationMayProposeAndMayClose() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        CompletableFuture<Completion> chain = one.group.propose(OneNode.bytes("0"));
        for (int i = 1; i < 100; i++) {
            byte[] next = OneNode.bytes(Integer.toString(i));
            chain = chain.thenCompose(done -> one.group.propose(next));
        }
        assertEquals("100", OneNode.text(OneNode.await(chain).result()));
        OneNode.await(one.group.propose(OneNode.bytes("last")).thenRun(one.node::close));
        new OneNode(one.directory, new Ledger()).ready().close();
    }

    @Test
    void waitingForACallOnTheDeliveryThreadFailsAndTheCallContinues() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        CompletableFuture<CompletableFuture<Completion>> checked = new CompletableFuture<>();
        one.group.addListener(
                new GroupListener() {
                    @Override
                    public void onSnapshotTaken(long index, long bytes) {
                        try {
                            checked.complete(assertWaitsFail(one.group));
                        } catch (Throwable error) {
                            checked.completeExceptionally(error);
                        }
                    }
                });
        one.propose("first");
        one.group.takeSnapshot();
        assertEquals("2", OneNode.text(OneNode.await(OneNode.await(checked)).result()));
        // Not after a failure: closing would wait for the delivery thread.
        one.close();
    }

    /** Runs {@code code} on the delivery thread. */
    private static <T> CompletableFuture<T> deliver(OneNode one, Supplier<T> code) {
        CompletableFuture<Void> event = new CompletableFuture<>();
        CompletableFuture<T> result = event.thenApply(done -> code.get());
        one.group.addListener(
                new GroupListener() {
                    @Override
                    public void onSnapshotTaken(long index, long bytes) {
                        event.complete(null);
                    }
                });
        one.propose("a");
        one.group.takeSnapshot();
        return result;
    }

    @Test
    void aWaitThatNoFutureCanRefuseEndsBecauseAnotherThreadDelivers() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        Supplier<CompletableFuture<Completion>> call = () -> one.group.propose(OneNode.bytes("b"));
        Supplier<Completion> code =
                () -> {
                    // This blocks the successor too.
                    Runnable nested = () -> CompletableFuture.allOf(call.get()).join();
                    CompletableFuture.allOf(call.get().thenRun(nested)).join();
                    return CompletableFuture.supplyAsync(() -> call.get().join()).join();
                };
        assertEquals("4", OneNode.text(OneNode.await(deliver(one, code)).result()));
        one.close();
    }

    @Test
    void aBlockedContinuationKeepsNeitherTheResultsBehindItNorItsNode() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        CompletableFuture<Void> release = new CompletableFuture<>();
        List<CompletableFuture<Completion>> behind = new ArrayList<>();
        Supplier<CompletableFuture<Void>> code =
                () -> {
                    var blocked = one.group.propose(OneNode.bytes("b")).thenRun(release::join);
                    for (int i = 0; i < COUNT; i++) {
                        behind.add(one.group.propose(OneNode.bytes("c")));
                    }
                    return blocked;
                };
        CompletableFuture<Void> blocked = OneNode.await(deliver(one, code));
        for (int i = 0; i < COUNT; i++) {
            assertEquals("" + (i + 3), OneNode.text(OneNode.await(behind.get(i)).result()));
        }
        one.close();
        assertFalse(blocked.isDone());
        release.complete(null);
        OneNode.await(blocked);
    }

    @Test
    void aBlockedContinuationDoesNotKeepTheOthersOfItsFuture() throws Exception {
        try (Store store = OneStore.open(OneNode.folder())) {
            Lock lock = store.lock("x").await();
            CompletableFuture<Void> first = new CompletableFuture<>();
            CompletableFuture<Void> second = new CompletableFuture<>();
            // Each needs the other, whichever runs first.
            var one = lock.lost().thenApply(done -> first.complete(null) && second.join() == null);
            var timed = lock.lost().orTimeout(1, TimeUnit.HOURS);
            var two = timed.thenApply(done -> second.complete(null) && first.join() == null);
            lock.unlock();
            assertTrue(OneNode.await(one) && OneNode.await(two));
        }
    }

    @Test
    void aBlockedContinuationDoesNotKeepTheOthersOfACancelledFuture() throws Exception {
        OneNode node = new OneNode(new Ledger()).ready();
        CompletableFuture<Void> first = new CompletableFuture<>();
        CompletableFuture<Void> second = new CompletableFuture<>();
        Supplier<Boolean> code =
                () -> {
                    var never = new CompletableFuture<Void>();
                    var call = node.group.propose(OneNode.bytes("b")).runAfterBoth(never, () -> {});
                    call.handle((done, error) -> first.complete(null) && second.join() == null);
                    call.handle((done, error) -> second.complete(null) && first.join() == null);
                    return call.cancel(false);
                };
        OneNode.await(deliver(node, code));
        OneNode.await(CompletableFuture.allOf(first, second));
        node.close();
    }

    @Test
    void aCancellationWakesTheWaitersOfACallWhileItsContinuationsBlock() throws Exception {
        try (Store store = OneStore.open(OneNode.folder())) {
            Lock held = store.lock("x").await();
            Pending<Lock> call = store.lock("x");
            CompletableFuture<Lock> woken = new CompletableFuture<>();
            Thread waiter = new Thread(() -> woken.completeAsync(call::join, Runnable::run));
            waiter.start();
            while (waiter.getState() != Thread.State.WAITING) {
                Thread.yield();
            }
            call.whenComplete((it, error) -> woken.join());
            new Thread(() -> call.cancel(false)).start();
            try {
                OneNode.await(woken.exceptionally(error -> null));
                assertTrue(woken.isCompletedExceptionally());
            } finally {
                woken.complete(null);
            }
            held.unlock();
        }
    }

    @Test
    void aCancelledCallKeepsNoLockWhileItsContinuationsBlock() throws Exception {
        try (Store store = OneStore.open(OneNode.folder())) {
            for (boolean isDependent : List.of(false, true)) {
                Lock held = store.lock("x").await();
                Pending<Lock> call = store.lock("x");
                CompletableFuture<Lock> cancelled = isDependent ? call.thenApply(it -> it) : call;
                CompletableFuture<Void> blocks = new CompletableFuture<>();
                CompletableFuture<Void> release = new CompletableFuture<>();
                AtomicInteger begun = new AtomicInteger();
                for (int i = 0; i < 2; i++) {
                    cancelled.whenComplete(
                            (it, error) -> {
                                begun.incrementAndGet();
                                blocks.complete(null);
                                release.join();
                            });
                }
                new Thread(() -> cancelled.cancel(false)).start();
                try {
                    OneNode.await(blocks);
                    assertTrue(call.isCancelled());
                    assertThrows(CancellationException.class, call::join);
                    held.unlock();
                    OneNode.await(store.lock("x")).unlock();
                    assertEquals(1, begun.get(), "the other one is left to the cancelling thread");
                } finally {
                    release.complete(null);
                }
            }
        }
    }

    @Test
    void tooManyBlockedContinuationsFailTheHealthAndDoNotKeepTheNodeOpen() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        CompletableFuture<Void> release = new CompletableFuture<>();
        List<CompletableFuture<Void>> blocked = new ArrayList<>();
        Supplier<Void> code =
                () -> {
                    for (int i = 0; i < 300; i++) {
                        var call = one.group.propose(OneNode.bytes("b"));
                        blocked.add(call.handle((done, error) -> release.join()));
                    }
                    return null;
                };
        OneNode.await(deliver(one, code));
        CatalogTest.waitForProblem(one.node, "block all delivery threads");
        one.close();
        release.complete(null);
        blocked.forEach(OneNode::await);
    }

    @Test
    void waitingForACallOfAnotherNodeOnTheDeliveryThreadFails() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready();
                Store store = OneStore.open(OneNode.folder())) {
            Executable wait = store.lock("x").await().lost()::await;
            var thrown = deliver(one, () -> assertThrows(LibraftException.class, wait));
            assertEquals(ErrorCode.WOULD_DEADLOCK, OneNode.await(thrown).code());
        }
    }

    @Test
    void waitingForACallInApplyFails() throws Exception {
        CompletableFuture<Group> own = new CompletableFuture<>();
        CompletableFuture<Throwable> thrown = new CompletableFuture<>();
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) throws Exception {
                        if (!thrown.isDone()) {
                            Executable wait = () -> own.join().propose(OneNode.bytes("b")).join();
                            thrown.complete(assertThrows(Exception.class, wait).getCause());
                        }
                        return super.one(entry);
                    }
                };
        try (OneNode one = new OneNode(ledger).ready()) {
            own.complete(one.group);
            one.group.propose(OneNode.bytes("a"));
            Throwable cause = OneNode.await(thrown);
            assertEquals(
                    ErrorCode.WOULD_DEADLOCK,
                    assertInstanceOf(LibraftException.class, cause).code());
        }
    }

    private static CompletableFuture<Completion> assertWaitsFail(Group group) {
        CompletableFuture<Completion> call = group.propose(OneNode.bytes("second"));
        CompletableFuture<Completion> refused = group.propose((byte[]) null);
        for (CompletableFuture<?> future :
                List.of(
                        call,
                        call.thenApply(Completion::result).thenApplyAsync(OneNode::text),
                        call.copy(),
                        refused.exceptionallyCompose(error -> call),
                        group.waitReadyAsync(OneNode.TIMEOUT))) {
            for (Executable wait :
                    List.<Executable>of(
                            future::join, future::get, () -> future.get(1, TimeUnit.HOURS))) {
                Throwable cause = assertThrows(Exception.class, wait).getCause();
                LibraftException error = assertInstanceOf(LibraftException.class, cause);
                assertEquals(ErrorCode.WOULD_DEADLOCK, error.code());
                assertEquals(Outcome.UNKNOWN, error.outcome());
            }
        }
        assertEquals("done", refused.handle((result, error) -> "done").join());
        return call;
    }

    @Test
    void everyProposalCompletesOnceAndInOrder() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            List<Integer> order = new ArrayList<>();
            List<CompletableFuture<?>> futures = new ArrayList<>();
            for (int i = 0; i < COUNT; i++) {
                futures.add(
                        one.group
                                .propose(OneNode.bytes("a"))
                                .thenAccept(
                                        done -> {
                                            synchronized (order) {
                                                order.add(
                                                        Integer.parseInt(
                                                                OneNode.text(done.result())));
                                            }
                                        }));
            }
            futures.forEach(OneNode::await);
            assertEquals(COUNT, order.size());
            assertEquals(COUNT, order.stream().distinct().count());
            assertEquals(COUNT, one.group.status().appliedIndex() - 2);
        }
    }
}
