package io.libraft;

import java.lang.ref.Cleaner;
import java.nio.channels.SocketChannel;

/**
 * A node of the native half, which this object owns. When the object is garbage-collected, the node
 * begins to close, and its memory is released. The native methods are instance methods, so that the
 * object, and with it the pointer, outlives every call.
 */
final class NativeNode {
    private static final Cleaner CLEANER = Cleaner.create();

    static {
        NativeLibrary.load();
    }

    private final long pointer;
    private final Cleaner.Cleanable collected;

    NativeNode(long pointer) {
        this.pointer = pointer;
        own(pointer);
        collected = whenCollected(this);
    }

    /** Drops the native object of {@code owner} as soon as that is garbage-collected. */
    static Cleaner.Cleanable whenCollected(Object owner) {
        return CLEANER.register(owner, NativeNode::dropOrphans);
    }

    /**
     * The action for when this object is garbage-collected. Run it when the node is closed, because
     * a cleaner keeps the class loader in memory as long as it has any action left.
     */
    Cleaner.Cleanable collected() {
        return collected;
    }

    byte[] close() {
        return Blocking.call(() -> close(pointer));
    }

    byte[] forgetGroup(long groupId, int token) {
        return forgetGroup(pointer, groupId, token);
    }

    byte[] closeAsync(int token) {
        return closeAsync(pointer, token);
    }

    void limitSnapshots(long sendBytesPerSecond, long receiveBytesPerSecond) {
        limitSnapshots(pointer, sendBytesPerSecond, receiveBytesPerSecond);
    }

    byte[] health() {
        return health(pointer);
    }

    byte[] metrics() {
        return metrics(pointer);
    }

    byte[] setCredentials(byte[] parts) {
        return setCredentials(pointer, parts);
    }

    /** Takes the ownership of the descriptor. */
    byte[] accept(int descriptor, byte[] alreadyRead) {
        return accept(pointer, descriptor, alreadyRead);
    }

    byte[] status() {
        return status(pointer);
    }

    byte[] startGroup(byte[] options, StorageBridge[] storages, MachineBridge bridge) {
        return startGroup(pointer, options, storages, bridge, bridge.kind(), bridge.quick());
    }

    byte[] startStore(byte[] options, StorageBridge[] storages, long log) {
        return startStore(pointer, options, storages, log);
    }

    byte[] startCatalog(byte[] options, StorageBridge[] storages, FactoryBridge bridge) {
        return startCatalog(pointer, options, storages, bridge);
    }

    byte[] group(long groupId) {
        return group(pointer, groupId);
    }

    byte[] groupIds() {
        return groupIds(pointer);
    }

    byte[] drain(int token, long timeoutMs) {
        return drain(pointer, token, timeoutMs);
    }

    byte[] undrain() {
        return undrain(pointer);
    }

    static byte[] open(NodeOptions options, long log) {
        byte[] flat = options.write();
        StorageBridge[] storages = options.storages();
        ConnectorBridge connector = options.connector();
        return Blocking.call(() -> open(flat, storages, connector, log));
    }

    private static native byte[] open(
            byte[] options, StorageBridge[] storages, ConnectorBridge connector, long log);

    static native byte[] duplicate(SocketChannel channel);

    static native byte[] version();

    static native byte[] generateClusterKey();

    static native int isStorageCallCancelled();

    private static native void dropOrphans();

    private native void own(long pointer);

    private native byte[] close(long pointer);

    private native byte[] closeAsync(long pointer, int token);

    private native byte[] forgetGroup(long pointer, long groupId, int token);

    private native void limitSnapshots(
            long pointer, long sendBytesPerSecond, long receiveBytesPerSecond);

    private native byte[] health(long pointer);

    private native byte[] metrics(long pointer);

    private native byte[] setCredentials(long pointer, byte[] parts);

    private native byte[] accept(long pointer, int descriptor, byte[] alreadyRead);

    private native byte[] status(long pointer);

    private native byte[] group(long pointer, long groupId);

    private native byte[] groupIds(long pointer);

    private native byte[] drain(long pointer, int token, long timeoutMs);

    private native byte[] undrain(long pointer);

    private native byte[] startCatalog(
            long pointer, byte[] options, StorageBridge[] storages, FactoryBridge bridge);

    private native byte[] startStore(
            long pointer, byte[] options, StorageBridge[] storages, long log);

    private native byte[] startGroup(
            long pointer,
            byte[] options,
            StorageBridge[] storages,
            MachineBridge bridge,
            int kind,
            boolean quick);
}
