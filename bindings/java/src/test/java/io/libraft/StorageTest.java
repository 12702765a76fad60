package io.libraft;

import static io.libraft.OneNode.assertFails;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Storages of the program's own for snapshots. */
class StorageTest {
    private static Node open(Path directory, Storage storage) {
        return Node.open(OneNode.options(directory).snapshotStorage(storage));
    }

    /**
     * Without entries retained after a snapshot, a state machine can only start from the snapshot.
     */
    private static Group start(Node node, StateMachine machine) {
        return node.startGroup(OneNode.groupOptions().retainedEntries(0), machine);
    }

    private static void propose(Group group, String entry) {
        OneNode.await(group.propose(OneNode.bytes(entry)));
    }

    @Test
    void aNodeStartsAgainFromItsStorage() throws Exception {
        Path directory = OneNode.folder();
        MemoryStorage storage = new MemoryStorage();
        try (Node node = open(directory, storage)) {
            Group group = start(node, new Ledger());
            propose(group, "a");
            propose(group, "b");
            System.gc(); // the native half refers to the storage weakly
            OneNode.await(group.takeSnapshot());
        }
        assertFalse(storage.objects.isEmpty());
        Ledger restored = new Ledger();
        try (Node node = open(directory, storage)) {
            start(node, restored).withTimeout(OneNode.TIMEOUT).waitReady().join();
            assertEquals(List.of("a", "b"), restored.entries);
        }
    }

    @Test
    void anExceptionOfTheStorageIsTheErrorOfTheSnapshot() throws Exception {
        MemoryStorage storage =
                new MemoryStorage() {
                    private boolean failed;

                    @Override
                    public void put(String name, byte[] data) throws Exception {
                        if (!failed) {
                            failed = true;
                            throw new IOException("the bucket is gone");
                        }
                        super.put(name, data);
                    }
                };
        try (Node node = open(OneNode.folder(), storage)) {
            Group group = start(node, new Ledger());
            propose(group, "a");
            LibraftException error =
                    assertThrows(LibraftException.class, () -> OneNode.await(group.takeSnapshot()));
            assertTrue(error.message().contains("the bucket is gone"), error.message());
            assertTrue(error.message().contains("StorageTest"), "no stack trace in " + error);
            propose(group, "b");
            OneNode.await(group.takeSnapshot());
        }
    }

    @Test
    void anAbandonedCallSeesItsCancellation() throws Exception {
        CompletableFuture<Boolean> atFirst = new CompletableFuture<>();
        CompletableFuture<Boolean> atLast = new CompletableFuture<>();
        MemoryStorage storage =
                new MemoryStorage() {
                    @Override
                    public void put(String name, byte[] data) throws Exception {
                        atFirst.complete(Storage.isCallCancelled());
                        long deadline = System.nanoTime() + OneNode.TIMEOUT.toNanos();
                        while (!Storage.isCallCancelled() && System.nanoTime() < deadline) {
                            Thread.sleep(10);
                        }
                        atLast.complete(Storage.isCallCancelled());
                        throw new IOException("given up");
                    }
                };
        try (Node node = open(OneNode.folder(), storage)) {
            Group group = start(node, new Ledger());
            propose(group, "a");
            group.takeSnapshot();
            assertFalse(OneNode.await(atFirst));
        }
        assertTrue(OneNode.await(atLast));
        assertFalse(Storage.isCallCancelled(), "no call runs on this thread");
    }

    @Test
    void aStorageThatNeverAnswersDoesNotKeepTheVirtualMachineAlive() throws Exception {
        String classes = Programs.ROOT.resolve("target/java/test-classes").toString();
        Programs.Ended ended =
                Programs.run(
                        OneNode.folder(),
                        "-cp",
                        classes + ":" + Programs.binding(),
                        "io.libraft.StuckStorageProgram");
        assertEquals("ending\n", ended.out(), ended.err());
        assertEquals(0, ended.code(), ended.err());
    }

    @Test
    void anAddressIsAStorageUnlessItsSchemeIsUnknown() throws Exception {
        Path files = OneNode.folder();
        NodeOptions options = OneNode.options(OneNode.folder()).snapshotStorage(files.toString());
        try (Node node = Node.open(options)) {
            Group group = start(node, new Ledger());
            propose(group, "a");
            OneNode.await(group.takeSnapshot());
        }
        assertFalse(Storage.directory(files).list("snapshots/").isEmpty());
        assertFails(
                ErrorCode.INVALID_ARGUMENT, () -> OneNode.await(Libraft.listBackups("gs://b")));
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> Storage.directory(Path.of("s3://b")));
    }

    @Test
    void aProgramCanUseTheReadyMadeStorageInItsOwn() throws Exception {
        Path files = OneNode.folder();
        Storage storage = Storage.directory(files);
        byte[] data = OneNode.bytes("content");
        storage.put("blocks/one", data);
        storage.put("blocks/two", new byte[0]);
        storage.sync();
        assertArrayEquals(data, storage.get("blocks/one").orElseThrow());
        assertEquals(0, storage.get("blocks/two").orElseThrow().length);
        storage.remove("blocks/two");
        storage.remove("blocks/two");
        assertEquals(Optional.empty(), storage.get("blocks/two"));
        assertEquals(List.of("blocks/one"), storage.list("blocks/"));
        assertThrows(LibraftException.class, () -> storage.put("../outside", data));
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> storage.put(null, data));
        assertFails(ErrorCode.INVALID_ARGUMENT, () -> Storage.directory(null));

        // An error of the storage inside is not wrapped.
        MemoryStorage outer =
                new MemoryStorage() {
                    @Override
                    public void put(String name, byte[] data) throws Exception {
                        Files.delete(files.resolve("blocks/one"));
                        Files.delete(files.resolve("blocks"));
                        Files.writeString(files.resolve("blocks"), "in the way");
                        storage.put("blocks/one", data);
                    }
                };
        try (Node node = open(OneNode.folder(), outer)) {
            Group group = start(node, new Ledger());
            propose(group, "a");
            LibraftException error =
                    assertThrows(LibraftException.class, () -> OneNode.await(group.takeSnapshot()));
            assertTrue(error.message().contains("cannot create " + files), error.message());
        }
    }

    @Test
    void aSnapshotSaysWhatItIsBeforeItIsRead() throws Exception {
        SnapshotInfo[] info = new SnapshotInfo[1];
        Ledger machine =
                new Ledger() {
                    @Override
                    public void restoreSnapshot(InputStream in) throws IOException {
                        info[0] = ((SnapshotReader) in).info();
                        super.restoreSnapshot(in);
                    }
                };
        OneNode one = new OneNode(new Ledger()).ready();
        one.propose("four");
        long index = OneNode.await(one.group.takeSnapshot());
        long term = one.group.status().term();
        one.close();
        new OneNode(one.directory, machine).ready().close();
        assertEquals(new SnapshotInfo(index, term, 4 + 2 + 4), info[0]);
    }

    @Test
    void aStorageOfTheProgramIsAnArchive() throws Exception {
        Storage archive = new MemoryStorage();
        try (OneNode one = new OneNode(new Ledger()).ready()) {
            one.propose("a");
            long index = one.group.backup(archive).await().index();
            assertEquals(index, Libraft.findBackup(archive, 1).await().orElseThrow().index());
            BackupList list = Libraft.listBackups(archive, Pending.FOREVER).await();
            assertEquals(one.group.status().formation(), list.backups().get(0).formation());
        }
    }
}
