package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Applications in a container, which stops them and starts them again. */
@Tag("slow")
class ReloadTest {
    private static final String TESTS =
            Programs.ROOT.resolve("target/java/test-classes").toString();
    private static final String BINDING = Programs.binding().toString();

    @Test
    void reloadedApplicationsLeaveNoThreadsLibrariesOrClassLoaders() throws Exception {
        nothingIsLeft(TESTS, TESTS, BINDING);
    }

    @Test
    void anApplicationThatSharesLibraftIsCollectedWhileAnotherHasNodes() throws Exception {
        nothingIsLeft(TESTS + ":" + BINDING, TESTS);
    }

    @Test
    void callbacksHaveTheContextClassLoaderThatTheirGroupWasStartedWith() throws Exception {
        Thread thread = Thread.currentThread();
        ClassLoader before = thread.getContextClassLoader();
        Ledger ledger =
                new Ledger() {
                    @Override
                    byte[] one(String entry) {
                        return OneNode.bytes("" + Thread.currentThread().getContextClassLoader());
                    }
                };
        ClassLoader application = new ClassLoader("an application", before) {};
        thread.setContextClassLoader(application);
        try (OneNode one = new OneNode(ledger)) {
            thread.setContextClassLoader(before);
            assertEquals("" + application, one.ready().propose("an entry"));
        } finally {
            thread.setContextClassLoader(before);
        }
    }

    private static void nothingIsLeft(String classPath, String... arguments) throws Exception {
        List<String> command =
                new ArrayList<>(List.of("-Xmx128m", "-XX:TieredStopAtLevel=1", "-Xcheck:jni"));
        command.addAll(List.of("-cp", classPath, "io.libraft.ReloadProgram"));
        command.addAll(List.of(arguments));
        Path folder = OneNode.folder();
        Process process = Programs.java(folder, command).start();
        process.waitFor(5, TimeUnit.MINUTES);
        Programs.Ended ended = Programs.end(folder, process);
        assertEquals(0, ended.code(), ended.err());
        long[] first = numbers(ended.lines().get(0));
        long[] last = numbers(ended.lines().get(1));
        String all = ended.out() + ended.err();
        assertEquals(0, last[0], "class loaders are left: " + all);
        assertTrue(last[1] <= first[1] + ReloadProgram.MORE_THREADS, "threads are left: " + all);
        assertTrue(last[2] <= first[2], "libraries are left: " + all);
    }

    private static long[] numbers(String line) {
        return Arrays.stream(line.split(" ")).mapToLong(Long::parseLong).toArray();
    }
}
