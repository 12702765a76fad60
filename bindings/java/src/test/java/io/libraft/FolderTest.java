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
