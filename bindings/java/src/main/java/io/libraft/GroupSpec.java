// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/** A group that is to be created. Experimental: this may change in any release. */
public final class GroupSpec extends Options {
    /**
     * Begins with the defaults.
     *
     * @param groupId Its id, which no other group of the cluster has, in the catalog or
     *     outside.
     */
    public GroupSpec(long groupId) {
        set("groupId", groupId);
    }

    /**
     * The nodes of its voters. Each is a member of the catalog, and a majority must run.
     * Without any, the catalog chooses the nodes that run and have the fewest replicas.
     *
     * @param members the value
     * @return this
     */
    public GroupSpec members(List<Long> members) {
        set("members", members);
        return this;
    }

    /**
     * Application-defined bytes that every node can read, such as the kind of the group or its
     * range of keys. At most 4 KiB. They never change.
     *
     * @param data the value
     * @return this
     */
    public GroupSpec data(String data) {
        set("data", data);
        return this;
    }

    /**
     * Application-defined bytes that every node can read, such as the kind of the group or its
     * range of keys. At most 4 KiB. They never change.
     *
     * @param data the value
     * @return this
     */
    public GroupSpec data(byte[] data) {
        set("data", data);
        return this;
    }

    /**
     * The version of its state machine from the first entry on. It rises later, as that of any
     * group: see {@code machineVersion} in {@code GroupOptions}.
     *
     * @param machineVersion By default 0.
     * @return this
     */
    public GroupSpec machineVersion(long machineVersion) {
        set("machineVersion", machineVersion);
        return this;
    }

    /**
     * The name of a backup in the catalog's {@code backupTo}, with whose state the group
     * begins. It may be of another group id. The group has at least the backup's {@code
     * machineVersion}, and the backup's {@code data} if it is given none. Without a name, the
     * group begins empty.
     *
     * @param backup the value
     * @return this
     */
    public GroupSpec backup(String backup) {
        set("backup", backup);
        return this;
    }

    /**
     * How many nodes the catalog chooses if {@code members} names none, at most 15.
     *
     * @param voters By default 3.
     * @return this
     */
    public GroupSpec voters(long voters) {
        set("voters", voters);
        return this;
    }
}
