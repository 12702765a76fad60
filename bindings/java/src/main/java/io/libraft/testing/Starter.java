package io.libraft.testing;

/**
 * Starts what runs on a node of a {@link Cluster}.
 *
 * @param <T> what the test needs of a running node, such as its group and its state machine
 */
@FunctionalInterface
public interface Starter<T> {
    /**
     * Called at each start of each node, so it must create new state machines. It must not wait for
     * the other nodes, which may start later.
     *
     * @param node the open node
     * @return what {@link Cluster#get} returns while the node runs; may be null
     * @throws Exception stops the node again. The cluster throws it, a checked exception as the
     *     cause of an {@link IllegalStateException}.
     */
    T start(ClusterNode node) throws Exception;
}
