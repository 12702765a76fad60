package io.libraft;

import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.bytes;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.StringWriter;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import javax.tools.SimpleJavaFileObject;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;

/** A mistake in a callback does not compile, or fails only one call. */
class MistakeTest {
    /** Has the signature that accepts any result. */
    private record Machine(Function<Entries, Object[]> results) implements StateMachine {
        @Override
        public Object[] apply(Entries entries) {
            return results.apply(entries);
        }

        @Override
        public void saveSnapshot(OutputStream out) {}

        @Override
        public void restoreSnapshot(InputStream in) {}
    }

    @Test
    void aTypedResultIsAnAnswerOrARefusal() throws IOException {
        Entries.Handler<RuntimeException> handler =
                entry ->
                        switch (entry.size()) {
                            case 1 -> EntryResult.of(null);
                            case 2 -> EntryResult.of(entry.bytes());
                            default -> new Refusal("too long");
                        };
        try (OneNode one = new OneNode(new Machine(entries -> entries.map(handler))).ready()) {
            assertEquals("", one.propose("a"));
            assertEquals("ab", one.propose("ab"));
            var refused = assertFails(ErrorCode.ENTRY_REFUSED, () -> one.propose("abc"));
            assertEquals("too long", refused.message());
        }
        assertEquals(EntryResult.of(bytes("ab")), Entries.of(1, bytes("ab")).map(handler)[0]);
    }

    @Test
    void aTypedResultOfTheWrongTypeDoesNotCompile() throws Exception {
        assertTrue(compiles("entry.size() == 1 ? EntryResult.of(null) : new Refusal(\"no\")"));
        assertFalse(compiles("entry.size() == 1 ? EntryResult.of(null) : \"a rare branch\""));
    }

    @Test
    void anUntypedResultOfTheWrongTypeFailsOnlyItsCallAlsoAfterARestart() throws IOException {
        Function<Entry, Object> result = entry -> entry.size() == 1 ? entry.bytes() : "text";
        Machine machine = new Machine(entries -> entries.stream().map(result).toArray());
        var directory = OneNode.folder();
        try (OneNode one = new OneNode(directory, machine).ready()) {
            var batch = List.of(bytes("a"), bytes("rare"), bytes("b"));
            BatchCompletion done = OneNode.await(one.group.proposeBatch(batch));
            assertEquals("ab", done.get(0).resultText() + done.get(2).resultText());
            String message = assertFails(ErrorCode.ENTRY_REFUSED, () -> done.get(1)).message();
            assertTrue(message.contains("was applied") && message.contains("String"), message);
        }
        try (OneNode one = new OneNode(directory, machine).ready()) {
            assertEquals("c", one.propose("c"));
        }
    }

    @Test
    void aCallbackCannotWaitForAnyFutureThatIsDerivedFromACall() throws IOException {
        var group = new CompletableFuture<Group>();
        var outcomes = new CompletableFuture<List<String>>();
        Function<Entries, Object[]> apply =
                _ -> {
                    if (!outcomes.isDone()) {
                        outcomes.complete(waitInEveryWay(group.join().propose(bytes("inner"))));
                    }
                    return null;
                };
        try (OneNode one = new OneNode(new Machine(apply)).ready()) {
            group.complete(one.group);
            one.propose("outer");
            for (String outcome : outcomes.join()) {
                assertEquals("WOULD_DEADLOCK", outcome, outcomes.join().toString());
            }
        }
    }

    private static List<String> waitInEveryWay(Pending<Completion> call) {
        List<Callable<?>> waits =
                List.of(
                        () -> call.get(1, TimeUnit.MINUTES),
                        () -> call.thenApply(Completion::index).join(),
                        () -> call.thenApplyAsync(Completion::index).thenRun(() -> {}).get(),
                        () -> call.thenCompose(CompletableFuture::completedFuture).join(),
                        () -> call.exceptionally(_ -> null).get(1, TimeUnit.MINUTES),
                        () -> call.copy().join(),
                        () -> call.minimalCompletionStage().toCompletableFuture().join());
        List<String> outcomes = new ArrayList<>();
        for (Callable<?> wait : waits) {
            try {
                outcomes.add("returned " + wait.call());
            } catch (LibraftException error) {
                outcomes.add(error.code().name());
            } catch (Exception error) {
                outcomes.add(error.toString());
            }
        }
        return outcomes;
    }

    private static boolean compiles(String result) throws Exception {
        String program =
                """
                import io.libraft.*;
                abstract class Program implements StateMachine {
                    public EntryResult[] apply(Entries entries) { return entries.map(entry -> %s); }
                }
                """;
        var uri = URI.create("string:///Program.java");
        var sources = List.of(SimpleJavaFileObject.forSource(uri, program.formatted(result)));
        var options =
                List.of("-cp", Programs.binding().toString(), "-d", OneNode.folder().toString());
        var compiler = ToolProvider.getSystemJavaCompiler();
        return compiler.getTask(new StringWriter(), null, null, options, null, sources).call();
    }
}
