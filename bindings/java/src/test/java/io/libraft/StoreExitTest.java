package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Stores in processes of their own: how these end, and what a small heap can take. */
@Timeout(120)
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
    void aResultThatExceedsTheHeapIsRefusedAndCallsLeaveNothingInIt() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "heap");
        assertEquals(List.of("TOO_LARGE", "40", "TOO_LARGE"), ended.lines(), ended.err());
    }

    @Test
    void aResultForWhichTheHeapHasNoRoomFailsOnlyItsCall() throws Exception {
        Programs.Ended ended = run(OneNode.folder(), "shortage");
        assertEquals(List.of("TOO_LARGE", "TOO_LARGE", "6"), ended.lines(), ended.err());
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
        public static void main(String[] arguments) throws Exception {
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
            if (arguments[0].equals("hook")) {
                useInHook(store);
                return;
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
            List<byte[]> ballast = new ArrayList<>(1_000);
            try {
                while (true) {
                    ballast.add(new byte[64 << 10]);
                }
            } catch (OutOfMemoryError e) {
                for (int i = 0; i < 48; i++) {
                    ballast.set(i, null);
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
            ballast.clear();
            System.out.println(store.range(KeyRange.all()).await().items().size());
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
                byte[] ballast = new byte[1 << 20];
                Watch watch = store.watch(KeyRange.key("k")).await();
                watch.forEachAsync(event -> Arrays.fill(ballast, (byte) 2));
                watch.close();
                try (Lock lock = store.lock("x").await()) {
                    lock.lost().thenRun(() -> Arrays.fill(ballast, (byte) 1));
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
