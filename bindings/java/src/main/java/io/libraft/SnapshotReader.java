package io.libraft;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Objects;

/**
 * The stream from which {@code restoreSnapshot} reads, until it has answered. It is buffered. A
 * read fills its array unless the snapshot ends. It is for one thread at a time.
 *
 * <p>To read a folder, or to get the snapshot's metadata, cast the stream:
 *
 * <pre>{@code
 * public void restoreSnapshot(InputStream in) throws IOException {
 *     SnapshotReader reader = (SnapshotReader) in;
 *     reader.readFolder(directory.resolve("state-" + reader.info().index()));
 * }
 * }</pre>
 */
public final class SnapshotReader extends InputStream {
    private final SnapshotStream stream;
    private final SnapshotInfo info;
    private ByteBuffer buffer = ByteBuffer.allocate(0);

    SnapshotReader(long request, SnapshotInfo info) {
        stream = new SnapshotStream(request);
        this.info = info;
    }

    /**
     * The metadata of this snapshot.
     *
     * @return its index, term and length
     */
    public SnapshotInfo info() {
        return info;
    }

    /**
     * Whether the restore was cancelled, because the group has stopped or the node is closing. A
     * long-running {@code restoreSnapshot} should poll this and return early. The stream also fails
     * once it is cancelled.
     *
     * @return whether the restore was cancelled; true once {@code restoreSnapshot} was answered
     */
    public boolean isCancelled() {
        return stream.isCancelled();
    }

    @Override
    public int read() throws IOException {
        return fill() ? buffer.get() & 0xff : -1;
    }

    @Override
    public int read(byte[] bytes, int start, int length) throws IOException {
        Objects.checkFromIndexSize(start, length, bytes.length);
        int done = 0;
        while (done < length && fill()) {
            int count = Math.min(length - done, buffer.remaining());
            buffer.get(bytes, start + done, count);
            done += count;
        }
        return done == 0 && length > 0 ? -1 : done;
    }

    @Override
    public int available() {
        return buffer.remaining();
    }

    /**
     * Reads what {@link SnapshotWriter#writeFolder} wrote. All of it is durable when this returns.
     * The files of an on-disk state are hard-linked where possible, and copied otherwise. Either
     * way they are the program's.
     *
     * @param folder where to put the files and folders; must be empty, or not exist yet. If this
     *     method throws, delete its contents.
     * @throws IOException if the folder is not empty or cannot be written, if no folder was written
     *     at this position of the snapshot, or if the snapshot cannot be read
     */
    public void readFolder(Path folder) throws IOException {
        stream.call("Snapshot.read_folder", readNBytes(available()), folder);
    }

    /** Fills the buffer if it is empty. Returns false at the end of the snapshot. */
    private boolean fill() throws IOException {
        if (!buffer.hasRemaining()) {
            ValueReader next = stream.call("Snapshot.read", SnapshotStream.BUFFER_BYTES);
            buffer = ByteBuffer.wrap(next.readBytes());
        }
        return buffer.hasRemaining();
    }
}
