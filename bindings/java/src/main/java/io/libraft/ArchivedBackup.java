// Generated from Rust by `make generate`. Do not edit: see docs/interface.md.

package io.libraft;

import java.util.UUID;

/**
 * A backup and its origin.
 *
 * @param cluster The name of the cluster.
 * @param formation The formation of the group: see {@code GroupStatus}.
 * @param madeAtSeconds When it was created, in seconds since the Unix epoch; 0 if unknown.
 * @param backup Its group, index and size.
 */
public record ArchivedBackup(
        String cluster, UUID formation, long madeAtSeconds, Backup backup) {
    static ArchivedBackup read(ValueReader in) {
        in.readRecord();
        return new ArchivedBackup(in.readString(), in.readUUID(), in.readLong(), Backup.read(in));
    }
}
