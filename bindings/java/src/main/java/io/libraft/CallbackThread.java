package io.libraft;

/** Prepares the current thread for a callback of the program. */
final class CallbackThread {
    private CallbackThread() {}

    /** Sets the context class loader, and returns the previous one for {@link #leave}. */
    static ClassLoader enter(ClassLoader loader) {
        Thread thread = Thread.currentThread();
        // All groups share the library's threads, and an interrupt would close their channels.
        if (thread.isInterrupted() && belongsToLibrary() != 0) {
            Thread.interrupted();
        }
        ClassLoader before = thread.getContextClassLoader();
        thread.setContextClassLoader(loader);
        return before;
    }

    static void leave(ClassLoader before) {
        Thread.currentThread().setContextClassLoader(before);
    }

    private static native int belongsToLibrary();
}
