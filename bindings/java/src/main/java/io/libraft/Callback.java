package io.libraft;

/** What the native half calls: see {@code callback.rs}. */
abstract class Callback {
    static final byte[] DONE = {ValueTag.NOTHING};

    /** Frameworks look for classes in it, and the library's own threads have none. */
    private final ClassLoader contextClassLoader = Thread.currentThread().getContextClassLoader();

    /** Returns the encoded answer, or null if it comes later. */
    abstract byte[] serve(int kind, long request, byte[] input) throws Exception;

    /** Encodes what {@link #serve} has thrown. */
    abstract byte[] failed(Throwable error);

    /** Returns a key, which one call of the native half must take. */
    final long register(boolean isWeak) {
        return reader(Native.register(this, isWeak)).orThrow().readLong();
    }

    static ValueReader reader(byte[] input) {
        return new ValueReader(input, Context.NONE);
    }

    static byte[] encode(Object answer) {
        return new ValueWriter(null).write(answer).finish();
    }

    /** Called by the native half. */
    final byte[] call(int kind, long request, byte[] input) {
        Thread thread = Thread.currentThread();
        // All groups share the library's threads, and an interrupt would close their channels.
        if (thread.isInterrupted() && Native.isLibraryThread()) {
            Thread.interrupted();
        }
        ClassLoader before = thread.getContextClassLoader();
        thread.setContextClassLoader(contextClassLoader);
        try {
            return serve(kind, request, input);
        } catch (Throwable error) {
            return failed(error);
        } finally {
            thread.setContextClassLoader(before);
        }
    }
}
