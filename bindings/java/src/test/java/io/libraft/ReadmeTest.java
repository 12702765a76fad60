package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ReadmeTest {
    @Test
    void theProgramInTheReadmeWorksAsItStandsThere() throws Exception {
        runTwice("bindings/java/README.md", "Hello.java");
    }

    @Test
    void theProgramForUsersOfSofaJraftWorksAsItStandsThere() throws Exception {
        runTwice("docs/coming-from.md", "Counter.java");
    }

    @Test
    void theFirstProgramOfTheStoreCountsItsRuns() throws Exception {
        Path folder = OneNode.folder();
        Files.copy(
                Programs.ROOT.resolve("examples/hello/HelloStore.java"),
                folder.resolve("HelloStore.java"));
        runTwice(folder, "HelloStore.java");
    }

    @Test
    void theCallsOfTheStoreInTheReadmeWork() throws Exception {
        String page = Files.readString(Programs.ROOT.resolve("bindings/java/README.md"));
        Matcher calls = Pattern.compile("(?s)```java\n(store\\.put.*?)```").matcher(page);
        assertTrue(calls.find());
        String hello = Files.readString(Programs.ROOT.resolve("examples/hello/HelloStore.java"));
        String body = Matcher.quoteReplacement(calls.group(1));
        String program = hello.replaceFirst("long runs.*\n.*\n", body);
        Path folder = OneNode.folder();
        Files.writeString(folder.resolve("Calls.java"), "import java.time.*;\n" + program);
        Programs.Ended ended =
                Programs.run(folder, "-cp", Programs.binding().toString(), "Calls.java");
        assertEquals("on DELETE flags/dark-mode\n", ended.out(), ended.err());
    }

    @Test
    void theTestInTheReadmePasses() throws Exception {
        String page = Files.readString(Programs.ROOT.resolve("bindings/java/README.md"));
        Matcher test = Pattern.compile("(?s)```java\n@Test\nvoid \\w+(.*?)```").matcher(page);
        assertTrue(test.find());
        String hello = Files.readString(Programs.ROOT.resolve("examples/hello/Hello.java"));
        String runner =
                """
                import io.libraft.testing.*;
                class Runner {
                    static void assertEquals(String a, String b) { System.out.print(a + " " + b); }
                    public static void main(String[] arguments) { test(); }
                    static void test%s}
                public class Hello"""
                        .formatted(test.group(1));
        Path folder = OneNode.folder();
        Files.writeString(folder.resolve("Both.java"), hello.replace("public class Hello", runner));
        String classes = Programs.binding().toString();
        Programs.Ended ended =
                Programs.run(folder, "-Djava.io.tmpdir=" + folder, "-cp", classes, "Both.java");
        assertEquals("2 2", ended.out(), ended.err());
    }

    /** Runs the first program of a page twice: the second run must continue the count. */
    private static void runTwice(String page, String file) throws Exception {
        String text = Files.readString(Programs.ROOT.resolve(page));
        Matcher program =
                Pattern.compile("```java\n(import .*?)```", Pattern.DOTALL).matcher(text);
        assertTrue(program.find());
        Path folder = OneNode.folder();
        Files.writeString(folder.resolve(file), program.group(1));
        runTwice(folder, file);
    }

    private static void runTwice(Path folder, String file) throws Exception {
        for (int count = 1; count <= 2; count++) {
            Programs.Ended ended =
                    Programs.run(folder, "-cp", Programs.binding().toString(), file);
            assertEquals("the counter is " + count + "\n", ended.out(), ended.err());
            assertEquals(0, ended.code());
        }
    }
}
