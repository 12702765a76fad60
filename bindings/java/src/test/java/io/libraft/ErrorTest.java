package io.libraft;

import static io.libraft.OneNode.assertFails;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;

class ErrorTest {
    @Test
    void badArgumentsAreRefusedWithTheirName() throws Exception {
        refused("`cluster` is null", () -> new NodeOptions(null, 1, Path.of("x")));
        refused("`directory` is null", () -> new NodeOptions("x", 1, null));
        refused("`nodeId` is -1", () -> new NodeOptions("x", -1, Path.of("x")));
        refused("`tick` is null", () -> new NodeOptions("x", 1, Path.of("x")).tick(null));
        refused(
                "`segmentBytes` is -5",
                () -> new NodeOptions("x", 1, Path.of("x")).segmentBytes(-5));
        refused("`retainedEntries` is -1", () -> new GroupOptions(1).retainedEntries(-1));
        Duration ever = Duration.ofSeconds(Long.MAX_VALUE);
        refused("that is too long", () -> new GroupOptions(1).proposalTimeout(ever));
        refused("`executor` is null", () -> Node.open(OneNode.options(Path.of("x")), null));
        refused("`options` is null", () -> Node.open(null));
        refused("`nodeId` is 0", () -> Node.open(new NodeOptions("x", 0, OneNode.folder())));
        refused("`address` is null", () -> Change.addVoter(1, null));
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            refused("`machine` is null", () -> one.node.startGroup(new GroupOptions(2), null));
            refused("`timeout` is null", () -> one.group.waitReady(null));
            refused("`timeout` is -1", () -> one.group.waitReady(Duration.ofMillis(-1)));
            refused("`listener` is null", () -> one.group.addListener(null));
            refused("`data` is null", () -> OneNode.await(one.group.propose((byte[]) null)));
            refused("`data` is null", () -> OneNode.await(one.group.propose((ByteBuffer) null)));
            refused("`batch` is null", () -> OneNode.await(one.group.proposeBatch(null)));
            refused(
                    "entry 1 of `batch` is null",
                    () ->
                            OneNode.await(
                                    one.group.proposeBatch(Arrays.asList(new byte[] {1}, null))));
            refused(
                    "`changes` is null",
                    () -> OneNode.await(one.group.changeMembership((Change[]) null)));
            refused(
                    "one of `changes` is null",
                    () -> OneNode.await(one.group.changeMembership((Change) null)));
            refused("empty", () -> OneNode.await(one.group.changeMembership()));
            refused("`toNodeId` is -1", () -> OneNode.await(one.group.transferLeadership(-1)));
            assertFails(
                    ErrorCode.EMPTY_PROPOSAL,
                    () -> OneNode.await(one.group.propose(new byte[0])));
            assertFails(
                    ErrorCode.EMPTY_PROPOSAL,
                    () -> OneNode.await(one.group.proposeBatch(List.of())));
            assertFails(
                    ErrorCode.UNKNOWN_MEMBER,
                    () -> OneNode.await(one.group.transferLeadership(7)));
            assertEquals("1", one.propose("all is well"));
        }
    }

    private static void refused(String what, org.junit.jupiter.api.function.Executable call) {
        LibraftException error = assertFails(ErrorCode.INVALID_ARGUMENT, call);
        assertTrue(error.message().contains(what), error.message());
        assertEquals(Outcome.REJECTED, error.outcome());
    }

    @Test
    void aMessageNamesAnOptionAsItsMethodIsNamed() throws Exception {
        try (OneNode one = new OneNode(new Ledger())) {
            GroupOptions brief = new GroupOptions(2).proposalTimeout(Duration.ZERO);
            refused("`proposalTimeout` is 0 ms", () -> one.node.startGroup(brief, new Ledger()));
            GroupOptions small = new GroupOptions(2).pendingBytesMax(1);
            refused("`proposalBytesMax`", () -> one.node.startGroup(small, new Ledger()));
        }
        NodeOptions open = OneNode.options(OneNode.folder()).listenAddress("0.0.0.0:0");
        LibraftException error =
                assertFails(ErrorCode.INSECURE_ADDRESS, () -> Node.open(open));
        assertTrue(error.message().contains("`insecureTransport`"), error.message());
    }

    @Test
    void theClassFollowsFromTheCodeAndTheOutcome() {
        assertInstanceOf(UnavailableException.class, error(ErrorCode.TIMEOUT, Outcome.REJECTED));
        assertInstanceOf(OutcomeUnknownException.class, error(ErrorCode.TIMEOUT, Outcome.UNKNOWN));
        assertInstanceOf(ClosedException.class, error(ErrorCode.STOPPED, Outcome.REJECTED));
        assertInstanceOf(OutcomeUnknownException.class, error(ErrorCode.STOPPED, Outcome.UNKNOWN));
        assertInstanceOf(
                StateMachineException.class, error(ErrorCode.APPLY_FAILED, Outcome.UNKNOWN));
        assertEquals(ErrorCode.NO_SPACE, Storage.noSpace("the quota is used up").code());
    }

    private static LibraftException error(ErrorCode code, Outcome outcome) {
        return code.exception(new ErrorDetails(code, outcome, false, "", null, null));
    }

    @Test
    void halfACharacterIsNotUtf8() {
        LibraftException error =
                assertFails(
                        ErrorCode.INVALID_UTF8,
                        () -> new NodeOptions("a\ud800b", 1, Path.of("x")));
        assertTrue(error.message().startsWith("`cluster` "), error.message());
    }

    @Test
    void aTextMayHaveAnyCharacter() throws Exception {
        String name = "Grüße \u0000 \ud83d\ude00";
        Path directory = OneNode.folder();
        try (Node node = Node.open(new NodeOptions(name, 1, directory))) {
            assertEquals(name, node.status().cluster());
        }
    }

    @Test
    void whatIsTooLargeIsRefusedByName() throws Exception {
        OneNode one =
                new OneNode(
                        OneNode.folder(),
                        new Ledger(),
                        OneNode.groupOptions().proposalBytesMax(10));
        try (one) {
            LibraftException error =
                    assertFails(
                            ErrorCode.TOO_LARGE, () -> one.ready().propose("eleven bytes"));
            assertTrue(error.message().contains("10"), error.message());
            assertEquals("1", one.propose("ten bytes!"));
        }
    }

    @Test
    void aFullGroupIsBusyUntilFuturesAreCompleted() throws Exception {
        CountDownLatch attached = new CountDownLatch(1);
        CountDownLatch goOn = new CountDownLatch(1);
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) throws Exception {
                        attached.await();
                        return super.one(entry);
                    }
                };
        GroupOptions options = OneNode.groupOptions().pendingCountMax(4);
        try (OneNode one = new OneNode(OneNode.folder(), ledger, options)) {
            one.ready();
            // This continuation blocks the delivery thread, so the other completions wait.
            CompletableFuture<Void> first =
                    one.group
                            .propose(OneNode.bytes("a"))
                            .thenAccept(done -> awaitUninterruptibly(goOn));
            CompletableFuture<?> second = one.group.propose(OneNode.bytes("b"));
            attached.countDown();
            try {
                LibraftException busy =
                        assertFails(ErrorCode.BUSY, () -> proposeUntilRefused(one.group));
                assertTrue(busy.retriable());
            } finally {
                goOn.countDown();
            }
            OneNode.await(first);
            OneNode.await(second);
            OneNode.await(one.group.readIndex());
            assertTrue(Integer.parseInt(one.propose("d")) > 2);
        }
    }

    private static void awaitUninterruptibly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Proposes one entry after the other, so that only waiting completions can reach the limit. */
    private static void proposeUntilRefused(Group group) {
        for (int i = 0; i < 1_000; i++) {
            while (group.status().pendingProposals() > 0) {
                Thread.onSpinWait();
            }
            CompletableFuture<?> more = group.propose(OneNode.bytes("c"));
            if (more.isCompletedExceptionally()) {
                OneNode.await(more);
            }
        }
    }

    @Test
    void futuresFailWithTheExceptionAsTheirCause() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            ExecutionException thrown =
                    assertThrows(
                            ExecutionException.class, () -> one.group.propose(new byte[0]).get());
            UsageException cause = assertInstanceOf(UsageException.class, thrown.getCause());
            assertEquals(ErrorCode.EMPTY_PROPOSAL, cause.code());
        }
    }

    @Test
    void withoutAQuorumAProposalTimesOut() throws Exception {
        GroupOptions options =
                OneNode.groupOptions()
                        .initialMember(2, "127.0.0.1:1")
                        .proposalTimeout(Duration.ofMillis(200));
        try (OneNode one = new OneNode(OneNode.folder(), new Ledger(), options)) {
            LibraftException error = assertFails(ErrorCode.TIMEOUT, () -> one.propose("a"));
            assertInstanceOf(UnavailableException.class, error);
            assertFails(
                    ErrorCode.TIMEOUT, () -> one.group.waitReady(Duration.ofMillis(100)));
        }
    }
}
