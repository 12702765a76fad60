package io.libraft;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Stores the objects of snapshots and backups: as files, as rows of a database, or in a bucket.
 * Implement it to use your own backend. Pass it to {@link NodeOptions#snapshotStorage}, or to
 * {@link Group#backup}.
 *
 * <p>An object is written once, and never changes. Its name consists of lower-case letters, digits,
 * {@code -} and {@code /}, and has at most 200 characters. An object has at most 16 MiB.
 *
 * <p><b>Threads.</b> Every method may be called from several threads at once, and may block. A node
 * waits for a call for 30 s, and for {@code list} for 10 minutes. After that it ignores the result.
 * The callers are threads of the library.
 *
 * <p><b>Exceptions.</b> If a method throws, the snapshot that needed it fails, with the stack trace
 * in the message, and the library tries again later. Throw the result of {@link #noSpace} if there
 * is no space: the library then removes expendable objects.
 *
 * <p><b>Damage.</b> The library checks every object that it reads, and asks another member for what
 * is lost or damaged. A group with a single member has no other copy: it does not start until the
 * object is back.
 */
public interface Storage {

    /**
     * Stores an object atomically: even after a crash, it must be either complete or absent. The
     * same object may be put again.
     *
     * @param name its name
     * @param data its content; the library does not use the array again, so you may keep it
     * @throws Exception the object was not stored
     */
    void put(String name, byte[] data) throws Exception;

    /**
     * Returns an object.
     *
     * @param name its name
     * @return its content, or empty if there is no such object
     * @throws Exception the object cannot be read now
     */
    Optional<byte[]> get(String name) throws Exception;

    /**
     * Removes an object. Does nothing if there is none.
     *
     * @param name its name
     * @throws Exception the object was not removed
     */
    void remove(String name) throws Exception;

    /**
     * Lists the objects whose names begin with a prefix.
     *
     * @param prefix ends with a {@code /}
     * @return the whole names, in any order
     * @throws Exception the names cannot be listed now
     */
    List<String> list(String prefix) throws Exception;

    /**
     * Makes all earlier puts and removals durable. Override this unless they are already durable
     * when {@code put} and {@code remove} return.
     *
     * @throws Exception something may not be durable
     */
    default void sync() throws Exception {}

    /**
     * Whether the storage call on this thread was cancelled: it has timed out, or the node has
     * closed. A method that waits or retries should poll this, and throw.
     *
     * @return true if the result will be ignored; false on a thread without such a call
     */
    static boolean isCallCancelled() {
        return Native.call("Storage.is_call_cancelled").readBoolean();
    }

    /**
     * The ready-made storage: each object is a file. It leaves 32 MiB of the disk free.
     *
     * @param directory where the files are; created when it is first used
     * @return the storage; its methods throw a {@link LibraftException} if the disk fails
     * @throws LibraftException if the path is empty
     */
    static Storage directory(Path directory) {
        return new DirectoryStorage(directory);
    }

    /**
     * Creates the exception that a storage throws when it is full. The library then removes
     * expendable objects, and puts the object again.
     *
     * @param message what is full
     * @return an exception with the code {@link ErrorCode#NO_SPACE}
     */
    static LibraftException noSpace(String message) {
        return LibraftException.rejected(ErrorCode.NO_SPACE, message);
    }
}
