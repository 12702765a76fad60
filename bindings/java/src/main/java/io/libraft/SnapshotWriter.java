package io.libraft;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;

/**
 * The stream to which {@code saveSnapshot} writes, until it has answered. It is buffered, and
 * for one thread at a time.
 *
 * <p>A state that is in files can be written as a whole:
 *
 * <pre>{@code
 * public void saveSnapshot(OutputStream out) throws IOException {
 *     ((SnapshotWriter) out).writeFolder(checkpoint);
 * }
 * }</pre>
 */
public final class SnapshotWriter extends OutputStream {
    private final SnapshotStream stream;
    private final ByteBuffer buffer = ByteBuffer.allocate(SnapshotStream.BUFFER_BYTES);

    SnapshotWriter(long request) {
        stream = new SnapshotStream(request);
    }

    @Override
    public void write(int value) throws IOException {
        if (!buffer.hasRemaining()) {
            flush();
        }
        buffer.put((byte) value);
    }

    @Override
    public void write(byte[] bytes, int start, int length) throws IOException {
        Objects.checkFromIndexSize(start, length, bytes.length);
        for (int done = 0; done < length; ) {
            if (!buffer.hasRemaining()) {
                flush();
            }
            int count = Math.min(length - done, buffer.remaining());
            buffer.put(bytes, start + done, count);
            done += count;
        }
    }

    /** Passes the buffered bytes to the library. They may reach the disk only later. */
    @Override
    public void flush() throws IOException {
        byte[] all = buffer.array();
        byte[] bytes = buffer.hasRemaining() ? Arrays.copyOf(all, buffer.position()) : all;
        stream.call("Snapshot.write", bytes);
        buffer.clear();
    }

    /**
     * Whether the state is not kept, but only compared with those of other members: see
     * {@link GroupOptions#stateComparisonInterval}. A state machine that always has a hash of its
     * state may then write that in place of the state.
     *
     * @return whether the state is only compared
     * @throws IOException if {@code saveSnapshot} was answered already
     */
    public boolean isComparison() throws IOException {
        return stream.call("Snapshot.is_comparison").readBoolean();
    }

    /**
     * Whether the snapshot was cancelled: by a restore, or because the group or the node stops. A
     * long-running {@code saveSnapshot} should poll this and return early. The stream also fails
     * once it is cancelled.
     *
     * @return whether the snapshot was cancelled; true once {@code saveSnapshot} was answered
     */
    public boolean isCancelled() {
        return stream.isCancelled();
    }

    /**
     * Writes the names and contents of all files and folders in a folder, such as the checkpoint of
     * a database. {@link SnapshotReader#readFolder} reads them. Owners, permissions and times are
     * not written. You may write more before and after the folder.
     *
     * @param folder nothing in it may change meanwhile
     * @throws IOException if the folder cannot be read, or holds anything but files and folders,
     *     such as a symbolic link; or if the snapshot cannot be written
     */
    public void writeFolder(Path folder) throws IOException {
        flush();
        stream.call("Snapshot.write_folder", folder);
    }
}
