package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The threads of futures, and their cancellation. */
class PendingTest extends OneStore {
    /** Runs {@code body} as the continuation of a proposal, on a thread of the library. */
    private static void afterProposal(Consumer<OneNode> body) throws Exception {
        CountDownLatch attached = new CountDownLatch(1);
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) throws Exception {
                        attached.await();
                        return super.one(entry);
                    }
                };
        try (OneNode one = new OneNode(ledger)) {
            var done = one.group.propose(new byte[1]).thenRun(() -> body.accept(one));
            attached.countDown();
            done.get();
        }
    }

    @Test
    @Tag("smoke")
    void theContinuationOfAProposalMayWaitForOthersAndClose() throws Exception {
        afterProposal(
                one -> {
                    CompletableFuture<?>[] all = new CompletableFuture<?>[20];
                    Runnable nested = () -> one.propose("nested");
                    Arrays.setAll(all, i -> one.group.propose(new byte[1]).thenRun(nested));
                    CompletableFuture.allOf(all).join();
                    assertEquals("42", one.propose("last"));
                    one.close();
                });
    }

    @Test
    void theContinuationOfAProposalDelaysNoOtherKindOfCall() throws Exception {
        afterProposal(
                one -> {
                    Pending<Void> closed = one.node.closeAsync();
                    while (!closed.isDone()) {
                        Thread.yield();
                    }
                });
    }

    @Test
    void aContinuationThatWaitsForAMonitorDoesNotDelayItsOwner() throws Exception {
        CountDownLatch entered = new CountDownLatch(1);
        Runnable blocked =
                () -> {
                    entered.countDown();
                    synchronized (this) {
                        notifyAll();
                    }
                };
        synchronized (this) {
            store.changes(KeyRange.all(), store.revision().await()).thenRun(blocked);
            store.put("k", "v").await();
            entered.await();
            assertEquals("v", text("k"));
        }
    }

    @Test
    void anInterruptACancellationAndATimeoutEachLeaveTheQueueOfALock() throws Exception {
        List<Consumer<Pending<Lock>>> endings =
                List.of(
                        call -> call.cancel(false),
                        call -> call.orTimeout(0, TimeUnit.SECONDS),
                        call -> {
                            Thread.currentThread().interrupt();
                            assertThrows(InterruptedException.class, call::await);
                        });
        store.lock("l", new LockOptions().ttl(Duration.ofSeconds(60))).await();
        for (Consumer<Pending<Lock>> end : endings) {
            Pending<Lock> call = store.lock("l");
            awaitStatus(status -> status.keys() == 2);
            end.accept(call);
            awaitStatus(status -> status.keys() == 1);
        }
    }

    @Test
    void aLockThatWaitsForTheExecutorIsReleasedByACancellation() throws Exception {
        CompletableFuture<Runnable> task = new CompletableFuture<>();
        try (Store other = Store.attach(directory, 1, task::complete, Pending.FOREVER)) {
            Pending<Optional<Lock>> call = other.tryLock("l");
            task.get();
            assertTrue(call.cancel(false));
            task.get().run();
            store.lock("l").await().close();
        }
    }

    @Test
    void callsCompleteAfterTheExecutorWasShutDown() throws Exception {
        ExecutorService executor = Executors.newSingleThreadExecutor();
        executor.shutdown();
        try (Store other = Store.attach(directory, 1, executor, Pending.FOREVER)) {
            assertEquals(1, other.increment("k").await());
        }
    }
}
