package io.libraft;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.time.Instant;

/**
 * Finds the native half of libraft in the jar, and loads it.
 *
 * <p>On Linux, all class loaders of a process share one native half, with its threads. But the JVM
 * refuses a library file that another class loader has loaded. So each class loader loads a copy of
 * a "link": an empty library that depends on the native half. The file name of the native half has
 * a hash of its content, and the system's dynamic loader does not load a second library with the
 * same name. The native half stays loaded. A link is unloaded with its class loader.
 *
 * <p>On macOS and Windows, each class loader loads its own copy of the native half, which stays
 * loaded too: see {@code JNI_OnLoad}.
 */
@SuppressWarnings("restricted") // It needs --enable-native-access, as the manual says.
final class NativeLibrary {
    /** Names a file to load in place of those in the jar. */
    private static final String OVERRIDE = "io.libraft.library";

    /** Names the folder for copies of the library files, which cannot be loaded from a jar. */
    private static final String FOLDER = "io.libraft.tmpdir";

    // The resources, as pom.xml makes them.
    private static final String LINK = "liblibraft_java_link.so";

    /** The name under which the link looks for the library. */
    private static final String NAME = "liblibraft_java.name";

    private static final String PREFIX = "libraft-java-";

    /** Loading takes only moments, so an older copy belongs to a process that was killed. */
    private static final Duration LEFT_BEHIND = Duration.ofHours(1);

    static {
        try {
            find();
        } catch (IllegalCallerException e) {
            Module module = NativeLibrary.class.getModule();
            String name = module.isNamed() ? module.getName() : "ALL-UNNAMED";
            throw new UnsatisfiedLinkError(
                    "libraft is denied native access: start Java with --enable-native-access="
                            + name);
        }
    }

    private NativeLibrary() {}

    /** Loads the native half, unless it is loaded already. */
    static void load() {}

    private static void find() {
        // In pieces, because a tool that relocates packages also rewrites their names in strings.
        String own = String.join(".", "io", "libraft");
        if (!NativeLibrary.class.getPackageName().equals(own)) {
            throw new UnsatisfiedLinkError(
                    "libraft was relocated to "
                            + NativeLibrary.class.getPackageName()
                            + ", where its native library cannot find it: exclude "
                            + own
                            + " from the relocations of the shaded jar");
        }
        String override = System.getProperty(OVERRIDE);
        if (override != null) {
            System.load(Path.of(override).toAbsolutePath().toString());
            return;
        }
        String system = System.getProperty("os.name");
        String processor = System.getProperty("os.arch");
        Platform platform = Platform.of(system, processor, System.getProperty("java.home"));
        if (platform == null) {
            throw new UnsatisfiedLinkError(
                    "libraft does not support "
                            + system
                            + " on "
                            + processor
                            + ". It runs on Linux and macOS (x86-64, aarch64), and on Windows"
                            + " (x86-64)");
        }
        if (NativeLibrary.class.getResource(resource(platform, platform.library())) == null) {
            throw new UnsatisfiedLinkError(
                    "this jar of libraft has no native library for "
                            + platform.target()
                            + "; build one there, and name it with -D"
                            + OVERRIDE
                            + "=FILE");
        }
        Path parent = Path.of(System.getProperty(FOLDER, System.getProperty("java.io.tmpdir")));
        try {
            loadCopy(platform, parent.toAbsolutePath());
        } catch (IOException e) {
            throw unusable("could not be copied from its jar to " + parent, e);
        } catch (UnsatisfiedLinkError e) {
            String hint = platform.isWindows() ? "" : " (is that mounted noexec?)";
            throw unusable("could not be loaded from " + parent + hint, e);
        }
    }

    /** Loads copies from a new folder that no other user can write to, and deletes them at once. */
    private static void loadCopy(Platform platform, Path parent) throws IOException {
        long process = ProcessHandle.current().pid();
        Path folder = Files.createTempDirectory(parent, PREFIX + process + "-");
        try {
            if (platform.isLinux()) {
                loadLink(platform, folder);
            } else {
                Path library = folder.resolve(platform.library());
                System.load(copy(platform, platform.library(), library).toString());
            }
            deleteLeftBehind(platform, folder);
        } finally {
            delete(folder);
        }
    }

    private static void loadLink(Platform platform, Path folder) throws IOException {
        Path link = copy(platform, LINK, folder.resolve(LINK));
        try {
            System.load(link.toString());
        } catch (UnsatisfiedLinkError e) {
            // This is the first class loader of the process, so the native half is not loaded yet.
            try (InputStream resource = open(platform, NAME)) {
                String name = new String(resource.readAllBytes(), StandardCharsets.UTF_8).strip();
                copy(platform, platform.library(), folder.resolve(name));
            }
            System.load(link.toString());
        }
    }

    private static Path copy(Platform platform, String name, Path to) throws IOException {
        try (InputStream resource = open(platform, name)) {
            Files.copy(resource, to);
        }
        return to;
    }

    private static InputStream open(Platform platform, String name) throws IOException {
        InputStream stream = NativeLibrary.class.getResourceAsStream(resource(platform, name));
        if (stream == null) {
            throw new IOException("the jar has no " + resource(platform, name));
        }
        return stream;
    }

    private static String resource(Platform platform, String name) {
        return "native/" + platform.target() + "/" + name;
    }

    /** Deletes the copies that other processes of the same user have left beside {@code own}. */
    private static void deleteLeftBehind(Platform platform, Path own) {
        Instant old = Instant.now().minus(LEFT_BEHIND);
        try (DirectoryStream<Path> folders =
                Files.newDirectoryStream(own.getParent(), PREFIX + "*")) {
            UserPrincipal user = Files.getOwner(own);
            for (Path folder : folders) {
                // Another user may have put a symbolic link or a junction there that leads to a
                // folder of this user.
                BasicFileAttributes is =
                        Files.readAttributes(
                                folder, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
                boolean isLeft =
                        is.lastModifiedTime().toInstant().isBefore(old)
                                || platform.isWindows() && hasEnded(folder);
                if (isLeft
                        && is.isDirectory()
                        && !is.isOther()
                        && Files.getOwner(folder, LinkOption.NOFOLLOW_LINKS).equals(user)) {
                    delete(folder);
                }
            }
        } catch (IOException | RuntimeException e) {
            // Another process is deleting them, too, or a later one will.
        }
    }

    /**
     * Whether the process that made a folder has ended. Windows cannot delete a loaded file, so
     * every process leaves one. On Linux, the id may be that of a process in another container.
     */
    private static boolean hasEnded(Path folder) {
        String id = folder.getFileName().toString().substring(PREFIX.length()).split("-", 2)[0];
        return id.matches("[0-9]{1,10}") && ProcessHandle.of(Long.parseLong(id)).isEmpty();
    }

    private static void delete(Path folder) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
            for (Path file : files) {
                Files.deleteIfExists(file);
            }
            Files.deleteIfExists(folder);
        } catch (IOException | DirectoryIteratorException e) {
            // Windows and NFS keep a file that is loaded. A later process deletes it.
        }
    }

    private static UnsatisfiedLinkError unusable(String why, Throwable cause) {
        UnsatisfiedLinkError error =
                new UnsatisfiedLinkError(
                        "the native library of libraft "
                                + why
                                + ": "
                                + cause
                                + ". Name a folder that can be written to and executed from with"
                                + " -D"
                                + FOLDER
                                + "=FOLDER, or a copy of the jar's liblibraft_java with -D"
                                + OVERRIDE
                                + "=FILE");
        error.initCause(cause);
        return error;
    }
}
