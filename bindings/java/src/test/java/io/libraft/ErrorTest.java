package io.libraft;

import static io.libraft.OneNode.assertFails;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

class ErrorTest {
    @Test
    void badArgumentsAreRefusedWithTheirName() throws Exception {
        refused("`cluster` is null", () -> new NodeOptions(null, 1, Path.of("x")));
        refused("`nodeId` must be", () -> Node.open(new NodeOptions("x", -1, Path.of("x"))));
        refused("`options` is null", () -> Node.open(null));
        refused("`address` must be", () -> Change.addVoter(1, null));
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            refused("`timeout`", () -> one.group.withTimeout(Duration.ofMillis(-1)));
            refused("`data` is null", one.group.propose((ByteBuffer) null)::await);
            refused("`batch` is null", one.group.proposeBatch(null)::await);
            refused("`changes`", one.group.changeMembership((Change[]) null)::await);
            Ledger unused = new Ledger();
            refused("`groupId`", () -> one.node.startGroup(new GroupOptions(-1), unused));
            assertEquals(0, unused.destroyed.getCount());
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
        return code.exception(new ErrorDetails(code, outcome, false, "", null, null, null));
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
    void futuresFailWithTheExceptionAsTheirCause() throws Exception {
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            ExecutionException thrown =
                    assertThrows(
                            ExecutionException.class, () -> one.group.propose(new byte[0]).get());
            UsageException cause = assertInstanceOf(UsageException.class, thrown.getCause());
            assertEquals(ErrorCode.EMPTY_PROPOSAL, cause.code());
        }
    }
}
