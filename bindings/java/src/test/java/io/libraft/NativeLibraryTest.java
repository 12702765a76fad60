package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/** How the native library is loaded from the jar. */
class NativeLibraryTest {
    private static final String HOME = System.getProperty("java.home");

    /** Runs a program that loads the library, and copies it to the given folder. */
    private static Programs.Ended run(Path folder, Path copies, String... options) throws Exception {
        Files.writeString(
                folder.resolve("Version.java"),
                """
                public class Version {
                    public static void main(String[] arguments) {
                        System.out.println(io.libraft.Libraft.version());
                    }
                }
                """);
        List<String> arguments = new ArrayList<>(List.of(options));
        arguments.addAll(List.of("-XX:TieredStopAtLevel=1", "-Dio.libraft.tmpdir=" + copies));
        arguments.addAll(List.of("-cp", Programs.binding() + ":.", "Version.java"));
        return Programs.run(folder, arguments.toArray(String[]::new));
    }

    @Test
    void eachPlatformHasItsLibraryAndOthersHaveNone() throws Exception {
        Path glibc = javaHome("libjvm.so\0libc.so.6\0");
        Path musl = javaHome("libjvm.so\0libc.musl-x86_64.so.1\0");
        assertEquals("x86_64-unknown-linux-gnu/liblibraft_java.so", of("Linux", "amd64", glibc));
        assertEquals("x86_64-unknown-linux-musl/liblibraft_java.so", of("Linux", "amd64", musl));
        assertEquals("aarch64-unknown-linux-gnu/liblibraft_java.so", of("Linux", "aarch64", glibc));
        assertEquals("aarch64-unknown-linux-musl/liblibraft_java.so", of("Linux", "aarch64", musl));
        assertEquals("aarch64-apple-darwin/liblibraft_java.dylib", of("Mac OS X", "aarch64", musl));
        assertEquals("x86_64-apple-darwin/liblibraft_java.dylib", of("Mac OS X", "x86_64", musl));
        assertEquals("x86_64-pc-windows-gnu/libraft_java.dll", of("Windows 11", "amd64", musl));
        assertEquals("none", of("Windows 11", "aarch64", glibc));
        assertEquals("none", of("FreeBSD", "amd64", glibc));
    }

    private static Path javaHome(String dependencies) throws Exception {
        Path home = OneNode.folder();
        Path libraries = Files.createDirectory(home.resolve("lib"));
        Files.writeString(libraries.resolve("libjava.so"), dependencies);
        return home;
    }

    private static String of(String system, String processor, Path javaHome) {
        Platform platform = Platform.of(system, processor, javaHome.toString());
        return platform == null ? "none" : platform.target() + "/" + platform.library();
    }

    @Test
    void anUnsupportedPlatformIsNamedWithTheSupportedOnes() throws Exception {
        Path folder = OneNode.folder();
        String error = run(folder, folder, "-Dos.arch=s390x").err();
        assertTrue(error.contains("does not support Linux on s390x. It runs on Linux"), error);
    }

    /** This host's library stands in for the DLL, so only the Java half is tested. */
    @Test
    void onWindowsTheLibraryNeedsNoLinkAndCopiesOfEndedProcessesAreDeleted() throws Exception {
        Path folder = OneNode.folder();
        String host = of("Linux", System.getProperty("os.arch"), Path.of(HOME));
        Path resources = folder.resolve("io/libraft/native/x86_64-pc-windows-gnu");
        Files.createSymbolicLink(
                Files.createDirectories(resources).resolve("libraft_java.dll"),
                Programs.binding().resolve("io/libraft/native/" + host));
        Path copies = Files.createDirectory(folder.resolve("copies"));
        long self = ProcessHandle.current().pid();
        Path running = Files.createDirectory(copies.resolve("libraft-java-" + self + "-1"));
        Files.createDirectory(copies.resolve("libraft-java-999999999-1"));

        Programs.Ended ended = run(folder, copies, "-Dos.name=Windows 11", "-Dos.arch=amd64");

        assertEquals(List.of(Libraft.version()), ended.lines(), ended.err());
        try (var left = Files.list(copies)) {
            assertEquals(List.of(running), left.toList());
        }
    }

    @Test
    void copiesAreDeletedAtOnceAndThoseOfKilledProcessesLater() throws Exception {
        Path folder = OneNode.folder();
        Path copies = Files.createDirectory(folder.resolve("copies"));
        Path young = Files.createDirectory(copies.resolve("libraft-java-1-young"));
        Path old = Files.createDirectory(copies.resolve("libraft-java-1-old"));
        Files.createFile(old.resolve("liblibraft_java_link.so"));
        Path theirs = Files.createDirectory(folder.resolve("theirs"));
        Files.createFile(theirs.resolve("file"));
        Path link = Files.createSymbolicLink(copies.resolve("libraft-java-1-link"), theirs);
        FileTime yesterday = FileTime.from(Instant.now().minus(Duration.ofDays(1)));
        Files.setLastModifiedTime(old, yesterday);
        Files.setLastModifiedTime(theirs, yesterday);

        Programs.Ended ended = run(folder, copies);

        assertEquals(0, ended.code(), ended.err());
        try (var left = Files.list(copies)) {
            assertEquals(List.of(link, young), left.sorted().toList());
        }
        assertTrue(Files.exists(theirs.resolve("file")));
    }

    @Test
    void anUnusableFolderIsNamedWithThePropertyThatNamesAnother() throws Exception {
        Path folder = OneNode.folder();
        Programs.Ended ended = run(folder, folder.resolve("missing"));
        assertNotEquals(0, ended.code());
        assertTrue(ended.err().contains(folder.resolve("missing").toString()), ended.err());
        assertTrue(ended.err().contains("-Dio.libraft.tmpdir=FOLDER"), ended.err());
    }
}
