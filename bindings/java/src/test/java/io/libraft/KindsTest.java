package io.libraft;

import static io.libraft.OneNode.assertFails;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;

/** The kinds of state machines that are not only in memory. */
class KindsTest {
    /** Saves a copy while apply continues, as soon as the test allows it. */
    private static class Concurrent extends Ledger implements ConcurrentStateMachine<List<String>> {
        final CountDownLatch saving = new CountDownLatch(1);
        final CountDownLatch goOn = new CountDownLatch(1);
        final AtomicInteger views = new AtomicInteger();

        @Override
        public List<String> prepareSnapshot() throws Exception {
            views.incrementAndGet();
            return new ArrayList<>(entries);
        }

        @Override
        public void saveSnapshot(List<String> view, OutputStream out) throws Exception {
            saving.countDown();
            goOn.await();
            out.write(OneNode.bytes(String.join("\n", view)));
        }

        @Override
        public void saveSnapshot(OutputStream out) throws IOException {
            throw new AssertionError("the library saves views");
        }

        @Override
        public void releaseSnapshot(List<String> view) {
            views.decrementAndGet();
        }

        @Override
        public void restoreSnapshot(InputStream in) throws IOException {
            entries.clear();
            entries.addAll(List.of(OneNode.text(in.readAllBytes()).split("\n")));
        }
    }

    @Test
    void anInterruptDoesNotReachTheNextCallback() throws Exception {
        Ledger machine =
                new Ledger() {
                    @Override
                    byte[] one(String entry) {
                        boolean wasInterrupted = Thread.interrupted();
                        Thread.currentThread().interrupt();
                        return OneNode.bytes("" + wasInterrupted);
                    }
                };
        try (OneNode one = new OneNode(machine).ready()) {
            for (int i = 0; i < 50; i++) {
                assertEquals("false", one.propose("a"));
            }
        }
    }

    @Test
    void aRestoreThatCloseHasCancelledIsNoFailure() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        one.propose("a");
        OneNode.await(one.group.takeSnapshot());
        one.close();
        CompletableFuture<Void> restoring = new CompletableFuture<>();
        Ledger machine =
                new Ledger() {
                    @Override
                    public void restoreSnapshot(InputStream in) throws IOException {
                        restoring.complete(null);
                        while (!((SnapshotReader) in).isCancelled()) {
                            Thread.yield();
                        }
                        in.readAllBytes();
                    }
                };
        OneNode again = new OneNode(one.directory, machine);
        OneNode.await(restoring);
        again.node.close();
    }

    @Test
    void aRestoreThatWaitsForItsStorageIsNoFailure() throws Exception {
        CompletableFuture<Void> restoring = new CompletableFuture<>();
        Storage storage =
                new MemoryStorage() {
                    @Override
                    public Optional<byte[]> get(String name) throws Exception {
                        if (restoring.isDone()) {
                            throw new IOException("the bucket is down");
                        }
                        return super.get(name);
                    }
                };
        Ledger machine =
                new Ledger() {
                    @Override
                    public void saveSnapshot(OutputStream out) throws IOException {
                        byte[] state = new byte[32 << 20];
                        new Random(1).nextBytes(state);
                        out.write(state);
                    }

                    @Override
                    public void restoreSnapshot(InputStream in) throws IOException {
                        restoring.complete(null);
                        in.readAllBytes();
                    }
                };
        NodeOptions options = OneNode.options(OneNode.folder()).snapshotStorage(storage);
        try (Node node = Node.open(options)) {
            Group group = node.startGroup(OneNode.groupOptions(), machine);
            OneNode.await(group.propose(OneNode.bytes("a")));
            OneNode.await(group.takeSnapshot());
        }
        try (Node node = Node.open(options)) {
            node.startGroup(OneNode.groupOptions(), machine);
            CatalogTest.waitForProblem(node, "the bucket is down");
        }
    }

    /** A program's {@code destroy} often waits for the executor that completes its stages. */
    @Test
    void aLateSnapshotDoesNotDestroyTheMachineOnTheThreadThatPreparedIt() throws Exception {
        CompletableFuture<Void> preparing = new CompletableFuture<>();
        CompletableFuture<List<String>> prepared = new CompletableFuture<>();
        CompletableFuture<Thread> destroyer = new CompletableFuture<>();
        Concurrent machine =
                new Concurrent() {
                    @Override
                    public CompletionStage<List<String>> prepareSnapshotAsync() {
                        preparing.complete(null);
                        return prepared;
                    }

                    @Override
                    public void destroy() {
                        destroyer.complete(Thread.currentThread());
                    }
                };
        try (OneNode one = new OneNode(machine).ready()) {
            one.propose("a");
            one.group.takeSnapshot();
            OneNode.await(preparing);
        }
        prepared.complete(List.of());
        assertNotSame(Thread.currentThread(), OneNode.await(destroyer));
    }

    @Test
    void aConcurrentMachineAppliesWhileItIsSaved() throws Exception {
        Concurrent machine = new Concurrent();
        OneNode one = new OneNode(machine).ready();
        one.propose("a");
        one.propose("b");
        var snapshot = one.group.takeSnapshot();
        machine.saving.await();
        assertEquals("3", one.propose("c"));
        machine.goOn.countDown();
        OneNode.await(snapshot);
        one.close();
        assertEquals(0, machine.views.get(), "every view is released");
        Concurrent restored = new Concurrent();
        try (OneNode again = new OneNode(one.directory, restored).ready()) {
            assertEquals(List.of("a", "b", "c"), restored.entries);
            assertEquals("4", again.propose("d"));
        }
    }

    @Test
    void aPrepareThatFailsFailsTheSnapshotOnly() throws Exception {
        Concurrent machine =
                new Concurrent() {
                    @Override
                    public List<String> prepareSnapshot() throws Exception {
                        throw new IllegalStateException("no view");
                    }
                };
        try (OneNode one = new OneNode(machine).ready()) {
            one.propose("a");
            LibraftException error =
                    assertFails(
                            ErrorCode.SAVE_FAILED,
                            () -> OneNode.await(one.group.takeSnapshot()));
            assertEquals("no view", error.getCause().getMessage());
            assertEquals("2", one.propose("b"));
        }
    }

    /** Stores its state in a file, with the index of the last entry, which open returns. */
    private static final class OnDisk extends Concurrent
            implements OnDiskStateMachine<List<String>> {
        final Path file;
        final AtomicInteger syncs = new AtomicInteger();
        long index;
        int applied;

        OnDisk(Path file) {
            this.file = file;
            goOn.countDown();
        }

        @Override
        public Opened open() throws Exception {
            if (Files.exists(file)) {
                List<String> lines = Files.readAllLines(file);
                index = Long.parseLong(lines.get(0));
                entries.addAll(lines.subList(1, lines.size()));
            }
            return Opened.at(index);
        }

        @Override
        public byte[][] apply(Entries batch) throws Exception {
            applied += batch.size();
            index = batch.get(batch.size() - 1).index();
            return super.apply(batch);
        }

        @Override
        public void sync() throws IOException {
            syncs.incrementAndGet();
            List<String> lines = new ArrayList<>(List.of(Long.toString(index)));
            lines.addAll(entries);
            Files.write(file, lines);
        }
    }

    @Test
    void anOnDiskMachineResumesWhereItStopped() throws Exception {
        Path directory = OneNode.folder();
        Path file = directory.resolveSibling(directory.getFileName() + ".state");
        OnDisk machine = new OnDisk(file);
        OneNode one = new OneNode(directory, machine).ready();
        one.propose("a");
        one.propose("b");
        OneNode.await(one.group.takeSnapshot());
        assertTrue(machine.syncs.get() > 0);
        one.propose("c");
        one.close();
        OnDisk again = new OnDisk(file);
        try (OneNode next = new OneNode(directory, again).ready()) {
            assertEquals("4", next.propose("d"));
            assertEquals(List.of("a", "b", "c", "d"), again.entries);
            assertEquals(2, again.applied, "what was synced is not applied again");
        }
    }

    @Test
    void aMachineBeyondTheLogIsRefused() throws Exception {
        Path directory = OneNode.folder();
        Path file = directory.resolveSibling(directory.getFileName() + ".state");
        Files.write(file, List.of("1000"));
        try (OneNode one = new OneNode(directory, new OnDisk(file))) {
            assertFails(ErrorCode.MACHINE_AHEAD, one::ready);
        }
    }

    @Test
    void aFailedOpenIsReported() throws Exception {
        Path directory = OneNode.folder();
        Path file = directory.resolveSibling(directory.getFileName() + ".state");
        Files.write(file, List.of("no number"));
        try (OneNode one = new OneNode(directory, new OnDisk(file))) {
            LibraftException error = assertFails(ErrorCode.OPEN_FAILED, one::ready);
            assertEquals(NumberFormatException.class, error.getCause().getClass());
        }
    }
}
