package io.libraft;

import static io.libraft.OneNode.assertFails;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** State machines that save folders. */
class FolderTest {
    private static final byte[] LARGE = new byte[100_000];

    /** Saves a folder with other data before and after it, twice. */
    private static final class Folders extends Ledger {
        private final Path folder;

        Folders(Path folder) {
            this.folder = folder;
        }

        @Override
        public void saveSnapshot(OutputStream out) throws IOException {
            SnapshotWriter writer = (SnapshotWriter) out;
            for (String name : new String[] {"small", "large"}) {
                writer.write(OneNode.bytes("before"));
                writer.writeFolder(folder.resolve(name));
            }
            writer.write(OneNode.bytes("after"));
        }

        @Override
        public void restoreSnapshot(InputStream in) throws IOException {
            SnapshotReader reader = (SnapshotReader) in;
            for (String name : new String[] {"small", "large"}) {
                assertEquals("before", OneNode.text(reader.readNBytes(6)));
                // The error leaves the stream where it is.
                assertThrows(IOException.class, () -> reader.readFolder(folder));
                reader.readFolder(folder.resolve(name));
            }
            assertEquals("after", new String(reader.readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    @Test
    void foldersComeBackAsTheyWereAndLeaveTheRestOfTheStreamAlone() throws Exception {
        Path from = OneNode.folder();
        Files.createDirectories(from.resolve("small/empty"));
        Files.writeString(from.resolve("small/file"), "content");
        Files.createDirectories(from.resolve("large/sub"));
        Files.write(from.resolve("large/sub/file"), LARGE);
        OneNode one = new OneNode(new Folders(from)).ready();
        one.propose("a");
        OneNode.await(one.group.takeSnapshot());
        one.close();

        Path to = OneNode.folder();
        Files.writeString(to.resolve("in the way"), "");
        new OneNode(one.directory, new Folders(to)).ready().close();
        assertTrue(Files.isDirectory(to.resolve("small/empty")));
        assertEquals("content", Files.readString(to.resolve("small/file")));
        assertArrayEquals(LARGE, Files.readAllBytes(to.resolve("large/sub/file")));
    }

    /** Keeps its state in a folder, and notes how many names a restored file has. */
    private static final class OnDisk extends Ledger implements OnDiskStateMachine<Path> {
        final Path folder = OneNode.folder();
        volatile Object linkCount;

        OnDisk() throws IOException {}

        @Override
        public Opened open() {
            return Opened.fresh();
        }

        @Override
        public void sync() {}

        @Override
        public Path prepareSnapshot() {
            return folder;
        }

        @Override
        public void saveSnapshot(Path view, OutputStream out) throws IOException {
            out.write(OneNode.bytes("before"));
            ((SnapshotWriter) out).writeFolder(view);
            out.write(OneNode.bytes("after"));
        }

        @Override
        public void restoreSnapshot(InputStream in) throws IOException {
            assertEquals("before", OneNode.text(in.readNBytes(6)));
            ((SnapshotReader) in).readFolder(folder);
            linkCount = Files.getAttribute(folder.resolve("file"), "unix:nlink");
            assertEquals("after", OneNode.text(in.readAllBytes()));
        }
    }

    @Test
    void aNewMemberLinksTheFilesOfAStateOnDisk() throws Exception {
        OnDisk from = new OnDisk();
        OnDisk to = new OnDisk();
        Files.write(from.folder.resolve("file"), LARGE);
        try (OneNode one = new OneNode(new OnDisk()).ready();
                Node joiner = Node.open(new NodeOptions("test", 2, OneNode.folder()))) {
            // A group of one grows only after a start without its initial member.
            OneNode.await(one.group.stop());
            one.group = one.node.startGroup(new GroupOptions(1).retainedEntries(0), from);
            one.ready().propose("a");
            OneNode.await(one.group.takeSnapshot());
            Group joining = joiner.startGroup(new GroupOptions(1), to);
            Change change = Change.addLearner(2, joiner.status().address());
            OneNode.await(one.group.changeMembership(change));
            OneNode.await(joining.withTimeout(OneNode.TIMEOUT).waitReady());
        }
        assertEquals(2, to.linkCount);
        assertArrayEquals(LARGE, Files.readAllBytes(to.folder.resolve("file")));
    }

    @Test
    void aFolderThatCannotBeSavedIsNamed() throws Exception {
        Path missing = OneNode.folder().resolve("missing");
        Ledger machine =
                new Ledger() {
                    @Override
                    public void saveSnapshot(OutputStream out) throws IOException {
                        ((SnapshotWriter) out).writeFolder(missing);
                    }
                };
        try (OneNode one = new OneNode(machine).ready()) {
            one.propose("a");
            LibraftException error =
                    assertFails(
                            ErrorCode.SAVE_FAILED,
                            () -> OneNode.await(one.group.takeSnapshot()));
            assertTrue(error.message().contains(missing.toString()), error.message());
        }
    }
}
