package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class ReadmeTest {
    @Test
    void theProgramInTheReadmeWorksAsItStandsThere() throws Exception {
        runTwice("examples/hello/Hello.java");
    }

    @Test
    void theProgramForUsersOfSofaJraftCountsItsRuns() throws Exception {
        runTwice("examples/coming-from/Counter.java");
    }

    @Test
    void theTestInTheGuideToTestingPasses() throws Exception {
        String test = Files.readString(Programs.ROOT.resolve("examples/java/testing/HelloTest.java"));
        String hello = Files.readString(Programs.ROOT.resolve("examples/hello/Hello.java"));
        // The launcher runs the first class of a single file, and all imports must precede it.
        String main =
                """
                class HelloTest {
                    public static void main(String[] arguments) {
                        new HelloTest().eachEntryAddsOne();
                        new HelloTest().theCountSurvivesTheLossOfTheLeadersDisk();
                    }""";
        int body = hello.indexOf("public class Hello");
        Path folder = OneNode.folder();
        Files.writeString(
                folder.resolve("Both.java"),
                hello.substring(0, body)
                        + test.replace("class HelloTest {", main)
                        + hello.substring(body));
        String classes =
                Programs.binding() + java.io.File.pathSeparator + System.getProperty("java.class.path");
        Programs.Ended ended =
                Programs.run(folder, "-Djava.io.tmpdir=" + folder, "-cp", classes, "Both.java");
        assertEquals(0, ended.code(), ended.err());
    }

    @Test
    void theFirstProgramOfTheStoreCountsItsRuns() throws Exception {
        runTwice("examples/hello/HelloStore.java");
    }

    @Test
    void theCallsOfTheStoreInTheReadmeWork() throws Exception {
        String program = Programs.ROOT.resolve("examples/hello/StoreTour.java").toString();
        Programs.Ended ended =
                Programs.run(OneNode.folder(), "-cp", Programs.binding().toString(), program);
        assertEquals("on 1\n", ended.out(), ended.err());
    }

    /** The second run must continue the count. */
    private static void runTwice(String example) throws Exception {
        Path folder = OneNode.folder();
        String file = Programs.ROOT.resolve(example).toString();
        for (int count = 1; count <= 2; count++) {
            Programs.Ended ended =
                    Programs.run(folder, "-cp", Programs.binding().toString(), file);
            assertEquals("the counter is " + count + "\n", ended.out(), ended.err());
            assertEquals(0, ended.code());
        }
    }
}
