package io.libraft;

/**
 * Supplies the state machines of the groups that the {@link Catalog} gives a node, and deletes
 * their states. Experimental: this may change in any release.
 *
 * <p><b>Threads.</b> Each call has a thread of the library, and may block, but must not wait for a
 * call of the library. Up to 32 run at once, never two for one group id. Closing the node waits for
 * them.
 *
 * <p><b>Errors.</b> An exception fails the node's {@linkplain Node#health health}, and the call is
 * repeated.
 */
public interface GroupFactory {
    /**
     * Supplies a group that is about to start on this node: after its creation, a move, or a
     * restart of the node.
     *
     * @param group the group
     * @param options its options on this node, which have the defaults. Set any but {@code
     *     initialMember} and {@code restoreFrom}.
     * @return a new state machine; its {@code destroy} is called exactly once, even if the group
     *     does not start
     * @throws Exception if the group cannot start now
     */
    StateMachine start(CatalogGroup group, GroupOptions options) throws Exception;

    /**
     * Deletes the state of a group that was deleted or moved away, durably. {@code destroy} of its
     * state machine has returned, and its log and snapshots are gone. The id does not start on this
     * node again until this has succeeded.
     *
     * <p>It is repeated after a crash, and also called if the group never started here. So a state
     * that does not exist is no error.
     *
     * @param group the group
     * @throws Exception if the state cannot be deleted now
     */
    void delete(CatalogGroup group) throws Exception;
}
