package io.libraft;

import static io.libraft.OneNode.assertFails;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

class NodeTest {
    @Test
    @Tag("smoke")
    void proposalsAreAppliedAndSurviveAReopen() throws Exception {
        Ledger first = new Ledger();
        OneNode one = new OneNode(first).ready();
        assertEquals("1", one.propose("a"));
        assertEquals("2", one.propose("b"));
        one.close();
        Ledger second = new Ledger();
        try (OneNode again = new OneNode(one.directory, second).ready()) {
            assertEquals("3", again.propose("c"));
            assertEquals(List.of("a", "b", "c"), second.entries);
        }
    }

    @Test
    void aGroupCanBeWaitedForWithoutAThread() throws Exception {
        try (OneNode one = new OneNode(new Ledger())) {
            OneNode.await(one.group.waitReadyAsync(OneNode.TIMEOUT));
            assertEquals(Role.LEADER, one.group.status().role());
            assertFails(
                    ErrorCode.INVALID_ARGUMENT,
                    () -> OneNode.await(one.group.waitReadyAsync(null)));
        }
    }

    @Test
    void theStatusSaysWhoTheNodeIs() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            NodeStatus status = one.node.status();
            assertEquals("test", status.cluster());
            assertEquals(1, status.nodeId());
            assertEquals(1, status.bootCounter());
            assertEquals(1, status.groups());
            assertTrue(status.address().startsWith("127.0.0.1:"), status.address());
            assertTrue(status.failure().isEmpty());
            assertTrue(status.journalBytes() > 0);
            assertSame(one.group, one.node.group(1).orElseThrow());
            assertTrue(one.node.group(2).isEmpty());
        }
        assertEquals("0.1.0", Libraft.version());
    }

    @Test
    void aDirectoryIsOfOneNodeAtATime() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            LibraftException refused =
                    assertFails(
                            ErrorCode.DIRECTORY_IN_USE,
                            () -> Node.open(OneNode.options(one.directory)));
            assertEquals(ErrorCode.DIRECTORY_IN_USE, refused.code());
            assertTrue(refused.message().contains(one.directory.toString()), refused.message());
        }
        Node.open(OneNode.options(OneNode.folder())).close();
    }

    @Test
    void aClosedNodeRefusesEverythingAndMayBeClosedAgain() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        one.close();
        one.close();
        OneNode.await(one.node.closeAsync());
        assertFails(ErrorCode.CLOSED, () -> one.propose("late"));
        assertFails(ErrorCode.CLOSED, () -> OneNode.await(one.group.readIndex()));
        assertFails(
                ErrorCode.CLOSED,
                () -> one.node.startGroup(new GroupOptions(2), new Ledger()));
        assertFails(ErrorCode.CLOSED, () -> one.group.waitReady(OneNode.TIMEOUT));
        one.group.stop();
        OneNode.await(one.group.stopAsync());
    }

    @Test
    void closingCompletesWhatIsPending() throws Exception {
        CountDownLatch inside = new CountDownLatch(1);
        CountDownLatch goOn = new CountDownLatch(1);
        OneNode one =
                new OneNode(
                        new Ledger() {
                            @Override
                            public byte[][] apply(Entries batch) throws Exception {
                                inside.countDown();
                                goOn.await();
                                return super.apply(batch);
                            }
                        });
        CompletableFuture<Completion> pending = one.group.propose(OneNode.bytes("a"));
        inside.await();
        CompletableFuture<Void> closed = one.node.closeAsync();
        LibraftException told = assertFails(ErrorCode.CLOSED, () -> OneNode.await(pending));
        assertEquals(Outcome.UNKNOWN, told.outcome());
        assertFalse(told.retriable());
        assertFalse(closed.isDone(), "the callback runs on");
        goOn.countDown();
        OneNode.await(closed);
        new OneNode(one.directory, new Ledger()).ready().close();
    }

    @Test
    void futuresAreDoneWhenCloseReturns() throws Exception {
        OneNode one = new OneNode(new Ledger()).ready();
        List<CompletableFuture<Completion>> futures = new java.util.ArrayList<>();
        for (int i = 0; i < 1_000; i++) {
            futures.add(one.group.propose(OneNode.bytes("a")));
        }
        one.close();
        assertTrue(futures.stream().allMatch(CompletableFuture::isDone));
    }

    @Test
    void aForgottenNodeIsClosed() throws Exception {
        Ledger ledger = new Ledger();
        Path directory = openAndForget(ledger);
        // The node would be collected at some time. The test forces it, to be quick.
        for (int i = 0; i < 600 && !ledger.destroyed.await(100, TimeUnit.MILLISECONDS); i++) {
            System.gc();
        }
        assertEquals(0, ledger.destroyed.getCount());
        // The state machine is destroyed before the directory is released.
        OneNode again = null;
        long deadline = System.nanoTime() + OneNode.TIMEOUT.toNanos();
        while (again == null) {
            try {
                again = new OneNode(directory, new Ledger());
            } catch (OperationalException e) {
                assertEquals(ErrorCode.DIRECTORY_IN_USE, e.code());
                assertTrue(System.nanoTime() < deadline, "the directory is never released");
            }
        }
        again.ready().close();
    }

    private static Path openAndForget(Ledger ledger) throws Exception {
        return new OneNode(ledger).ready().directory;
    }

    @Test
    void groupsStopAndStartAgainOnTheirOwn() throws Exception {
        Ledger ledger = new Ledger();
        try (OneNode one = new OneNode(ledger).ready()) {
            one.propose("a");
            one.group.stop();
            assertEquals(0, ledger.destroyed.getCount());
            assertFails(ErrorCode.STOPPED, () -> one.propose("late"));
            assertTrue(one.node.group(1).isEmpty());
            Ledger next = new Ledger();
            one.group = one.node.startGroup(OneNode.groupOptions(), next);
            one.ready();
            assertEquals("2", one.propose("b"));
            assertFails(
                    ErrorCode.GROUP_EXISTS,
                    () -> one.node.startGroup(OneNode.groupOptions(), new Ledger()));
            OneNode.await(one.group.stopAsync());
            assertEquals(0, next.destroyed.getCount());
        }
    }

    @Test
    void aMachineIsDestroyedOnceAlsoIfItsGroupCannotStart() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            Ledger refused = new Ledger();
            assertFails(
                    ErrorCode.INVALID_ARGUMENT,
                    () -> one.node.startGroup(new GroupOptions(0), refused));
            assertEquals(0, refused.destroyed.getCount());
            Ledger unnamed = new Ledger();
            assertFails(ErrorCode.INVALID_ARGUMENT, () -> one.node.startGroup(null, unnamed));
            assertEquals(0, unnamed.destroyed.getCount());
        }
    }
}
