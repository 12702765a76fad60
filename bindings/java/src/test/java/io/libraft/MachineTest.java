package io.libraft;

import static io.libraft.OneNode.assertFails;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

class MachineTest {
    /** What a callback throws; recognised by identity. */
    private static final class Planned extends Exception {
        private static final long serialVersionUID = 1L;

        Planned(String message) {
            super(message);
        }
    }

    @Test
    void aTestCanMakeEntries() {
        Entry second = Entries.of(7, OneNode.bytes("a"), OneNode.bytes("bc")).get(1);
        assertEquals(List.of(8L, 1L), List.of(second.index(), second.term()));
        assertEquals("bc", OneNode.text(second.bytes()));
    }

    @Test
    void entriesMayBeKept() throws Exception {
        List<Entry> kept = new ArrayList<>();
        OneNode one =
                new OneNode(
                        new Ledger() {
                            @Override
                            public byte[][] apply(Entries batch) {
                                kept.addAll(batch);
                                return null;
                            }
                        });
        try (one) {
            one.ready();
            List<byte[]> batch = new ArrayList<>();
            for (int i = 1; i <= 300; i++) {
                batch.add(new byte[i]);
                batch.get(i - 1)[i - 1] = (byte) i;
            }
            BatchCompletion done = OneNode.await(one.group.proposeBatch(batch));
            assertEquals(300, done.size());
            assertEquals(300, kept.size());
            for (int i = 0; i < 300; i++) {
                Entry entry = kept.get(i);
                assertArrayEquals(batch.get(i), entry.bytes());
                assertEquals(batch.get(i).length, entry.size());
                assertEquals(ByteBuffer.wrap(batch.get(i)), entry.data());
                assertEquals(done.get(i).index(), entry.index());
                assertEquals(done.get(i).term(), entry.term());
                assertEquals(0, done.get(i).result().length);
            }
            assertThrows(ReadOnlyBufferException.class, () -> kept.get(0).data().put((byte) 1));
        }
    }

    @Test
    void anEntryHasTheVersionInForceAndMembersKnowWhatTheOthersSay() throws Exception {
        List<Long> versions = new ArrayList<>();
        Ledger ledger =
                new Ledger() {
                    @Override
                    public byte[][] apply(Entries batch) {
                        batch.forEach(entry -> versions.add(entry.machineVersion()));
                        return null;
                    }
                };
        GroupOptions options = OneNode.groupOptions().machineVersion(3).memberText("http://here");
        try (OneNode one = new OneNode(OneNode.folder(), ledger, options).ready()) {
            do {
                one.propose("before");
            } while (one.group.members().get(0).text().isEmpty());
            assertEquals(3, one.group.status().machineVersion());
            one.propose("after");
            assertEquals(3, versions.get(0));
            assertEquals(3, versions.get(versions.size() - 1));
            Member member = one.group.members().get(0);
            assertEquals("http://here", member.text());
            assertEquals(3, member.machineVersion());
        }
    }

    @Test
    void proposalsComeFromArraysAndBuffersOfAllKinds() throws Exception {
        Ledger ledger = new Ledger();
        try (OneNode one = new OneNode(ledger).ready()) {
            ByteBuffer part = ByteBuffer.wrap(OneNode.bytes("--heap--")).position(2).limit(6);
            ByteBuffer direct = ByteBuffer.allocateDirect(6).put(OneNode.bytes("direct")).flip();
            ByteBuffer readOnly = ByteBuffer.wrap(OneNode.bytes("read-only")).asReadOnlyBuffer();
            OneNode.await(one.group.propose(part));
            OneNode.await(one.group.propose(direct));
            OneNode.await(one.group.propose(readOnly));
            assertEquals(List.of("heap", "direct", "read-only"), ledger.entries);
            assertEquals(4, part.remaining());
            assertEquals(6, direct.remaining());
        }
    }

    @Test
    void whatApplyThrowsIsReportedToEveryCaller() throws Exception {
        Planned planned = new Planned("planned failure of `node_id`");
        OneNode one =
                new OneNode(
                        new Ledger() {
                            @Override
                            byte[] one(String entry) throws Exception {
                                if (entry.equals("bad")) {
                                    throw planned;
                                }
                                return super.one(entry);
                            }
                        });
        one.ready().propose("good");
        LibraftException pending =
                assertFails(ErrorCode.APPLY_FAILED, () -> one.propose("bad"));
        LibraftException later =
                assertFails(ErrorCode.APPLY_FAILED, () -> one.propose("good"));
        LibraftException status = one.group.status().failure().orElseThrow();
        LibraftException ready =
                assertFails(
                        ErrorCode.APPLY_FAILED, one::ready);
        for (LibraftException error : List.of(pending, later, status, ready)) {
            assertSame(planned, error.getCause());
            assertTrue(error.message().contains("planned failure"), error.message());
            assertTrue(
                    error.message().contains("MachineTest"),
                    "no stack trace in " + error.message());
        }
        one.close(); // does not throw again what calls have thrown
        assertEquals(Role.STOPPED, one.group.status().role());
    }

    @Test
    void otherMistakesOfApplyStopTheGroupToo() throws Exception {
        assertTrue(
                failure(
                                new Ledger() {
                                    @Override
                                    public byte[][] apply(Entries batch) {
                                        return new byte[batch.size() + 1][];
                                    }
                                })
                        .message()
                        .contains("apply returned 2 results for 1 entries"));
        assertInstanceOf(
                StackOverflowError.class,
                failure(
                                new Ledger() {
                                    @Override
                                    public byte[][] apply(Entries batch) throws Exception {
                                        return apply(batch);
                                    }
                                })
                        .getCause());
        assertInstanceOf(
                OutOfMemoryError.class,
                failure(
                                new Ledger() {
                                    @Override
                                    public byte[][] apply(Entries batch) {
                                        return new byte[][] {new byte[Integer.MAX_VALUE]};
                                    }
                                })
                        .getCause());
        assertTrue(
                failure(
                                new Ledger() {
                                    @Override
                                    public CompletionStage<byte[][]> applyAsync(Entries batch) {
                                        return null;
                                    }
                                })
                        .message()
                        .contains("the callback returned null"));
        assertEquals(
                "later",
                failure(
                                new Ledger() {
                                    @Override
                                    public CompletionStage<byte[][]> applyAsync(Entries batch) {
                                        return CompletableFuture.supplyAsync(
                                                () -> {
                                                    throw new IllegalStateException("later");
                                                });
                                    }
                                })
                        .getCause()
                        .getMessage());
    }

    private static LibraftException failure(Ledger machine) throws Exception {
        try (OneNode one = new OneNode(machine)) {
            return assertFails(ErrorCode.APPLY_FAILED, () -> one.propose("a"));
        }
    }

    @Test
    void blockingCallsInACallbackAreRefused() throws Exception {
        AtomicReference<OneNode> self = new AtomicReference<>();
        AtomicReference<Throwable> thrown = new AtomicReference<>();
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) throws Exception {
                        OneNode one = self.get();
                        for (Runnable call :
                                List.<Runnable>of(
                                        () -> one.group.waitReady().join(),
                                        () -> one.group.stop().join(),
                                        one.node::close)) {
                            try {
                                call.run();
                                thrown.set(new AssertionError("a call that blocks was allowed"));
                            } catch (LibraftException e) {
                                thrown.compareAndSet(null, e);
                            }
                        }
                        return super.one(entry);
                    }
                };
        self.set(new OneNode(ledger));
        self.get().group.propose(OneNode.bytes("a"));
        assertTrue(
                ledger.destroyed.await(
                        OneNode.TIMEOUT.toSeconds(), java.util.concurrent.TimeUnit.SECONDS));
        LibraftException refused = assertInstanceOf(LibraftException.class, thrown.get());
        assertEquals(ErrorCode.WOULD_DEADLOCK, refused.code());
        self.get().close();
        new OneNode(self.get().directory, new Ledger()).ready().close();
    }

    @Test
    void aQuickMachineDoesTheSame() throws Exception {
        AtomicReference<String> thread = new AtomicReference<>();
        Ledger ledger =
                new Ledger() {
                    @Override
                    public boolean quick() {
                        return true;
                    }

                    @Override
                    byte[] one(String entry) throws Exception {
                        thread.set(Thread.currentThread().getName());
                        assertTrue(Thread.currentThread().isDaemon());
                        return super.one(entry);
                    }
                };
        try (OneNode one = new OneNode(ledger).ready()) {
            assertEquals("1", one.propose("a"));
            assertTrue(
                    List.of("libraft-worker", "libraft-standby").contains(thread.get()),
                    thread.get());
        }
    }

    @Test
    void snapshotStreamsEndWithTheirCallback() throws Exception {
        AtomicReference<OutputStream> out = new AtomicReference<>();
        AtomicReference<InputStream> in = new AtomicReference<>();
        class Keeper extends Ledger {
            @Override
            public void saveSnapshot(OutputStream stream) throws IOException {
                super.saveSnapshot(stream);
                out.set(stream);
            }

            @Override
            public void restoreSnapshot(InputStream stream) throws IOException {
                super.restoreSnapshot(stream);
                assertEquals(-1, stream.read());
                assertEquals(-1, stream.read(new byte[10]));
                in.set(stream);
            }
        }
        OneNode one = new OneNode(new Keeper()).ready();
        one.propose("a");
        OneNode.await(one.group.takeSnapshot());
        assertThrows(
                IOException.class,
                () -> {
                    out.get().write(1);
                    out.get().flush();
                });
        assertThrows(IOException.class, () -> out.get().write(new byte[100_000]));
        one.close();
        new OneNode(one.directory, new Keeper()).ready().close();
        assertThrows(IOException.class, () -> in.get().read());
        assertThrows(IOException.class, () -> in.get().read(new byte[100_000]));
    }

    @Test
    void aSaveThatFailsFailsTheSnapshotOnly() throws Exception {
        Planned planned = new Planned("no pen");
        OneNode one =
                new OneNode(
                        new Ledger() {
                            @Override
                            public CompletionStage<?> saveSnapshotAsync(OutputStream out) {
                                return CompletableFuture.failedFuture(planned);
                            }
                        });
        try (one) {
            one.ready().propose("a");
            LibraftException error =
                    assertFails(
                            ErrorCode.SAVE_FAILED,
                            () -> OneNode.await(one.group.takeSnapshot()));
            assertSame(planned, error.getCause());
            assertEquals("2", one.propose("b"));
        }
    }

    @Test
    void anAbandonedCallbackSeesItsCancellation() throws Exception {
        CountDownLatch saving = new CountDownLatch(1);
        List<Boolean> found = new ArrayList<>();
        Ledger ledger =
                new Ledger() {
                    @Override
                    public void saveSnapshot(OutputStream out) {
                        SnapshotWriter writer = (SnapshotWriter) out;
                        found.add(writer.isCancelled());
                        saving.countDown();
                        long deadline = System.nanoTime() + OneNode.TIMEOUT.toNanos();
                        while (!writer.isCancelled() && System.nanoTime() < deadline) {
                            Thread.onSpinWait();
                        }
                        found.add(writer.isCancelled());
                    }

                    @Override
                    public void restoreSnapshot(InputStream in) throws IOException {
                        found.add(((SnapshotReader) in).isCancelled());
                        super.restoreSnapshot(in);
                    }
                };
        OneNode first = new OneNode(new Ledger()).ready();
        first.propose("a");
        OneNode.await(first.group.takeSnapshot());
        first.close();
        OneNode one = new OneNode(first.directory, ledger).ready();
        one.propose("b");
        CompletableFuture<?> taken = one.group.takeSnapshot();
        assertTrue(saving.await(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        one.close();
        assertThrows(LibraftException.class, () -> OneNode.await(taken));
        assertTrue(ledger.destroyed.await(OneNode.TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        assertEquals(List.of(false, false, true), found);
    }

    @Test
    void aReadFillsItsArrayUnlessTheSnapshotEnds() throws Exception {
        List<Integer> counts = new ArrayList<>();
        class Large extends Ledger {
            @Override
            public void saveSnapshot(OutputStream out) throws IOException {
                out.write(new byte[300_001]);
            }

            @Override
            public void restoreSnapshot(InputStream in) throws IOException {
                for (int length : new int[] {1, 200_000, 200_000, 1}) {
                    counts.add(in.read(new byte[length]));
                }
            }
        }
        OneNode one = new OneNode(new Large()).ready();
        one.propose("a");
        OneNode.await(one.group.takeSnapshot());
        one.close();
        new OneNode(one.directory, new Large()).ready().close();
        assertEquals(List.of(1, 200_000, 100_000, -1), counts);
    }

    @Test
    void closeSaysWhatStoppedAGroupIfNoCallHas() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        one.propose("a");
        one.close();
        Planned planned = new Planned("planned failure of `node_id`");
        OneNode again =
                new OneNode(
                        one.directory,
                        new Ledger() {
                            @Override
                            byte[] one(String entry) throws Exception {
                                throw planned;
                            }
                        });
        long deadline = System.nanoTime() + OneNode.TIMEOUT.toNanos();
        while (again.group.status().failure().isEmpty()) {
            assertTrue(System.nanoTime() < deadline, "apply is never called");
        }
        assertSame(planned, assertFails(ErrorCode.APPLY_FAILED, again::close).getCause());
        again.close(); // the second close does not throw
    }
}
