// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.time.Duration;
import java.util.Optional;

/** The calls that need no node. Begin with {@link Node} or {@link Store}. */
public final class Libraft {
    private Libraft() {}

    /**
     * Reads the level of the {@link System.Logger} named {@code io.libraft} again, as opening a
     * node does. Call this if you change it while nodes are open.
     */
    public static void updateLogLevel() {
        OpenNodes.updateLogLevel();
    }

    /**
     * The version of the library, such as {@code 1.0.0}.
     *
     * @return the result
     */
    public static String version() {
        return Handle.NONE.call("version", ValueReader::readString);
    }

    /**
     * Generates a secret for the option {@code clusterKey}. Give all nodes the same one.
     *
     * @return the result
     */
    public static String generateClusterKey() {
        return Handle.NONE.call("generate_cluster_key", ValueReader::readString);
    }

    /**
     * Derives the key of a client from the cluster key. The result is a secret, but gives only
     * its role, only for a time, and can issue no other key.
     *
     * <p>{@code role} is {@code read}, {@code write} or {@code admin}. {@code name} appears in
     * the logs of the nodes: 1 to 64 letters, digits and {@code -._~}.
     *
     * @param clusterKey the cluster key
     * @param cluster the cluster
     * @param name the name
     * @param role the role
     * @param validFor the valid for
     * @return the result
     */
    public static String generateClientKey(
            String clusterKey, String cluster, String name, String role, Duration validFor) {
        return Handle.NONE.call(
                "generate_client_key",
                ValueReader::readString,
                clusterKey,
                cluster,
                name,
                role,
                validFor);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param groupId the group id
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(String archive, long groupId) {
        return Handle.NONE.submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive the archive
     * @param groupId the group id
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(Storage archive, long groupId) {
        return Handle.NONE.submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param groupId the group id
     * @param options the options
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(
            String archive, long groupId, FindOptions options) {
        return Handle.NONE.submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId, options);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive the archive
     * @param groupId the group id
     * @param options the options
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(
            Storage archive, long groupId, FindOptions options) {
        return Handle.NONE.submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId, options);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param groupId the group id
     * @param options the options
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(
            String archive, long groupId, FindOptions options, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId, options);
    }

    /**
     * Finds the newest backup of a group, if there is one. Those of a group that a catalog has
     * deleted do not count. Fails with {@link ErrorCode#CORRUPTED}, or as the archive does. By
     * default the call has no timeout.
     *
     * @param archive the archive
     * @param groupId the group id
     * @param options the options
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<Optional<Backup>> findBackup(
            Storage archive, long groupId, FindOptions options, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit(
                "find_backup", in -> in.readOptional(Backup::read), archive, groupId, options);
    }

    /**
     * Lists all backups in an archive. By default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @return the call, which has begun
     */
    public static Pending<BackupList> listBackups(String archive) {
        return Handle.NONE.submit("list_backups", BackupList::read, archive);
    }

    /**
     * Lists all backups in an archive. By default the call has no timeout.
     *
     * @param archive the archive
     * @return the call, which has begun
     */
    public static Pending<BackupList> listBackups(Storage archive) {
        return Handle.NONE.submit("list_backups", BackupList::read, archive);
    }

    /**
     * Lists all backups in an archive. By default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<BackupList> listBackups(String archive, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit("list_backups", BackupList::read, archive);
    }

    /**
     * Lists all backups in an archive. By default the call has no timeout.
     *
     * @param archive the archive
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<BackupList> listBackups(Storage archive, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit("list_backups", BackupList::read, archive);
    }

    /**
     * Removes all backups in a folder of an archive: the {@code chain} of a backup, or a
     * group's id for all of its chains. Fails with {@link ErrorCode#NOT_FOUND} if there are
     * none. By default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param folder the folder
     * @return the call, which has begun
     */
    public static Pending<Void> removeBackups(String archive, String folder) {
        return Handle.NONE.submit("remove_backups", ValueReader::readVoid, archive, folder);
    }

    /**
     * Removes all backups in a folder of an archive: the {@code chain} of a backup, or a
     * group's id for all of its chains. Fails with {@link ErrorCode#NOT_FOUND} if there are
     * none. By default the call has no timeout.
     *
     * @param archive the archive
     * @param folder the folder
     * @return the call, which has begun
     */
    public static Pending<Void> removeBackups(Storage archive, String folder) {
        return Handle.NONE.submit("remove_backups", ValueReader::readVoid, archive, folder);
    }

    /**
     * Removes all backups in a folder of an archive: the {@code chain} of a backup, or a
     * group's id for all of its chains. Fails with {@link ErrorCode#NOT_FOUND} if there are
     * none. By default the call has no timeout.
     *
     * @param archive a path, or {@code s3://bucket/prefix}
     * @param folder the folder
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<Void> removeBackups(String archive, String folder, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit(
                "remove_backups", ValueReader::readVoid, archive, folder);
    }

    /**
     * Removes all backups in a folder of an archive: the {@code chain} of a backup, or a
     * group's id for all of its chains. Fails with {@link ErrorCode#NOT_FOUND} if there are
     * none. By default the call has no timeout.
     *
     * @param archive the archive
     * @param folder the folder
     * @param timeout the longest time that the call may take
     * @return the call, which has begun
     */
    public static Pending<Void> removeBackups(
            Storage archive, String folder, Duration timeout) {
        return Handle.NONE.withTimeout(timeout).submit(
                "remove_backups", ValueReader::readVoid, archive, folder);
    }
}
