import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import io.libraft.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * A storage in an existing folder of any file system provider that moves files atomically.
 *
 * <p>It is only as durable as the provider. That of zip files writes nothing until it is closed, so
 * use it to export a backup, and never for a node's snapshots.
 */
public record PathStorage(Path root) implements Storage {
    @Override
    public void put(String name, byte[] data) throws IOException {
        Path path = root.resolve(name);
        Path temporary = root.resolve(name + "." + UUID.randomUUID() + ".new");
        Files.createDirectories(path.getParent());
        try {
            try (FileChannel file = FileChannel.open(temporary, CREATE_NEW, WRITE)) {
                for (ByteBuffer rest = ByteBuffer.wrap(data); rest.hasRemaining(); ) {
                    file.write(rest);
                }
                file.force(true);
            }
            Files.move(temporary, path, ATOMIC_MOVE, REPLACE_EXISTING);
        } finally {
            Files.deleteIfExists(temporary);
        }
        syncFoldersAbove(path);
    }

    @Override
    public Optional<byte[]> get(String name) throws IOException {
        try {
            return Optional.of(Files.readAllBytes(root.resolve(name)));
        } catch (NoSuchFileException missing) {
            return Optional.empty();
        }
    }

    @Override
    public void remove(String name) throws IOException {
        if (Files.deleteIfExists(root.resolve(name))) {
            syncFoldersAbove(root.resolve(name));
        }
    }

    @Override
    public List<String> list(String prefix) throws IOException {
        List<String> names = new ArrayList<>();
        collect(prefix.substring(0, prefix.length() - 1), names);
        return names;
    }

    /** Files.walk would fail if another thread removed a file meanwhile. */
    private void collect(String name, List<String> names) throws IOException {
        Path path = root.resolve(name);
        try {
            if (Files.readAttributes(path, BasicFileAttributes.class).isDirectory()) {
                try (DirectoryStream<Path> children = Files.newDirectoryStream(path)) {
                    for (Path child : children) {
                        collect(name + "/" + child.getFileName(), names);
                    }
                }
            } else if (!name.endsWith(".new")) {
                names.add(name);
            }
        } catch (NoSuchFileException missing) {
            // It has no objects.
        }
    }

    /** Makes a name durable, and those of its folders. Only Unix can open a folder for that. */
    private void syncFoldersAbove(Path path) throws IOException {
        if (root.getFileSystem().supportedFileAttributeViews().contains("unix")) {
            for (Path at = path; !at.equals(root); at = at.getParent()) {
                try (FileChannel folder = FileChannel.open(at.getParent())) {
                    folder.force(true);
                }
            }
        }
    }
}
