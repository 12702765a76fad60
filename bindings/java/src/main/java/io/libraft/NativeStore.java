package io.libraft;

/** A store of the native half. {@link NativeNode} explains who owns the pointer. */
final class NativeStore {
    static {
        NativeLibrary.load();
    }

    private final long pointer;

    NativeStore(long pointer) {
        this.pointer = pointer;
        own(pointer);
    }

    /** Valid as long as this object is reachable. */
    long pointer() {
        return pointer;
    }

    byte[] call(int token, byte[] request) {
        return call(pointer, token, request);
    }

    void cancel(long wait) {
        cancel(pointer, wait);
    }

    byte[] group() {
        return group(pointer);
    }

    byte[] close() {
        return Blocking.call(() -> close(pointer));
    }

    byte[] closeAsync(int token) {
        return closeAsync(pointer, token);
    }

    static byte[] open(NodeOptions node, GroupOptions group, long log) {
        byte[] flatNode = node.write();
        StorageBridge[] nodeStorages = node.storages();
        ConnectorBridge connector = node.connector();
        byte[] flatGroup = group.write();
        StorageBridge[] groupStorages = group.storages();
        return Blocking.call(
                () -> open(flatNode, nodeStorages, connector, flatGroup, groupStorages, log));
    }

    static native byte[] attach(byte[] directory, long groupId, long log);

    static native boolean isLibraryThread();

    private static native byte[] open(
            byte[] node,
            StorageBridge[] nodeStorages,
            ConnectorBridge connector,
            byte[] group,
            StorageBridge[] groupStorages,
            long log);

    private native void own(long pointer);

    private native byte[] call(long pointer, int token, byte[] request);

    private native void cancel(long pointer, long wait);

    private native byte[] group(long pointer);

    private native byte[] close(long pointer);

    private native byte[] closeAsync(long pointer, int token);
}
