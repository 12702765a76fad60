package io.libraft;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Checks that blocking calls release the carrier of a virtual thread. {@code VirtualThreadTest}
 * runs it with a single carrier.
 */
final class VirtualThreadProgram {
    private static final long TIMEOUT_SECONDS = Long.getLong("timeout", 60);
    private static final Duration FOREVER = Duration.ofDays(1);

    /** A short call may end before its caller parks. One that pins never passes a trial. */
    private static final int TRIALS = 20;

    private static int passed;
    private static int failed;

    private interface Step {
        void run() throws Exception;
    }

    /** Prepares a trial, and returns the call to check. */
    private interface Trial {
        Step prepare() throws Exception;
    }

    private VirtualThreadProgram() {}

    public static void main(String[] arguments) throws Exception {
        longCalls();
        shortCalls();
        snapshots();
        System.out.println(passed + " passed, " + failed + " failed");
        Runtime.getRuntime().halt(failed == 0 ? 0 : 1);
    }

    private static void longCalls() throws Exception {
        Node node = Node.open(options());
        CountDownLatch close = new CountDownLatch(1);
        applying(node, 2, close);
        waits("Node.close", node::close, close::countDown);
    }

    private static void shortCalls() throws Exception {
        Path directory = folder();
        yields("Node.open", () -> open(options()));
        yields("Store.open", () -> openStore(options()));
        try (Node node = Node.open(options(directory))) {
            long[] id = {0};
            yields("Store.close", () -> node.startStore(single(++id[0]))::close);
            node.startStore(single(100)).waitReady().await();
            yields("Store.attach", () -> () -> Store.attach(directory, 100, null, FOREVER));
        }
        Path path = folder();
        Storage archive = Storage.directory(path);
        yields("Storage.directory", () -> () -> Storage.directory(path));
        yields("Storage.put", () -> () -> archive.put("name", new byte[1]));
    }

    /** Saves and restores a snapshot on virtual threads, and compares its bytes. */
    private static void snapshots() throws Exception {
        Path directory = folder();
        try (Node node = Node.open(options(directory))) {
            Group group = node.startGroup(single(1), new Streams());
            group.propose(new byte[1]).join();
            group.takeSnapshot().join();
        }
        Streams restored = new Streams();
        try (Node node = Node.open(options(directory))) {
            node.startGroup(single(1), restored).withTimeout(FOREVER).waitReady().join();
        }
        report("a snapshot is restored as it was saved", restored.isEqual);
    }

    private static final class Streams extends Ledger {
        private static final byte[] PART = "part".repeat(1 << 18).getBytes();
        private volatile boolean isEqual;

        @Override
        public CompletionStage<Void> saveSnapshotAsync(OutputStream out) throws IOException {
            Path empty = folder();
            return virtual(
                    () -> {
                        boolean[] yielded = new boolean[3];
                        for (int i = 0; i < TRIALS; i++) {
                            yielded[0] |= letsOthersRun(() -> out.write(PART));
                            out.write(i);
                            yielded[1] |= letsOthersRun(out::flush);
                            yielded[2] |=
                                    letsOthersRun(() -> ((SnapshotWriter) out).writeFolder(empty));
                        }
                        report("SnapshotWriter.write", yielded[0]);
                        report("SnapshotWriter.flush", yielded[1]);
                        report("SnapshotWriter.writeFolder", yielded[2]);
                    });
        }

        @Override
        public CompletionStage<Void> restoreSnapshotAsync(InputStream in) {
            return virtual(
                    () -> {
                        boolean[] yielded = new boolean[2];
                        boolean equal = true;
                        for (int i = 0; i < TRIALS; i++) {
                            byte[] part = new byte[PART.length];
                            Path to = folder();
                            yielded[0] |= letsOthersRun(() -> in.readNBytes(part, 0, part.length));
                            equal &= Arrays.equals(PART, part) && in.read() == i;
                            yielded[1] |= letsOthersRun(() -> ((SnapshotReader) in).readFolder(to));
                        }
                        isEqual = equal && in.read() == -1;
                        report("SnapshotReader.read", yielded[0]);
                        report("SnapshotReader.readFolder", yielded[1]);
                    });
        }
    }

    /** The call ends only after {@code release}, which needs the carrier. It keeps an interrupt. */
    private static void waits(String name, Step call, Step release) throws Exception {
        AtomicBoolean interrupted = new AtomicBoolean();
        Step caller =
                () -> {
                    virtual(release);
                    Thread.currentThread().interrupt();
                    call.run();
                    interrupted.set(Thread.interrupted());
                };
        try {
            virtual(caller).get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
            report(name, interrupted.get());
        } catch (TimeoutException e) {
            report(name, false);
            release.run();
        }
    }

    private static void yields(String name, Trial trial) throws Exception {
        AtomicBoolean yielded = new AtomicBoolean();
        for (int i = 0; i < TRIALS && !yielded.get(); i++) {
            Step call = trial.prepare();
            virtual(() -> yielded.set(letsOthersRun(call))).get();
        }
        report(name, yielded.get());
    }

    private static boolean letsOthersRun(Step call) throws Exception {
        CompletableFuture<Void> other = virtual(() -> {});
        call.run();
        return other.isDone();
    }

    private static synchronized void report(String name, boolean isGood) {
        System.out.println((isGood ? "ok " : "FAILED ") + name);
        passed += isGood ? 1 : 0;
        failed += isGood ? 0 : 1;
    }

    private static CompletableFuture<Void> virtual(Step step) {
        CompletableFuture<Void> done = new CompletableFuture<>();
        Runnable body =
                () -> {
                    try {
                        step.run();
                        done.complete(null);
                    } catch (Throwable error) {
                        done.completeExceptionally(error);
                    }
                };
        Thread.startVirtualThread(body);
        return done;
    }

    /** Starts a group whose {@code apply} is running, and returns when the gate opens. */
    private static Group applying(Node node, long id, CountDownLatch gate) throws Exception {
        CountDownLatch entered = new CountDownLatch(1);
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) throws Exception {
                        entered.countDown();
                        gate.await();
                        return super.one(entry);
                    }
                };
        Group group = node.startGroup(single(id), ledger);
        group.propose(new byte[1]);
        entered.await();
        return group;
    }

    private static Step open(NodeOptions options) {
        return () -> Node.open(options);
    }

    private static Step openStore(NodeOptions options) {
        return () -> Store.open(options, single(1));
    }

    private static GroupOptions single(long groupId) {
        return new GroupOptions(groupId).initialMember(1, "127.0.0.1:0").proposalTimeout(FOREVER);
    }

    private static NodeOptions options() throws IOException {
        return options(folder()).listenAddress("127.0.0.1:0");
    }

    private static NodeOptions options(Path directory) {
        return new NodeOptions("test", 1, directory).segmentBytes(1 << 20);
    }

    private static Path folder() throws IOException {
        return Files.createTempDirectory(Path.of(""), "data-");
    }
}
