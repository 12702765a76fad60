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
import java.util.Locale;

/**
 * Finds the native half of libraft in the jar, and loads it.
 *
 * <p>All class loaders of a process should share one native half, with its threads. But the JVM
 * refuses a library file that another class loader has loaded. So each class loader loads a copy of
 * a "link": an empty library that depends on the native half. The file name of the native half has
 * a hash of its content, and the system's dynamic loader does not load a second library with the
 * same name. The native half stays loaded. A link is unloaded with its class loader.
 */
final class NativeLibrary {
    /** Names a file to load in place of those in the jar. */
    private static final String OVERRIDE = "io.libraft.library";

    /** Names the folder for copies of the library files, which cannot be loaded from a jar. */
    private static final String FOLDER = "io.libraft.tmpdir";

    // The resources, as `build-native` makes them.
    private static final String RESOURCES = "native/" + platform() + "/";
    private static final String LIBRARY = "liblibraft_java.so";
    private static final String LINK = "liblibraft_java_link.so";

    /** The name under which the link looks for the library. */
    private static final String NAME = "liblibraft_java.name";

    private static final String PREFIX = "libraft-java-";

    /** Loading takes only moments, so an older copy belongs to a process that was killed. */
    private static final Duration LEFT_BEHIND = Duration.ofHours(1);

    static {
        find();
    }

    private NativeLibrary() {}

    /** Loads the native half, unless it is loaded already. */
    static void load() {}

    private static void find() {
        String override = System.getProperty(OVERRIDE);
        if (override != null) {
            System.load(Path.of(override).toAbsolutePath().toString());
            return;
        }
        if (NativeLibrary.class.getResource(RESOURCES + LIBRARY) == null) {
            throw new UnsatisfiedLinkError(
                    "this jar of libraft has no native library for "
                            + platform()
                            + "; build one there, and name it with -D"
                            + OVERRIDE
                            + "=FILE");
        }
        Path parent = Path.of(System.getProperty(FOLDER, System.getProperty("java.io.tmpdir")));
        try {
            loadCopy(parent.toAbsolutePath());
        } catch (IOException e) {
            throw unusable("could not be copied from its jar to " + parent, e);
        } catch (UnsatisfiedLinkError e) {
            throw unusable("could not be loaded from " + parent + " (is that mounted noexec?)", e);
        }
    }

    /** Loads copies from a new folder that no other user can write to, and deletes them at once. */
    private static void loadCopy(Path parent) throws IOException {
        String name;
        try (InputStream resource = NativeLibrary.class.getResourceAsStream(RESOURCES + NAME)) {
            name = new String(resource.readAllBytes(), StandardCharsets.UTF_8).strip();
        }
        long process = ProcessHandle.current().pid();
        Path folder = Files.createTempDirectory(parent, PREFIX + process + "-");
        try {
            Path link = copy(LINK, folder.resolve(LINK));
            try {
                System.load(link.toString());
            } catch (UnsatisfiedLinkError e) {
                // This is the first class loader of the process, so the native half is not loaded
                // yet.
                copy(LIBRARY, folder.resolve(name));
                System.load(link.toString());
                deleteLeftBehind(parent, Files.getOwner(folder));
            }
        } finally {
            delete(folder);
        }
    }

    private static Path copy(String name, Path to) throws IOException {
        try (InputStream resource = NativeLibrary.class.getResourceAsStream(RESOURCES + name)) {
            Files.copy(resource, to);
        }
        return to;
    }

    /** Deletes copies of killed processes of the same user. */
    private static void deleteLeftBehind(Path parent, UserPrincipal user) {
        Instant old = Instant.now().minus(LEFT_BEHIND);
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(parent, PREFIX + "*")) {
            for (Path folder : folders) {
                // Another user may have put a symbolic link there that leads to a folder of this
                // user.
                BasicFileAttributes is =
                        Files.readAttributes(
                                folder, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
                if (is.isDirectory()
                        && is.lastModifiedTime().toInstant().isBefore(old)
                        && Files.getOwner(folder, LinkOption.NOFOLLOW_LINKS).equals(user)) {
                    delete(folder);
                }
            }
        } catch (IOException | RuntimeException e) {
            // Another process is deleting them, too, or a later one will.
        }
    }

    private static void delete(Path folder) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
            for (Path file : files) {
                Files.deleteIfExists(file);
            }
            Files.deleteIfExists(folder);
        } catch (IOException | DirectoryIteratorException e) {
            // NFS renames a deleted file that is still open. A later process deletes it.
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
                                + "=FOLDER, or a copy of the library with -D"
                                + OVERRIDE
                                + "=FILE");
        error.initCause(cause);
        return error;
    }

    private static String platform() {
        String system = System.getProperty("os.name").toLowerCase(Locale.ROOT).replace(' ', '_');
        String machine = System.getProperty("os.arch").toLowerCase(Locale.ROOT);
        return system + "-" + (machine.equals("amd64") ? "x86_64" : machine);
    }
}
