package io.libraft;

import java.lang.ref.Reference;

/** The native half: see {@code boundary.rs}. */
final class Native {
    static {
        NativeLibrary.load();
    }

    private Native() {}

    /** Makes a call that returns at once. Objects in its result belong to {@code context}. */
    static ValueReader call(Context context, ValueWriter call) {
        try {
            return new ValueReader(invoke(context.logOrigin, call.finish()), context).orThrow();
        } finally {
            // The writer keeps the handles among the arguments from being freed.
            Reference.reachabilityFence(call);
        }
    }

    /** Makes a call that needs no node. */
    static ValueReader call(String name, Object... arguments) {
        return call(Context.NONE, new ValueWriter(null).write(name).writeAll(arguments));
    }

    private static native byte[] invoke(long logOrigin, byte[] call);

    /**
     * Returns null, or why the proposal is refused. {@code timeoutMs} is -1 for the default, and
     * {@code count} is -1 unless the payload is a batch.
     */
    static native byte[] propose(
            long queue, int token, long group, long timeoutMs, byte[] data, int length, int count);

    /** Waits for the results of calls. Returns null if none has arrived. */
    static native byte[] take(long queue, long waitMs);

    static native byte[] register(Callback callback, boolean isWeak);

    static native boolean isLibraryThread();
}
