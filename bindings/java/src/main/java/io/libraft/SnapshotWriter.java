package io.libraft;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.Objects;

/**
 * The stream to which {@code saveSnapshot} writes, until it has answered. It is buffered.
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
    private static final int BUFFER_BYTES = 32_768;

    private final byte[] buffer = new byte[BUFFER_BYTES];
    private int buffered;

    /** 0 once the callback has answered. */
    private long pointer;

    SnapshotWriter(long pointer) {
        this.pointer = pointer;
    }

    @Override
    public void write(int value) throws IOException {
        while (!tryBuffer((byte) value)) {
            flush();
        }
    }

    @Override
    public void write(byte[] bytes, int start, int length) throws IOException {
        Objects.checkFromIndexSize(start, length, bytes.length);
        if (!tryBuffer(bytes, start, length)) {
            Blocking.run(() -> flushAndWrite(bytes, start, length));
        }
    }

    /** Passes the buffered bytes to the library. They may reach the disk only later. */
    @Override
    public void flush() throws IOException {
        Blocking.run(this::flushBuffer);
    }

    /**
     * Whether the state is not kept, but only compared with those of other members: see
     * {@link GroupOptions#stateComparisonInterval}. A state machine that always has a hash of its
     * state may then write that in place of the state.
     *
     * @return whether the state is only compared
     * @throws IOException if {@code saveSnapshot} was answered already
     */
    public synchronized boolean isComparison() throws IOException {
        check();
        return isComparison(pointer) != 0;
    }

    /**
     * Whether the snapshot was cancelled, because the group has stopped or the node is closing. A
     * long-running {@code saveSnapshot} should poll this and return early. The stream also fails
     * once it is cancelled.
     *
     * @return whether the snapshot was cancelled; true once {@code saveSnapshot} was answered
     */
    public synchronized boolean isCancelled() {
        return pointer == 0 || isCancelled(pointer) != 0;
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
        byte[] path = FlatWriter.path(folder, "folder");
        Blocking.run(() -> flushAndWriteFolder(path));
    }

    /** Called when the callback has ended: the snapshot is complete. */
    void finish() throws IOException {
        try {
            flush();
        } finally {
            revoke();
        }
    }

    /** Ends the use of the snapshot. */
    synchronized void revoke() {
        pointer = 0;
    }

    private synchronized boolean tryBuffer(byte value) {
        if (buffered == BUFFER_BYTES) {
            return false;
        }
        buffer[buffered++] = value;
        return true;
    }

    private synchronized boolean tryBuffer(byte[] bytes, int start, int length) {
        if (length >= BUFFER_BYTES || length > BUFFER_BYTES - buffered) {
            return false;
        }
        System.arraycopy(bytes, start, buffer, buffered, length);
        buffered += length;
        return true;
    }

    private synchronized void flushBuffer() throws IOException {
        check();
        int length = buffered;
        buffered = 0;
        if (length > 0) {
            write(pointer, buffer, 0, length);
        }
    }

    private synchronized void flushAndWrite(byte[] bytes, int start, int length)
            throws IOException {
        flushBuffer();
        if (!tryBuffer(bytes, start, length)) {
            check(); // A storage that was called meanwhile may have answered.
            write(pointer, bytes, start, length);
        }
    }

    private synchronized void flushAndWriteFolder(byte[] path) throws IOException {
        flushBuffer();
        check();
        writeFolder(pointer, path);
    }

    private void check() throws IOException {
        if (pointer == 0) {
            throw new IOException(
                    "saveSnapshot has already been answered: write everything before answering");
        }
    }

    private static native void write(long pointer, byte[] bytes, int start, int length)
            throws IOException;

    private static native int isComparison(long pointer) throws IOException;

    private static native int isCancelled(long pointer);

    private static native void writeFolder(long pointer, byte[] path) throws IOException;
}
