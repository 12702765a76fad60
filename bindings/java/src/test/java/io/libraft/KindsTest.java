package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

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
}
