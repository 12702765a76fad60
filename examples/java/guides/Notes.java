import io.libraft.*;
import java.io.*;
import java.nio.file.*;

/**
 * A state that consists of files, with its snapshots in our own storage. Each run adds a file.
 * Compile it with ../PathStorage.java, and create the folder notes-snapshots first.
 */
public class Notes implements StateMachine {
    static final Path FOLDER = Path.of("notes-state");

    public EntryResult[] apply(Entries entries) throws IOException {
        for (Entry entry : entries) {
            Files.write(FOLDER.resolve(Long.toString(entry.index())), entry.bytes());
        }
        return null;
    }

    public void saveSnapshot(OutputStream out) throws IOException {
        ((SnapshotWriter) out).writeFolder(FOLDER);
    }

    public void restoreSnapshot(InputStream in) throws IOException {
        clear();
        ((SnapshotReader) in).readFolder(FOLDER);
    }

    static void clear() throws IOException {
        Files.createDirectories(FOLDER);
        try (DirectoryStream<Path> files = Files.newDirectoryStream(FOLDER)) {
            for (Path file : files) Files.delete(file);
        }
    }

    public static void main(String[] arguments) throws Exception {
        NodeOptions options = new NodeOptions("notes", 1, Path.of("notes-data"));
        options.snapshotStorage(new PathStorage(Path.of("notes-snapshots")));
        try (Node node = Node.open(options)) {
            clear(); // libraft rebuilds the state from a snapshot and the log
            GroupOptions alone = new GroupOptions(1).initialMember(1, "127.0.0.1:0");
            Group group = node.startGroup(alone, new Notes());
            group.propose("a note".getBytes()).await();
            group.takeSnapshot().await();
            System.out.println("notes: " + FOLDER.toFile().list().length);
        }
    }
}
