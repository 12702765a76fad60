package io.libraft;

import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.await;
import static io.libraft.OneNode.bytes;
import static io.libraft.OneNode.text;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.ReadOnlyFileSystemException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

/** What is particular to {@code evaluate} and the alarm in Java. */
class EvaluateTest {
    /** Its effect is a request in capitals, or {@code woken}. */
    private static class Shouter extends Ledger
            implements EvaluatingStateMachine, WakingStateMachine {
        final Alarm alarm = new Alarm();
        final List<Entry> applied = new CopyOnWriteArrayList<>();
        volatile Batch latest;
        volatile Callable<CompletionStage<Evaluation>> instead;

        @Override
        public long evaluatesFrom() {
            return 0;
        }

        @Override
        public Alarm alarm() {
            return alarm;
        }

        @Override
        public Evaluation evaluate(Batch batch) {
            latest = batch;
            String request = text(batch.requests().getFirst());
            if (request.equals("whisper")) {
                return new Evaluation().refuse("louder");
            }
            String effect = request.isEmpty() ? "woken" : request.toUpperCase(Locale.ROOT);
            return new Evaluation().answer(null).effect(bytes(effect));
        }

        @Override
        public CompletionStage<Evaluation> evaluateAsync(Batch batch) throws Exception {
            if (instead != null) {
                return instead.call();
            }
            return EvaluatingStateMachine.super.evaluateAsync(batch);
        }

        @Override
        public byte[][] apply(Entries entries) {
            applied.addAll(entries);
            return null;
        }

        List<String> effects() {
            return applied.stream().map(entry -> text(entry.bytes())).toList();
        }
    }

    /** Would not compile if {@code StateMachine} had methods with these names. */
    private static final class Calculator extends Ledger {
        @Override
        byte[] one(String entry) {
            return bytes(evaluate(null) + " " + alarm() + " " + wakeAt(evaluatesFrom()));
        }

        private String evaluate(Batch own) {
            return "own";
        }

        private boolean alarm() {
            return false;
        }

        private int evaluatesFrom() {
            return 0;
        }

        private long wakeAt(long time) {
            return time;
        }
    }

    private static final class BrokenException extends RuntimeException {
        private static final long serialVersionUID = 1L;

        @Override
        public String getMessage() {
            throw new IllegalStateException();
        }
    }

    @Test
    void aBatchAndItsEffectHaveTheSameIndexTermVersionAndTime() throws Exception {
        Shouter machine = new Shouter();
        GroupOptions options = OneNode.groupOptions().machineVersion(3);
        try (OneNode one = new OneNode(OneNode.folder(), machine, options).ready()) {
            assertFails(ErrorCode.ENTRY_REFUSED, () -> one.propose("whisper"));
            assertEquals("", one.propose("hello"));
            assertEquals(List.of("HELLO"), machine.effects());
            Entry entry = machine.applied.getFirst();
            Batch batch = machine.latest;
            assertEquals(
                    List.of(batch.index(), batch.term(), batch.machineVersion(), batch.timeMs()),
                    List.of(entry.index(), entry.term(), entry.machineVersion(), entry.timeMs()));
            assertTrue(entry.isEffect());
            long ageMs = System.currentTimeMillis() - entry.timeMs();
            assertTrue(Math.abs(ageMs) < OneNode.TIMEOUT.toMillis());
        }
    }

    @Test
    void methodsWithTheSameNamesTurnNothingOn() throws Exception {
        try (OneNode one = new OneNode(new Calculator()).ready()) {
            assertEquals("own false 0", one.propose("command"));
        }
    }

    @Test
    void anExceptionOrAnInvalidAnswerFailsOnlyItsRequestWithoutAStackTrace() throws Exception {
        Map<String, Callable<CompletionStage<Evaluation>>> failures =
                Map.of(
                        "NumberFormatException", () -> answered(Integer.parseInt("x")),
                        "IOException: planned", () -> failedLater(new IOException("planned")),
                        "StackOverflowError", () -> failedLater(new StackOverflowError()),
                        "BrokenException", () -> failedLater(new BrokenException()),
                        "not a stage", () -> null,
                        "not an Evaluation", () -> CompletableFuture.completedFuture(null),
                        "0 results for 1", () -> answered(0),
                        "2 results for 1", () -> answered(2));
        Shouter machine = new Shouter();
        try (OneNode one = new OneNode(machine).ready()) {
            for (var failure : failures.entrySet()) {
                machine.instead = failure.getValue();
                String message =
                        assertFails(ErrorCode.EVALUATE_FAILED, () -> one.propose("bad")).message();
                assertTrue(message.contains(failure.getKey()), message);
                assertFalse(message.contains(".java:"), message);
            }
            machine.instead = null;
            one.propose("good");
            assertEquals(List.of("GOOD"), machine.effects());
        }
    }

    @Test
    void aFaultOfTheHostStopsTheGroupAndIsTheCauseOfItsError() throws Exception {
        List<Throwable> faults =
                List.of(
                        new HostFaultException("the disk is full", new IOException()),
                        new OutOfMemoryError("planned"),
                        new IllegalStateException(new ReadOnlyFileSystemException()));
        for (Throwable fault : faults) {
            Shouter machine = new Shouter();
            machine.instead = () -> failedLater(fault);
            try (OneNode one = new OneNode(machine).ready()) {
                var error = assertFails(ErrorCode.APPLY_FAILED, () -> one.propose("x"));
                assertSame(fault, error.getCause());
            }
        }
    }

    @Test
    void aStateMachineOfAFactoryEvaluatesAndIsWokenAsItHasAskedBefore() throws Exception {
        Shouter machine = new Shouter();
        machine.alarm.wakeAt(1);
        GroupFactory factory =
                new GroupFactory() {
                    @Override
                    public StateMachine start(CatalogGroup group, GroupOptions options) {
                        return machine;
                    }

                    @Override
                    public void delete(CatalogGroup group) {}
                };
        try (Node node = Node.open(OneNode.options(OneNode.folder()))) {
            Catalog catalog = node.startCatalog(OneNode.groupOptions(), factory);
            await(catalog.createGroup(new GroupSpec(7).voters(1)));
            CatalogTest.waitFor(() -> !machine.applied.isEmpty());
            assertEquals(List.of("woken"), machine.effects());
            node.group(7).orElseThrow().wakeAt(1L << 50);
            assertEquals(Optional.of(1L << 50), machine.alarm.timeMs());
        }
    }

    @Test
    void aTestNeedsNoNode() {
        Shouter machine = new Shouter();
        Evaluation refused = machine.evaluate(Batch.of(5, bytes("whisper")));
        assertEquals(List.of(new Refusal("louder")), refused.results());

        Entries commands = Entries.of(2, bytes("a"), bytes("b"));
        machine.apply(commands.withTimeMs(5).asEffects());
        assertEquals(List.of("a", "b"), machine.effects());
        assertTrue(machine.applied.stream().allMatch(it -> it.isEffect() && it.timeMs() == 5));
        assertTrue(commands.stream().noneMatch(it -> it.isEffect() || it.timeMs() != 0));

        machine.alarm.wakeAt(1L << 50);
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> machine.alarm.wakeAt(-1));
        assertEquals(Optional.of(1L << 50), machine.alarm.timeMs());
        machine.alarm.cancel();
        assertEquals(Optional.empty(), machine.alarm.timeMs());
    }

    private static CompletionStage<Evaluation> answered(int count) {
        Evaluation evaluation = new Evaluation();
        for (int i = 0; i < count; i++) {
            evaluation.answer(null);
        }
        return CompletableFuture.completedStage(evaluation);
    }

    private static CompletionStage<Evaluation> failedLater(Throwable error) {
        return CompletableFuture.runAsync(() -> {})
                .thenCompose(nothing -> CompletableFuture.failedFuture(error));
    }
}
