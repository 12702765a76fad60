package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class VirtualThreadTest {
    @Test
    void noBlockingCallPinsTheCarrierAndTheFlagForNativeAccessIsEnough() throws Exception {
        Path folder = OneNode.folder();
        Path tests = Programs.ROOT.resolve("target/java/test-classes");
        ProcessBuilder java =
                Programs.java(
                        folder,
                        List.of(
                                "--enable-native-access=ALL-UNNAMED",
                                "--illegal-native-access=deny",
                                "-Djdk.virtualThreadScheduler.parallelism=1",
                                "-Djdk.virtualThreadScheduler.maxPoolSize=1",
                                "-cp",
                                Programs.binding() + ":" + tests,
                                "io.libraft.VirtualThreadProgram"));
        Process process = java.start();
        process.waitFor(5, TimeUnit.MINUTES);
        Programs.Ended ended = Programs.end(folder, process);
        assertEquals(0, ended.code(), ended.out() + ended.err());
    }
}
