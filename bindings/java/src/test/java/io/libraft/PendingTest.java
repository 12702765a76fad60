package io.libraft;

import static io.libraft.OneNode.TIMEOUT;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import static java.util.concurrent.TimeUnit.DAYS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import org.junit.jupiter.api.Test;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** Waiting for a call of a store by the methods of {@code CompletableFuture}, and giving up. */
class PendingTest extends OneStore {
    private interface Wait {
        void on(CompletableFuture<?> future) throws Exception;
    }

    private static final List<Wait> WAITS =
            List.of(CompletableFuture::join, CompletableFuture::get, it -> it.get(1, DAYS));

    @Test
    void joinAndGetFailOnTheDeliveryThread() throws Exception {
        store.lock("held").await();
        for (Wait wait : WAITS) {
            assertRefused(Outcome.REJECTED, wait, () -> store.get("k"));
            assertRefused(Outcome.UNKNOWN, wait, () -> store.delete("k"));
            assertRefused(Outcome.REJECTED, wait, () -> store.lock("held"));
            assertRefused(Outcome.UNKNOWN, wait, () -> store.lock("held").thenApply(Lock::token));
            assertRefused(
                    Outcome.UNKNOWN,
                    wait,
                    () -> store.get("k").thenApply(item -> "k").thenCompose(store::delete));
        }
        Pending<Long> done = store.revision();
        assertEquals(done.await(), onDeliveryThread(done::join).get());
    }

    @Test
    void aGetThatTimesOutOrIsInterruptedLeavesTheQueue() throws Exception {
        store.lock("x").await();
        assertLeaves(call -> assertThrows(TimeoutException.class, () -> call.get(1, MILLISECONDS)));
        assertLeaves(
                call -> {
                    Thread.currentThread().interrupt();
                    assertThrows(InterruptedException.class, call::get);
                });
    }

    @Test
    void givingUpADependentFutureLeavesTheQueue() throws Exception {
        store.lock("x").await();
        List<Wait> ways =
                List.of(
                        it -> it.cancel(false),
                        it -> it.completeOnTimeout(null, 1, MILLISECONDS).get(),
                        it -> assertThrows(TimeoutException.class, () -> it.get(1, MILLISECONDS)),
                        it -> {
                            Future<?> timed = it.orTimeout(1, MILLISECONDS);
                            Exception error = assertThrows(ExecutionException.class, timed::get);
                            assertInstanceOf(TimeoutException.class, error.getCause());
                        });
        for (Wait way : ways) {
            assertLeaves(call -> way.on(call.thenApply(lock -> lock).thenApply(lock -> lock)));
        }
    }

    @Test
    void aTimeoutEndsNeitherAWatchNorALockThatWasReceived() throws Exception {
        try (Watch watch = store.watch(KeyRange.all()).await()) {
            Pending<Void> feed = watch.forEachAsync(event -> {});
            assertThrows(TimeoutException.class, () -> feed.get(1, MILLISECONDS));
            feed.thenRun(() -> {}).cancel(false);
            assertFalse(feed.isDone());
        }
        Pending<Lock> call = store.lock("x");
        Future<Object> work = call.thenCompose(lock -> new CompletableFuture<>());
        try (Lock lock = call.await()) {
            assertTrue(work.cancel(false));
            assertTrue(store.txn(new Txn().when(lock.guard())).await().succeeded());
        }
    }

    @Test
    void awaitLostWakesWhileTheDeliveryThreadIsBusy() throws Exception {
        CompletableFuture<Void> gate = new CompletableFuture<>();
        try (Store other = Store.attach(directory)) {
            Lock lock = store.lock("x").await();
            blockDeliveries(gate);
            other.revokeLease(lock.leaseId());
            assertTrue(lock.awaitLost(Duration.ofDays(1)));
        } finally {
            gate.complete(null);
        }
    }

    private void assertLeaves(Wait giveUp) throws Exception {
        Pending<Lock> call = store.lock("x", new LockOptions().ttl(TIMEOUT));
        awaitStatus(status -> status.keys() == 2);
        giveUp.on(call);
        awaitStatus(status -> status.keys() == 1 && status.leases() == 1);
    }

    private void assertRefused(Outcome outcome, Wait wait, Supplier<CompletableFuture<?>> call)
            throws Exception {
        CompletableFuture<Future<?>> made = new CompletableFuture<>();
        Future<Exception> refusal =
                onDeliveryThread(
                        () -> {
                            CompletableFuture<?> future = call.get();
                            made.complete(future);
                            return assertThrows(Exception.class, () -> wait.on(future));
                        });
        try {
            var error = assertInstanceOf(LibraftException.class, refusal.get().getCause());
            assertEquals(ErrorCode.WOULD_DEADLOCK, error.code());
            assertEquals(outcome, error.outcome());
        } finally {
            // After a deadlock, this lets the store close.
            made.thenAccept(future -> future.cancel(false));
        }
    }
}
