package io.libraft;

import java.util.Optional;

/**
 * A backup of a group in an archive, which {@link Group#backup} created. An archive is any
 * {@link Storage}, and may hold backups of many groups. To start a new group from a backup, pass
 * the archive to {@link GroupOptions#restoreFrom}.
 *
 * @param groupId the group's id
 * @param index the index of the last entry that the state includes
 * @param term the term of that entry
 * @param bytes the length of the state
 * @param writtenBytes how many bytes of the state were written, because the archive did not have
 *     them yet
 */
public record Backup(long groupId, long index, long term, long bytes, long writtenBytes) {
    /**
     * Finds the newest backup of a group, or an older one. Blocks while the archive is read.
     *
     * @param archive where the backups are
     * @param groupId the group's id
     * @param beforeIndex only a backup with a smaller index counts; 0 for no limit. Only the
     *     formation that was backed up last counts: {@link #list} has all.
     * @param verify whether to read all of the backup, and to check each part of it
     * @return the backup, or empty if there is none
     * @throws LibraftException {@link ErrorCode#CORRUPTED}, which names what is damaged or missing,
     *     or the error of the archive
     */
    public static Optional<Backup> find(
            Storage archive, long groupId, long beforeIndex, boolean verify) {
        StorageBridge bridge = StorageBridge.of(archive);
        LibraftException.notNegative(groupId, "groupId");
        LibraftException.notNegative(beforeIndex, "beforeIndex");
        byte[] answer =
                Blocking.call(() -> NativeBackup.find(bridge, groupId, beforeIndex, verify));
        return Optional.ofNullable(FlatReader.answer(answer)).map(Backup::read);
    }

    /**
     * Removes a backup. Does nothing if there is none. Blocks that it shares with other backups
     * stay in the archive. Blocks until the removal is durable.
     *
     * @param archive where the backup is
     * @param groupId the group's id
     * @param index the index of the backup
     * @throws LibraftException the error of the archive
     */
    public static void remove(Storage archive, long groupId, long index) {
        StorageBridge bridge = StorageBridge.of(archive);
        LibraftException.notNegative(groupId, "groupId");
        LibraftException.notNegative(index, "index");
        FlatReader.answer(Blocking.call(() -> NativeBackup.remove(bridge, groupId, index)));
    }

    /**
     * Lists all backups in an archive. Blocks while the manifests are read.
     *
     * @param archive where the backups are
     * @return the backups, and the manifests that cannot be read
     * @throws LibraftException the error of the archive
     */
    public static BackupList list(Storage archive) {
        StorageBridge bridge = StorageBridge.of(archive);
        return BackupList.read(FlatReader.answer(Blocking.call(() -> NativeBackup.list(bridge))));
    }

    /**
     * Frees the space of removed and failed backups. Blocks until the removals are durable.
     *
     * @param archive where the backups are
     * @return the number of blocks removed
     * @throws LibraftException {@link ErrorCode#BUSY} if a backup or a scheduled prune of this
     *     archive is in progress, {@link ErrorCode#CORRUPTED} if a manifest cannot be read, or the
     *     error of the archive
     */
    public static long prune(Storage archive) {
        StorageBridge bridge = StorageBridge.of(archive);
        return FlatReader.answer(Blocking.call(() -> NativeBackup.prune(bridge))).readLong();
    }

    static Backup read(FlatReader reader) {
        return new Backup(
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong(),
                reader.readLong());
    }
}
