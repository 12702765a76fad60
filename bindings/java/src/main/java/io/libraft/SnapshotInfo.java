package io.libraft;

/**
 * Metadata of a snapshot, available before it is read.
 *
 * @param index the index of the last entry that the snapshot includes; an
 *     {@link OnDiskStateMachine} may store it as its applied index
 * @param term the term of that entry
 * @param bytes the length of the state
 */
public record SnapshotInfo(long index, long term, long bytes) {

    static SnapshotInfo read(ValueReader in) {
        return new SnapshotInfo(in.readLong(), in.readLong(), in.readLong());
    }
}
