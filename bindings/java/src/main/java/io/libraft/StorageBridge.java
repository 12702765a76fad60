package io.libraft;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.TreeSet;

/** Calls a storage of the program for the native half: see {@code storage.rs}. */
final class StorageBridge {
    // The calls, as in `storage.rs`.
    static final int PUT = 1;
    static final int GET = 2;
    static final int REMOVE = 3;
    static final int LIST = 4;
    static final int SYNC = 5;

    private static final int OBJECT_BYTES_MAX = 16 << 20;

    private final Storage storage;

    /** {@link MachineBridge} says what this is for. */
    private final ClassLoader contextClassLoader = Thread.currentThread().getContextClassLoader();

    StorageBridge(Storage storage) {
        this.storage = storage;
    }

    /** Bridges an archive for one call. */
    static StorageBridge of(Storage archive) {
        return new StorageBridge(LibraftException.required(archive, "archive"));
    }

    /** The native object of a ready-made storage, or 0 if the native half must call Java. */
    private long pointer() {
        return storage instanceof DirectoryStorage directory ? directory.pointer() : 0;
    }

    /** Called by the native half. Returns null on success without data. */
    private byte[] call(int what, byte[] name, byte[] content) {
        ClassLoader before = CallbackThread.enter(contextClassLoader);
        try {
            return callStorage(what, new String(name, StandardCharsets.UTF_8), content);
        } finally {
            CallbackThread.leave(before);
        }
    }

    private byte[] callStorage(int what, String name, byte[] content) {
        try {
            switch (what) {
                case PUT -> storage.put(name, content);
                case GET -> {
                    return found(name, storage.get(name));
                }
                case REMOVE -> storage.remove(name);
                case LIST -> {
                    return names(name, storage.list(name));
                }
                case SYNC -> storage.sync();
                default -> throw new AssertionError("there is no call " + what);
            }
            return null;
        } catch (LibraftException error) {
            // The error comes from a libraft storage that the program's storage wraps, so pass it
            // on unchanged.
            return failed(error.code(), error.message());
        } catch (Throwable error) {
            String call =
                    switch (what) {
                        case PUT -> "put " + name + " into";
                        case GET -> "get " + name + " from";
                        case REMOVE -> "remove " + name + " from";
                        case LIST -> "list " + name + " in";
                        default -> "sync";
                    };
            String trace = StackTrace.of(error);
            return failed(ErrorCode.IO, "cannot " + call + " the storage: " + trace);
        }
    }

    private static byte[] found(String name, Optional<byte[]> content) {
        if (content == null) {
            throw new NullPointerException("get returned null, not an Optional");
        }
        if (content.isEmpty()) {
            return null;
        }
        int length = content.get().length;
        if (length > OBJECT_BYTES_MAX) {
            throw LibraftException.rejected(
                    ErrorCode.CORRUPTED,
                    name + " in the storage is damaged: it has " + length + " bytes");
        }
        return new FlatWriter(1 + length).writeByte(0).writeRaw(content.get()).finish();
    }

    /** The native half wants the names in ascending order, each once. */
    private static byte[] names(String prefix, List<String> names) {
        if (names == null) {
            throw new NullPointerException("list returned null, not a list");
        }
        FlatWriter writer = new FlatWriter(256).writeByte(0);
        for (String name : new TreeSet<>(names)) {
            if (!name.startsWith(prefix)) {
                throw new IllegalStateException(
                        "list returned " + name + ", which does not begin with " + prefix);
            }
            writer.writeText(name, "name");
        }
        return writer.finish();
    }

    private static byte[] failed(ErrorCode code, String message) {
        byte[] text = message.getBytes(StandardCharsets.UTF_8);
        FlatWriter writer = new FlatWriter(9 + text.length).writeByte(1).writeInt(code.number());
        return writer.writeBytes(text).finish();
    }
}
