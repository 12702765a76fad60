package io.libraft;

import java.util.Set;
import java.util.TreeSet;

/**
 * Calls a storage of the program for the native half: see {@code storage.rs}.
 *
 * <p>That refers to it weakly. A closed node still has its options, which would otherwise keep the
 * class loader in memory. So whoever passes on the handle keeps this object reachable.
 */
final class StorageBridge extends Callback {
    private static final int PUT = 1;
    private static final int GET = 2;
    private static final int REMOVE = 3;
    private static final int LIST = 4;
    private static final int SYNC = 5;

    final Handle handle;
    private final Storage storage;

    StorageBridge(Storage storage) {
        this.storage = storage;
        handle =
                storage instanceof DirectoryStorage directory
                        ? directory.handle
                        : Native.call("Storage.create", register(true)).readHandle();
    }

    @Override
    byte[] serve(int kind, long request, byte[] input) throws Exception {
        ValueReader in = reader(input);
        Object result = null;
        switch (kind) {
            case PUT -> storage.put(in.readString(), in.readBytes());
            case GET -> result = storage.get(in.readString()).orElse(null);
            case REMOVE -> storage.remove(in.readString());
            case LIST -> result = list(in.readString());
            case SYNC -> storage.sync();
            default -> throw new AssertionError("there is no call " + kind);
        }
        return encode(result);
    }

    /** An error of the library, such as {@link Storage#noSpace}, keeps its code. */
    @Override
    byte[] failed(Throwable error) {
        ValueWriter out = new ValueWriter(null);
        if (error instanceof LibraftException own) {
            return out.writeFailure(own.code(), own.message()).finish();
        }
        String message = "the storage failed: " + Callbacks.traceOf(error);
        return out.writeFailure(ErrorCode.IO, message).finish();
    }

    /** In ascending order, each once. */
    private Set<String> list(String prefix) throws Exception {
        Set<String> names = new TreeSet<>(storage.list(prefix));
        for (String name : names) {
            if (!name.startsWith(prefix)) {
                throw new IllegalStateException(
                        "list returned " + name + ", which does not begin with " + prefix);
            }
        }
        return names;
    }
}
