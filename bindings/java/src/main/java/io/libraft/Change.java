// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/** One step of a membership change. */
public final class Change extends Encoded {
    Change(byte[] bytes) {
        super(bytes);
    }

    static Change read(ValueReader in) {
        return new Change(in.readBytes());
    }

    /**
     * Adds a node as a learner: it receives all entries but does not vote.
     *
     * @param nodeId the node id
     * @param address the address
     * @return the result
     */
    public static Change addLearner(long nodeId, String address) {
        return Handle.NONE.call("Change.add_learner", Change::read, nodeId, address);
    }

    /**
     * Adds a node as a learner: it receives all entries but does not vote.
     *
     * @param nodeId the node id
     * @param address the address
     * @param options the options
     * @return the result
     */
    public static Change addLearner(long nodeId, String address, ChangeOptions options) {
        return Handle.NONE.call("Change.add_learner", Change::read, nodeId, address, options);
    }

    /**
     * Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
     *
     * @param nodeId the node id
     * @param address the address
     * @return the result
     */
    public static Change addVoter(long nodeId, String address) {
        return Handle.NONE.call("Change.add_voter", Change::read, nodeId, address);
    }

    /**
     * Adds a node as a voter. It joins as a learner, and becomes a voter once it has caught up.
     *
     * @param nodeId the node id
     * @param address the address
     * @param options the options
     * @return the result
     */
    public static Change addVoter(long nodeId, String address, ChangeOptions options) {
        return Handle.NONE.call("Change.add_voter", Change::read, nodeId, address, options);
    }

    /**
     * Makes a learner a voter, once it has caught up.
     *
     * @param nodeId the node id
     * @return the result
     */
    public static Change promote(long nodeId) {
        return Handle.NONE.call("Change.promote", Change::read, nodeId);
    }

    /**
     * Makes a learner a voter, once it has caught up.
     *
     * @param nodeId the node id
     * @param options the options
     * @return the result
     */
    public static Change promote(long nodeId, ChangeOptions options) {
        return Handle.NONE.call("Change.promote", Change::read, nodeId, options);
    }

    /**
     * Makes a voter a learner.
     *
     * @param nodeId the node id
     * @return the result
     */
    public static Change demote(long nodeId) {
        return Handle.NONE.call("Change.demote", Change::read, nodeId);
    }

    /**
     * Makes a voter a learner.
     *
     * @param nodeId the node id
     * @param options the options
     * @return the result
     */
    public static Change demote(long nodeId, ChangeOptions options) {
        return Handle.NONE.call("Change.demote", Change::read, nodeId, options);
    }

    /**
     * Removes a member.
     *
     * @param nodeId the node id
     * @return the result
     */
    public static Change remove(long nodeId) {
        return Handle.NONE.call("Change.remove", Change::read, nodeId);
    }

    /**
     * Removes a member.
     *
     * @param nodeId the node id
     * @param options the options
     * @return the result
     */
    public static Change remove(long nodeId, ChangeOptions options) {
        return Handle.NONE.call("Change.remove", Change::read, nodeId, options);
    }

    /**
     * Changes the address of a member.
     *
     * @param nodeId the node id
     * @param address the address
     * @return the result
     */
    public static Change setAddress(long nodeId, String address) {
        return Handle.NONE.call("Change.set_address", Change::read, nodeId, address);
    }

    /**
     * Changes the address of a member.
     *
     * @param nodeId the node id
     * @param address the address
     * @param options the options
     * @return the result
     */
    public static Change setAddress(long nodeId, String address, ChangeOptions options) {
        return Handle.NONE.call("Change.set_address", Change::read, nodeId, address, options);
    }
}
