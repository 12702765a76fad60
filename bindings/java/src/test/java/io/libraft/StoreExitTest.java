package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.logging.Level;
import java.util.logging.Logger;

/** Stores in processes of their own: how these end, and what a small heap can take. */
@Timeout(120)
@Tag("slow")
class StoreExitTest {
    @ParameterizedTest
    @CsvSource({"return, 0", "exit, 3"})
    void theVirtualMachineEndsWithAHeldLockAndWaitingCalls(String how, int code) throws Exception {
        Path folder = OneNode.folder();
        Programs.Ended ended = run(folder, how);
        assertEquals(code, ended.code(), ended.err());
        assertEquals(List.of("ending"), ended.lines(), ended.err());
        try (Store store = OneStore.open(folder.resolve("data"))) {
            assertEquals("v", store.get("k").await().orElseThrow().valueText());
            store.lock("x").await().close();
        }
    }

    @Test
    void aShutdownHookCanUseEveryStoreButThatOfANode() throws Exception {
        Path folder = OneNode.folder();
        Programs.Ended ended = run(folder, "hook");
        assertEquals(List.of("unlocked true"), ended.lines(), ended.err());
        assertEquals(0, ended.code(), ended.err());
        try (Store store = OneStore.open(folder.resolve("data"))) {
            assertEquals("2", store.get("requests").await().orElseThrow().valueText());
            assertEquals(List.of(), store.leases().await());
        }
    }

    @Test
    void aShutdownHookCanUseANodeIfThatOfTheLibraryIsTurnedOff() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "own hook");
        assertEquals(List.of("200"), ended.lines(), ended.err());
    }

    @Test
    void aContinuationMayExitAlthoughAShutdownHookUsesAndClosesItsStore() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "exit when lost");
        assertEquals(List.of("1"), ended.lines(), ended.err());
        assertEquals(7, ended.code(), ended.err());
    }

    @Test
    void aResultThatExceedsTheHeapIsRefusedAndCallsLeaveNothingInIt() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "heap");
        assertEquals(List.of("TOO_LARGE", "40", "TOO_LARGE"), ended.lines(), ended.err());
    }

    @Test
    void aResultForWhichTheHeapHasNoRoomFailsOnlyItsCall() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "shortage");
        assertEquals(List.of("TOO_LARGE", "TOO_LARGE", "6"), ended.lines(), ended.err());
    }

    @Test
    void resultsOutlastAHeapThatIsFullToTheLastByte() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "exhaustion");
        List<String> expected = List.of("v", "FUTURE_REVISION", "unlocked true", "leases []");
        assertEquals(expected, ended.lines(), ended.err());
    }

    @Test
    void aFullHeapLeavesNoLockWithoutAnOwner() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "orphans");
        assertEquals(List.of("free"), ended.lines(), ended.err());
    }

    private static Programs.Ended run(Path folder, String how) throws Exception {
        String classes =
                Programs.binding() + ":" + Programs.ROOT.resolve("target/java/test-classes");
        String program = Program.class.getName();
        return Programs.run(
                folder,
                "-Xmx24m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                classes,
                program,
                how);
    }

    static final class Program {
        /** A linked list that fills the heap. */
        private static volatile Object[] ballast;

        private static volatile boolean isFull;

        private static final Logger LOGGER = Logger.getLogger("io.libraft");

        public static void main(String[] arguments) throws Exception {
            if (arguments[0].equals("orphans")) {
                // A record that is logged while the heap fills would leave room afterwards.
                LOGGER.setLevel(Level.OFF);
            }
            NodeOptions node =
                    new NodeOptions("test", 1, Path.of("data")).tick(Duration.ofMillis(20));
            Store store = Store.open(node, new GroupOptions(1).initialMember(1, "127.0.0.1:0"));
            if (arguments[0].equals("heap")) {
                fill(store);
                return;
            }
            if (arguments[0].equals("shortage")) {
                readWithoutRoom(store);
                return;
            }
            if (arguments[0].equals("exhaustion")) {
                exhaust(store);
                return;
            }
            if (arguments[0].equals("orphans")) {
                abandonLocks(store);
                return;
            }
            if (arguments[0].equals("own hook")) {
                store.close();
                useNodeInHook();
                return;
            }
            if (arguments[0].equals("hook")) {
                useInHook(store);
                return;
            }
            if (arguments[0].equals("exit when lost")) {
                exitWhenLost(store);
            }
            store.put("k", "v").await();
            LockOptions options = new LockOptions().ttl(Duration.ofSeconds(4));
            store.lock("x", options).await();
            store.lock("x", options);
            store.watch(KeyRange.all()).await().forEachAsync(event -> {});
            System.out.println("ending");
            if (arguments[0].equals("exit")) {
                System.exit(3);
            }
        }

        private static void exitWhenLost(Store store) throws InterruptedException {
            Runnable hook =
                    () -> {
                        System.out.println(store.increment("exits").join());
                        store.close();
                    };
            Runtime.getRuntime().addShutdownHook(new Thread(hook));
            Lock lock = store.lock("x").await();
            lock.lost().thenRun(() -> System.exit(7));
            store.revokeLease(lock.leaseId());
            Thread.currentThread().join();
        }

        private static void useNodeInHook() {
            System.setProperty("io.libraft.shutdownHook", "false");
            Node node = Node.open(new NodeOptions("test", 1, Path.of("node")));
            Store store = node.startStore(new GroupOptions(1).initialMember(1, "127.0.0.1:0"));
            Runnable hook =
                    () -> {
                        for (int i = 1; i < 200; i++) {
                            store.increment("requests").join();
                        }
                        System.out.println(store.increment("requests").join());
                        node.close();
                    };
            Runtime.getRuntime().addShutdownHook(new Thread(hook));
        }

        private static void useInHook(Store store) throws InterruptedException {
            Lock lock = store.lock("x").await();
            Store attached = Store.attach(Path.of("data"));
            Node node = Node.open(new NodeOptions("test", 1, Path.of("node")));
            Store ofNode = node.startStore(new GroupOptions(1).initialMember(1, "127.0.0.1:0"));
            Pending<Void> lost = ofNode.lock("x").await().lost();
            Runnable hook =
                    () -> {
                        // This lock is renewed until the library's hook closes the node.
                        lost.join();
                        node.close();
                        store.increment("requests").join();
                        attached.increment("requests").join();
                        System.out.println("unlocked " + lock.unlock().join());
                    };
            Runtime.getRuntime().addShutdownHook(new Thread(hook));
        }

        private static void readWithoutRoom(Store store) throws InterruptedException {
            for (int i = 0; i < 5; i++) {
                store.put("k" + i, new byte[1 << 20]).await();
            }
            store.put("small", new byte[1_000_000]).await();
            List<byte[]> blocks = new ArrayList<>(1_000);
            try {
                while (true) {
                    blocks.add(new byte[64 << 10]);
                }
            } catch (OutOfMemoryError e) {
                for (int i = 0; i < 48; i++) {
                    blocks.set(i, null);
                }
            }
            try {
                store.range(KeyRange.all()).await();
            } catch (LibraftException e) {
                System.out.println(e.code());
            }
            // Each of these has room, but not all together.
            List<Pending<?>> gets = new ArrayList<>();
            for (int i = 0; i < 8; i++) {
                gets.add(store.get("small"));
            }
            try {
                gets.get(7).await();
            } catch (LibraftException e) {
                System.out.println(e.code());
            }
            gets.clear();
            blocks.clear();
            System.out.println(store.range(KeyRange.all()).await().items().size());
        }

        /**
         * Fills the heap on the delivery thread, and releases a little whenever that thread pauses.
         * So it runs out of memory at many points of the deliveries that follow.
         */
        private static void exhaust(Store store) throws InterruptedException {
            store.put("k", "v").await();
            Thread[] delivering = new Thread[1];
            CountDownLatch asked = new CountDownLatch(1);
            Pending<Changes> trigger =
                    store.changes(KeyRange.key("go"), store.revision().await(), Duration.ofHours(1));
            trigger.thenRun(
                    () -> {
                        while (asked.getCount() > 0) {
                            Thread.yield();
                        }
                        fillHeap();
                        delivering[0] = Thread.currentThread();
                        isFull = true;
                    });
            store.put("go", "");
            while (!trigger.isDone()) {
                Thread.yield();
            }
            Pending<Optional<Item>> get = store.get("k");
            Pending<?> refused = store.compact(1_000);
            Pending<Optional<Lock>> lock = store.tryLock("l".repeat(1_010));
            Thread.State paused = Thread.State.TIMED_WAITING;
            // A first call may allocate.
            Thread.currentThread().getState();
            Thread.currentThread().isAlive();
            Thread.sleep(0);
            lock.isDone();
            asked.countDown();
            while (!isFull) {
                Thread.yield();
            }
            int links = 1;
            while (!(lock.isDone() && get.isDone() && refused.isDone())) {
                if (!delivering[0].isAlive()) {
                    ballast = null;
                    throw new AssertionError("the delivery thread has died");
                }
                if (delivering[0].getState() == paused) {
                    links += 1 + links / 8;
                    for (int i = 0; i < links && ballast != null; i++) {
                        ballast = (Object[]) ballast[0];
                    }
                }
                Thread.sleep(50);
            }
            ballast = null;
            System.out.println(get.await().orElseThrow().valueText());
            try {
                refused.await();
            } catch (LibraftException e) {
                System.out.println(e.code());
            }
            // A second owner of the lock would free it now.
            System.gc();
            System.out.println("unlocked " + lock.await().orElseThrow().unlock().await());
            System.out.println("leases " + store.leases().await());
        }

        private static void abandonLocks(Store store) throws InterruptedException {
            // The first use of a class allocates.
            Shortage.caused(new OutOfMemoryError());
            Lock held = store.lock("x").await();
            Pending<Lock> next = store.lock("x");
            Group group = store.group();
            group.status();
            awaitIdleDelivery();
            fillHeap();
            try {
                // The native half cannot allocate its answer.
                group.status();
            } catch (OutOfMemoryError e) {
                // The virtual machine has survived.
            }
            try {
                next.await();
            } catch (OutOfMemoryError e) {
                held.close();
            }
            ballast = null;
            store.lock("x").await().close();
            System.out.println("free");
        }

        /** A delivery that ended after the heap was filled would leave room too. */
        private static void awaitIdleDelivery() {
            for (Thread thread : Thread.getAllStackTraces().keySet()) {
                while (thread.getName().startsWith("libraft-shared")
                        && !thread.getStackTrace()[0].getMethodName().equals("take")) {
                    Thread.yield();
                }
            }
        }

        private static void fillHeap() {
            for (int length = 4_096; length > 0; length /= 4) {
                try {
                    while (true) {
                        Object[] link = new Object[length];
                        link[0] = ballast;
                        ballast = link;
                    }
                } catch (OutOfMemoryError e) {
                    // Smaller links fill what is left.
                }
            }
        }

        private static void fill(Store store) throws InterruptedException {
            for (int i = 0; i < 40; i++) {
                store.put("k" + i, new byte[1 << 20]).await();
            }
            try {
                store.range(KeyRange.all()).await();
            } catch (UsageException e) {
                System.out.println(e.code());
            }
            // The heap would not hold what these calls refer to.
            for (int i = 0; i < 100; i++) {
                byte[] block = new byte[1 << 20];
                Watch watch = store.watch(KeyRange.key("k")).await();
                watch.forEachAsync(event -> Arrays.fill(block, (byte) 2));
                watch.close();
                try (Lock lock = store.lock("x").await()) {
                    lock.lost().thenRun(() -> Arrays.fill(block, (byte) 1));
                }
            }
            Page keys = store.range(KeyRange.all(), new RangeOptions().keysOnly(true)).await();
            System.out.println(keys.items().size());
            try (Watch watch = store.watch(KeyRange.all()).await()) {
                store.deleteRange(KeyRange.all()).await();
                watch.iterator().next();
            } catch (UsageException e) {
                System.out.println(e.code());
            }
        }
    }
}
