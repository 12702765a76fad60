package io.libraft;

import java.io.IOException;

/** The native side of a snapshot's stream, which exists until its request is answered. */
record SnapshotStream(long request) {
    /** How many bytes cross the boundary at a time. */
    static final int BUFFER_BYTES = 64 << 10;

    ValueReader call(String name, Object... arguments) throws IOException {
        ValueWriter call = new ValueWriter(null).writeAll(name, request).writeAll(arguments);
        try {
            return Threads.unpinned(() -> Native.call(Context.NONE, call));
        } catch (LibraftException error) {
            throw new IOException(error.getMessage());
        }
    }

    boolean isCancelled() {
        return Native.call("Request.is_cancelled", request).readBoolean();
    }
}
