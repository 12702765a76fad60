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

@Tag("slow")
class MemoryTest {
    /** The soak test sets a larger number. */
    private static final String PROPOSALS =
            System.getenv().getOrDefault("LIBRAFT_MEMORY_PROPOSALS", "1000000");

    @Test
    void memoryDoesNotGrowWithProposals() throws Exception {
        Path folder = OneNode.folder();
        String allocated = folder.resolve("allocated.so").toString();
        String source = Programs.ROOT.resolve("tests/rig/allocated.c").toString();
        Process compiler =
                new ProcessBuilder("cc", "-shared", "-fPIC", source, "-o", allocated)
                        .inheritIO()
                        .start();
        assertEquals(0, compiler.waitFor(), "tests/rig/allocated.c does not compile");
        // Compile quickly, and keep the heap small.
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "-Xmx32m",
                                "-XX:+UseSerialGC",
                                "-XX:TieredStopAtLevel=1",
                                "-cp",
                                Programs.binding()
                                        + ":"
                                        + Programs.ROOT.resolve("target/java/test-classes"),
                                "-Djava.util.logging.config.file="
                                        + Programs.ROOT.resolve(
                                                "bindings/java/src/test/logging.properties"),
                                "io.libraft.MemoryProgram",
                                PROPOSALS,
                                allocated));
        ProcessBuilder program = Programs.java(folder, arguments);
        Process process = program.start();
        process.waitFor(60 + Long.parseLong(PROPOSALS) / 2_000, TimeUnit.SECONDS);
        Programs.Ended ended = Programs.end(folder, process);
        assertEquals(0, ended.code(), ended.err());
        long[] least = ended.lines().stream().mapToLong(Long::parseLong).toArray();
        // tests/rig/allocated.h explains why the run is divided into tenths.
        long growth = Long.MAX_VALUE;
        for (int i = 3; i < least.length; i++) {
            growth = Math.min(growth, least[i] - least[i - 2]);
        }
        String added = "a fifth of " + PROPOSALS + " proposals adds " + growth + " bytes";
        System.out.println("memory: " + added + " to " + (least[9] >> 10) + " KiB");
        assertTrue(growth <= 1 << 20, () -> "in each tenth: " + Arrays.toString(least));
    }
}
