// Generated from Rust by `make generate`. Do not edit: see docs/interface.md.

package io.libraft;

/**
 * A backup of a group.
 *
 * @param groupId The group's id.
 * @param index The index of the last entry that the state includes.
 * @param term The term of that entry.
 * @param bytes The length of the state in bytes.
 * @param writtenBytes Bytes of the state that were written because the archive did not have
 *     them yet. 0 if nothing was applied since an earlier backup; {@code backup} then
 *     returns that backup.
 */
public record Backup(long groupId, long index, long term, long bytes, long writtenBytes) {
    static Backup read(ValueReader in) {
        in.readRecord();
        return new Backup(
                in.readLong(), in.readLong(), in.readLong(), in.readLong(), in.readLong());
    }
}
