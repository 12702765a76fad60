package io.libraft;

import java.util.UUID;

/** One step of a membership change. All steps of one call take effect together. */
public final class Change {
    private static final UUID ANY = new UUID(0, 0);

    private final int kind;
    private final long nodeId;
    private final String address;
    private final UUID incarnation;
    private final boolean force;

    private Change(int kind, long nodeId, String address, UUID incarnation, boolean force) {
        this.kind = kind;
        this.nodeId = LibraftException.notNegative(nodeId, "nodeId");
        this.address = LibraftException.required(address, "address");
        this.incarnation = LibraftException.required(incarnation, "incarnation");
        this.force = force;
    }

    private Change(int kind, long nodeId, String address) {
        this(kind, nodeId, address, ANY, false);
    }

    /**
     * Adds a node that receives all entries but does not vote. It must be running.
     *
     * @param nodeId the node
     * @param address the address that it advertises
     * @return the step
     */
    public static Change addLearner(long nodeId, String address) {
        return new Change(1, nodeId, address);
    }

    /**
     * Adds a node that votes. It must be running. It joins as a learner, and votes once it has
     * caught up.
     *
     * @param nodeId the node
     * @param address the address that it advertises
     * @return the step
     */
    public static Change addVoter(long nodeId, String address) {
        return new Change(2, nodeId, address);
    }

    /**
     * Makes a learner a voter, once it has caught up.
     *
     * @param nodeId the node
     * @return the step
     */
    public static Change promote(long nodeId) {
        return new Change(3, nodeId, "");
    }

    /**
     * Makes a voter a learner.
     *
     * @param nodeId the node
     * @return the step
     */
    public static Change demote(long nodeId) {
        return new Change(4, nodeId, "");
    }

    /**
     * Removes a member.
     *
     * @param nodeId the node
     * @return the step
     */
    public static Change remove(long nodeId) {
        return new Change(5, nodeId, "");
    }

    /**
     * Changes the address of a member.
     *
     * @param nodeId the node
     * @param address its new address
     * @return the step
     */
    public static Change setAddress(long nodeId, String address) {
        return new Change(6, nodeId, address);
    }

    /**
     * Returns the same step for one incarnation (data directory) of the node. Needed only if two
     * are members: a node whose directory was emptied has two until the old one is removed.
     *
     * @param directory the {@link Member#incarnation} of the data directory
     * @return the step
     */
    public Change of(UUID directory) {
        return new Change(kind, nodeId, address, directory, force);
    }

    /**
     * Returns the same step, forced: it is made even if no majority of the new voters responds and
     * has caught up.
     *
     * @return the step
     */
    public Change forced() {
        return new Change(kind, nodeId, address, incarnation, true);
    }

    void write(FlatWriter writer) {
        writer.writeByte(kind).writeLong(nodeId).writeText(address, "address");
        writer.writeText(incarnation.toString(), "incarnation").writeByte(force ? 1 : 0);
    }
}
