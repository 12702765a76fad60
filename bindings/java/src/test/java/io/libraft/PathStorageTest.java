package io.libraft;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The example PathStorage, on two providers. Only the slow tests compile the examples. */
@Tag("slow")
class PathStorageTest {
    @Test
    void itKeepsSnapshotsAndBackupsOnTheDefaultFileSystem() throws Exception {
        Storage storage = storageAt(OneNode.folder());
        checkObjects(storage);
        Path directory = OneNode.folder();
        save(directory, storage);
        checkRestored(OneNode.options(directory).snapshotStorage(storage), OneNode.groupOptions());
        checkRestoredFrom(storage);
    }

    @Test
    void itExportsABackupToAZipFile() throws Exception {
        Path file = OneNode.folder().resolve("backups.zip");
        try (FileSystem zip = FileSystems.newFileSystem(file, Map.of("create", "true"))) {
            Storage storage = storageAt(zip.getPath("/"));
            checkObjects(storage);
            save(OneNode.folder(), storage);
        }
        try (FileSystem zip = FileSystems.newFileSystem(file)) {
            checkRestoredFrom(storageAt(zip.getPath("/")));
        }
    }

    /** A class of the unnamed package cannot be imported. */
    private static Storage storageAt(Path root) throws Exception {
        Files.createDirectories(root.resolve("a"));
        Files.writeString(root.resolve("a/torn.1.new"), "left by a crash");
        return (Storage) Class.forName("PathStorage").getConstructor(Path.class).newInstance(root);
    }

    private static void checkObjects(Storage storage) throws Exception {
        storage.put("a/b/c", OneNode.bytes("old"));
        storage.put("a/b/c", OneNode.bytes("new"));
        storage.put("a/empty", new byte[0]);
        storage.put("ab/d", new byte[0]);
        assertEquals(List.of("a/b/c", "a/empty"), storage.list("a/").stream().sorted().toList());
        assertArrayEquals(OneNode.bytes("new"), storage.get("a/b/c").orElseThrow());
        assertArrayEquals(new byte[0], storage.get("a/empty").orElseThrow());
        storage.remove("a/b/c");
        storage.remove("a/b/c");
        storage.remove("none/c");
        assertEquals(Optional.empty(), storage.get("a/b/c"));
        assertEquals(List.of(), storage.list("a/b/"));
        assertEquals(List.of(), storage.list("none/"));
    }

    private static void save(Path directory, Storage storage) {
        try (Node node = Node.open(OneNode.options(directory).snapshotStorage(storage))) {
            Group group = node.startGroup(OneNode.groupOptions().retainedEntries(0), new Ledger());
            for (String entry : List.of("a", "b")) {
                OneNode.await(group.propose(OneNode.bytes(entry)));
                OneNode.await(group.takeSnapshot());
            }
            OneNode.await(group.backup(storage));
        }
    }

    private static void checkRestoredFrom(Storage archive) throws Exception {
        checkRestored(
                OneNode.options(OneNode.folder()), OneNode.groupOptions().restoreFrom(archive));
    }

    private static void checkRestored(NodeOptions ofNode, GroupOptions ofGroup) {
        Ledger ledger = new Ledger();
        try (Node node = Node.open(ofNode)) {
            OneNode.await(node.startGroup(ofGroup, ledger).waitReady());
            assertEquals(List.of("a", "b"), ledger.entries);
        }
    }
}
