package io.libraft;

/** A catalog of the native half. {@link NativeNode} explains who owns the pointer. */
final class NativeCatalog {
    private final long pointer;

    NativeCatalog(long pointer) {
        this.pointer = pointer;
        own(pointer);
    }

    byte[] waitReady(long timeoutMs) {
        return Blocking.call(() -> waitReady(pointer, timeoutMs));
    }

    byte[] call(int token, byte[] request) {
        return call(pointer, token, request);
    }

    private native void own(long pointer);

    private native byte[] waitReady(long pointer, long timeoutMs);

    private native byte[] call(long pointer, int token, byte[] request);
}
