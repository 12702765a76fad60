package io.libraft;

import java.util.UUID;

/**
 * A backup and its origin.
 *
 * @param cluster the name of the cluster
 * @param formation identifies the formation of the group
 * @param madeAtSeconds when it was created, in seconds since the Unix epoch; 0 if unknown
 * @param backup its group, index and size
 */
public record ArchivedBackup(String cluster, UUID formation, long madeAtSeconds, Backup backup) {
    static ArchivedBackup read(FlatReader reader) {
        return new ArchivedBackup(
                reader.readText(), reader.readUuid(), reader.readLong(), Backup.read(reader));
    }
}
