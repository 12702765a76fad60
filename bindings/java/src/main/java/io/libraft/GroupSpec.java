package io.libraft;

import java.util.List;

/** A group that is to be created: see {@link Catalog#createGroup}. */
public final class GroupSpec {
    private final long groupId;
    private final List<Long> members;
    private byte[] data = new byte[0];
    private long machineVersion;

    /**
     * Takes what has no default.
     *
     * @param groupId an id that no other group of the cluster has, in the catalog or outside
     * @param members the nodes of its voters, at most 15. Each is a member of the catalog, and a
     *     majority must run.
     */
    public GroupSpec(long groupId, List<Long> members) {
        this.groupId = LibraftException.notNegative(groupId, "groupId");
        this.members = LibraftException.required(members, "members").stream().toList();
    }

    /**
     * Bytes that every node can read, such as the kind of the group or its range of keys. They
     * never change.
     *
     * @param data at most 4 KiB; it is copied. By default empty.
     * @return this
     */
    public GroupSpec data(byte[] data) {
        this.data = LibraftException.required(data, "data").clone();
        return this;
    }

    /**
     * The version of the state machine from the first entry on. It rises later, as that of any
     * group: see {@link GroupOptions#machineVersion}.
     *
     * @param machineVersion by default 0
     * @return this
     */
    public GroupSpec machineVersion(long machineVersion) {
        this.machineVersion = LibraftException.notNegative(machineVersion, "machineVersion");
        return this;
    }

    void write(FlatWriter writer) {
        writer.writeLong(groupId).writeIds(members, "members");
        writer.writeBytes(data).writeLong(machineVersion);
    }
}
