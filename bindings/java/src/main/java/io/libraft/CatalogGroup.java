package io.libraft;

import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/**
 * What the {@link Catalog} records of a group.
 *
 * @param groupId the group's id
 * @param generation higher than that of any earlier group of the catalog
 * @param members the nodes that have its voters, or are to get them, in ascending order. Empty in
 *     {@link GroupFactory#delete}.
 * @param leaving the nodes that keep their replicas until a move is complete
 * @param settled whether exactly {@code members} vote. False while the group forms, moves, or takes
 *     an emptied node back.
 * @param problem why the last attempt to settle has failed; empty if none has. It is repeated.
 * @param data the {@linkplain GroupSpec#data data} with which it was created
 */
public record CatalogGroup(
        long groupId,
        long generation,
        List<Long> members,
        List<Long> leaving,
        boolean settled,
        String problem,
        byte[] data) {

    static CatalogGroup read(FlatReader reader) {
        return new CatalogGroup(
                reader.readLong(),
                reader.readLong(),
                reader.readList(FlatReader::readLong),
                reader.readList(FlatReader::readLong),
                reader.readBoolean(),
                reader.readText(),
                reader.readBytes());
    }

    /** Compares {@code data} by its content. */
    @Override
    public boolean equals(Object other) {
        return other instanceof CatalogGroup group
                && groupId == group.groupId
                && generation == group.generation
                && members.equals(group.members)
                && leaving.equals(group.leaving)
                && settled == group.settled
                && problem.equals(group.problem)
                && Arrays.equals(data, group.data);
    }

    @Override
    public int hashCode() {
        return Objects.hash(groupId, generation, members);
    }

    @Override
    public String toString() {
        return ("CatalogGroup[groupId=%d, generation=%d, members=%s, leaving=%s, settled=%b,"
                        + " problem=%s, data=%s]")
                .formatted(
                        groupId, generation, members, leaving, settled, problem, Bytes.shown(data));
    }
}
