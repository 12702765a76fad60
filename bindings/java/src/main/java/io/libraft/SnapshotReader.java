package io.libraft;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;

/**
 * The stream from which {@code restoreSnapshot} reads, until it has answered. It is buffered. A
 * read fills its array unless the snapshot ends.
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
    private static final int BUFFER_BYTES = 32_768;

    private final SnapshotInfo info;
    private final byte[] buffer = new byte[BUFFER_BYTES];
    private int position;
    private int buffered;

    /** 0 once the callback has answered. */
    private long pointer;

    SnapshotReader(long pointer, SnapshotInfo info) {
        this.pointer = pointer;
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
    public synchronized boolean isCancelled() {
        return pointer == 0 || isCancelled(pointer) != 0;
    }

    @Override
    public int read() throws IOException {
        synchronized (this) {
            if (position < buffered) {
                return readByte();
            }
        }
        return Blocking.call(this::readByte);
    }

    @Override
    public int read(byte[] bytes, int start, int length) throws IOException {
        Objects.checkFromIndexSize(start, length, bytes.length);
        if (length == 0) {
            return 0;
        }
        synchronized (this) {
            if (length <= buffered - position) {
                return readBytes(bytes, start, length);
            }
        }
        return Blocking.call(() -> readBytes(bytes, start, length));
    }

    private synchronized int readByte() throws IOException {
        return fill() ? buffer[position++] & 0xff : -1;
    }

    private synchronized int readBytes(byte[] bytes, int start, int length) throws IOException {
        int filled = 0;
        while (filled < length) {
            int count = readPiece(bytes, start + filled, length - filled);
            if (count < 0) {
                return filled == 0 ? -1 : filled;
            }
            filled += count;
        }
        return filled;
    }

    private int readPiece(byte[] bytes, int start, int length) throws IOException {
        if (position == buffered && length >= BUFFER_BYTES) {
            check();
            int count = read(pointer, bytes, start, length);
            return count == 0 ? -1 : count;
        }
        if (!fill()) {
            return -1;
        }
        int count = Math.min(length, buffered - position);
        System.arraycopy(buffer, position, bytes, start, count);
        position += count;
        return count;
    }

    @Override
    public synchronized int available() {
        return buffered - position;
    }

    /**
     * Reads what {@link SnapshotWriter#writeFolder} wrote. All of it is durable when this returns.
     *
     * @param folder where to put the files and folders; must be empty, or not exist yet. If this
     *     method throws, delete its contents.
     * @throws IOException if the folder is not empty or cannot be written, if no folder was written
     *     at this position of the snapshot, or if the snapshot cannot be read
     */
    public void readFolder(Path folder) throws IOException {
        byte[] path = FlatWriter.path(folder, "folder");
        Blocking.run(() -> readFolderTo(path));
    }

    private synchronized void readFolderTo(byte[] path) throws IOException {
        check();
        byte[] ahead = Arrays.copyOfRange(buffer, position, buffered);
        position = 0;
        buffered = 0;
        readFolder(pointer, ahead, path);
    }

    /** Ends the use of the snapshot. */
    synchronized void revoke() {
        pointer = 0;
        position = 0;
        buffered = 0;
    }

    /** Fills the buffer if it is empty. Returns false at the end of the snapshot. */
    private boolean fill() throws IOException {
        if (position < buffered) {
            return true;
        }
        check();
        position = 0;
        buffered = read(pointer, buffer, 0, BUFFER_BYTES);
        return buffered > 0;
    }

    private void check() throws IOException {
        if (pointer == 0) {
            throw new IOException(
                    "restoreSnapshot has already been answered: read everything before answering");
        }
    }

    private static native int read(long pointer, byte[] bytes, int start, int length)
            throws IOException;

    private static native int isCancelled(long pointer);

    private static native void readFolder(long pointer, byte[] ahead, byte[] path)
            throws IOException;
}
