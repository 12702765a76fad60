// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.UUID;

/**
 * A backup of a group. If it is encrypted and was listed without its key, only the fields
 * that its name reveals are set.
 *
 * @param groupId The group's id.
 * @param index The index of the last entry that the state includes.
 * @param term The term of that entry.
 * @param data The {@code data} with which a catalog has created the group.
 * @param bytes The length of the state in bytes, as of the full backup of its chain.
 * @param writtenBytes The bytes of the state or the entries that were written for it, after
 *     compression. 0 if nothing was applied since an earlier backup; {@code backup} then
 *     returns that backup.
 * @param name Identifies the backup in its archive. Wherever a name is taken, {@code
 *     FOLDER@INDEX} means the state after that entry. The folder is a group's id, or any
 *     longer part of a name.
 * @param chain The folder of its chain: a full backup and its increments, which are removed
 *     together.
 * @param cluster The name of the cluster.
 * @param formation The formation of the group: see {@code GroupStatus}.
 * @param generation The group's generation; 0 unless a catalog has created it.
 * @param voters How many voters the group had.
 * @param machineVersion The version of the state machine.
 * @param madeAtSeconds When it was made, in seconds since the Unix epoch; 0 if unknown.
 * @param isDeleted Whether a catalog has deleted this generation of the group since.
 */
public record Backup(
        long groupId,
        long index,
        long term,
        byte[] data,
        long bytes,
        long writtenBytes,
        String name,
        String chain,
        String cluster,
        UUID formation,
        long generation,
        long voters,
        long machineVersion,
        long madeAtSeconds,
        boolean isDeleted) {
    static Backup read(ValueReader in) {
        in.readRecord();
        return new Backup(
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readBytes(),
                in.readLong(),
                in.readLong(),
                in.readString(),
                in.readString(),
                in.readString(),
                in.readUUID(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readLong(),
                in.readBoolean());
    }

    /**
     * The data as text.
     *
     * @return decoded as UTF-8
     */
    public String dataText() {
        return new String(data, StandardCharsets.UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Backup it && Arrays.deepEquals(fields(), it.fields());
    }

    @Override
    public int hashCode() {
        return Arrays.deepHashCode(fields());
    }

    @Override
    public String toString() {
        return Bytes.describe(this, fields());
    }

    private Object[] fields() {
        return new Object[] {groupId, index, term, data, bytes, writtenBytes, name, chain, cluster, formation, generation, voters, machineVersion, madeAtSeconds, isDeleted};
    }
}
