package io.libraft;

import static io.libraft.OneNode.TIMEOUT;
import static io.libraft.OneNode.assertFails;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** Locks and leases: their scopes, their cancellation, and the garbage collector. */
class LockTest extends OneStore {
    @Test
    void leavingTheScopeUnlocksAndTheGuardThenFails() throws Exception {
        Txn guarded = new Txn().then(Operation.increment("n", 1));
        try (Lock lock = store.lock("cron", new LockOptions().value("me")).await()) {
            Item holder = store.holder("cron").await().orElseThrow();
            assertEquals("me", holder.valueText());
            assertEquals(lock.token(), holder.createRevision());
            assertArrayEquals(lock.key(), holder.key());
            assertEquals(Optional.empty(), store.tryLock("cron").await());
            assertTrue(store.txn(guarded.when(lock.guard())).await().succeeded());
            store.put("owned", "", new WriteOptions().lease(lock)).await();
            assertFalse(lock.awaitLost(Duration.ofMillis(1)));
        }
        assertNull(text("owned"));
        assertFalse(store.txn(guarded).await().succeeded());
        Lock next = store.tryLock("cron").await().orElseThrow();
        assertTrue(next.unlock().await());
        assertFalse(next.unlock().await());
    }

    @Test
    void aHolderLearnsThatItsLockWasRevoked() throws Exception {
        try (Lock lock = store.lock("x").await()) {
            lock.lost().cancel(false);
            for (int poll = 0; poll < 5; poll++) {
                lock.lost().orTimeout(1, TimeUnit.MILLISECONDS).exceptionally(e -> null).join();
            }
            Pending<Void> lost = lock.lost();
            assertTrue(lost.getNumberOfDependents() <= 1);
            assertTrue(lost == lock.lost(), "a program that polls must not accumulate futures");
            assertFalse(lost.isDone());
            store.revokeLease(lock.leaseId()).await();
            assertTrue(lock.awaitLost(TIMEOUT));
            lost.await();
            assertEquals(Duration.ZERO, lock.validFor());
        }
    }

    @Test
    void anInterruptACancellationAndATimeoutEachLeaveTheQueue() throws Exception {
        store.lock("x", new LockOptions().ttl(TIMEOUT)).await();
        FutureTask<InterruptedException> blocked =
                new FutureTask<>(
                        () -> assertThrows(InterruptedException.class, store.lock("x")::await));
        Thread thread = new Thread(blocked);
        thread.start();
        Pending<Lock> cancelled = store.lock("x");
        Pending<Lock> timedOut = store.lock("x");
        awaitStatus(status -> status.keys() == 4);

        thread.interrupt();
        blocked.get();
        awaitStatus(status -> status.keys() == 3);
        cancelled.cancel(false);
        awaitStatus(status -> status.keys() == 2);
        timedOut.orTimeout(1, TimeUnit.MILLISECONDS);
        awaitStatus(status -> status.keys() == 1 && status.leases() == 1);

        LockOptions brief = new LockOptions().timeout(Duration.ofMillis(1));
        assertFails(ErrorCode.TIMEOUT, store.lock("x", brief)::await);
    }

    @Test
    void whatIsGrantedButNotYetDeliveredIsReleasedByACancellation() throws Exception {
        try (Store observer = Store.attach(directory)) {
            CompletableFuture<Void> gate = new CompletableFuture<>();
            blockDeliveries(gate);
            try {
                List<Pending<?>> calls =
                        List.of(store.lock("a"), store.tryLock("b"), store.lease(TIMEOUT));
                StoreStatus status;
                do {
                    status = observer.status().await();
                } while (status.leases() < 3 || status.keys() < 3);
                calls.forEach(call -> assertTrue(call.cancel(false)));
            } finally {
                gate.complete(null);
            }
        }
        awaitStatus(status -> status.leases() == 0);
    }

    @Test
    void theGarbageCollectorReleasesNeitherALockNorItsStore() throws Exception {
        Path other = OneNode.folder();
        WeakReference<Object> lock = new WeakReference<>(open(other).lock("x").await());
        while (lock.get() != null) {
            System.gc();
        }
        // Native objects whose owners are gone are dropped as new ones are made.
        for (int i = 0; i < 200; i++) {
            store.lease(TIMEOUT).await().revoke();
        }
        try (Store attached = Store.attach(other)) {
            Item holder = attached.holder("x").await().orElseThrow();
            attached.revokeLease(holder.lease()).await();
        }
        // With the lock, the last reference to the store is gone.
        while (isInUse(other)) {
            System.gc();
        }
    }

    private static boolean isInUse(Path directory) {
        try {
            Node.open(OneNode.options(directory)).close();
            return false;
        } catch (OperationalException e) {
            assertEquals(ErrorCode.DIRECTORY_IN_USE, e.code());
            return true;
        }
    }

    @Test
    void closingALockOnTheDeliveryThreadUnlocksWithoutWaiting() throws Exception {
        Lock lock = store.lock("x").await();
        onDeliveryThread(Executors.callable(lock::close)).get();
        store.lock("x").await().close();
    }

    @Test
    void leavingTheScopeRevokesALease() throws Exception {
        long id;
        try (Lease lease = store.lease(TIMEOUT).await()) {
            id = lease.id();
            store.compareAndSet("k", null, "v", new WriteOptions().lease(lease)).await();
            lease.renew().await();
            LeaseInfo info = store.leaseInfo(id).await().orElseThrow();
            assertEquals(List.of("k"), info.keyTexts());
            assertEquals(TIMEOUT, info.ttl());
            assertEquals(TIMEOUT, lease.ttl());
            assertEquals(TIMEOUT, store.renewLease(id).await());
            assertEquals(List.of(id), store.leases().await());
        }
        assertNull(text("k"));
        assertEquals(Optional.empty(), store.leaseInfo(id).await());
        assertFails(ErrorCode.LEASE_LOST, store.renewLease(id)::await);
    }

    @Test
    void onlyALeaseWithoutAutomaticRenewalExpires() throws Exception {
        try (Lease lease = store.lease(Duration.ofSeconds(2), false).await()) {
            lease.lost().await();
            assertFails(ErrorCode.LEASE_LOST, lease.renew()::await);
        }
        try (Lease lease = store.lease(Duration.ofSeconds(8)).await()) {
            // Only a renewal can make the time grow.
            for (Duration last = lease.validFor(), now; ; last = now) {
                assertFalse(lease.awaitLost(Duration.ofMillis(20)));
                now = lease.validFor();
                if (now.compareTo(last) > 0) {
                    break;
                }
            }
        }
    }
}
