// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/**
 * What the catalog records of a group. Experimental: this may change in any release.
 *
 * @param groupId The group's id.
 * @param generation Higher than that of any earlier group of the catalog, and less than
 *     2^48.
 * @param members The nodes that have its voters, or are to get them, in ascending order.
 *     Empty in {@code delete}.
 * @param leaving The nodes that keep their replicas until a move is complete.
 * @param settled Whether exactly {@code members} vote. False while the group forms, moves,
 *     or takes an emptied node back.
 * @param problem Why the last attempt to settle has failed; empty if none has. It is
 *     repeated.
 * @param data The {@code data} with which it was created.
 * @param lost Whether a recovery has found no replica with its state. It then has no
 *     members, until it is created again from a backup, or deleted.
 */
public record CatalogGroup(
        long groupId,
        long generation,
        List<Long> members,
        List<Long> leaving,
        boolean settled,
        String problem,
        byte[] data,
        boolean lost) {
    static CatalogGroup read(ValueReader in) {
        in.readRecord();
        return new CatalogGroup(
                in.readLong(),
                in.readLong(),
                in.readList(ValueReader::readLong),
                in.readList(ValueReader::readLong),
                in.readBoolean(),
                in.readString(),
                in.readBytes(),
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
        return other instanceof CatalogGroup it && Arrays.deepEquals(fields(), it.fields());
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
        return new Object[] {groupId, generation, members, leaving, settled, problem, data, lost};
    }
}
