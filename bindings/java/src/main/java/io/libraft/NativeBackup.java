package io.libraft;

/** The native methods of {@link Backup}, since a record cannot have any. */
final class NativeBackup {
    static {
        NativeLibrary.load();
    }

    private NativeBackup() {}

    static native byte[] find(
            StorageBridge archive, long groupId, long beforeIndex, boolean verify);

    static native byte[] remove(StorageBridge archive, long groupId, long index);

    static native byte[] list(StorageBridge archive);

    static native byte[] prune(StorageBridge archive);
}
