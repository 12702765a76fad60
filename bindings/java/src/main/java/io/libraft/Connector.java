package io.libraft;

import java.io.IOException;
import java.nio.channels.SocketChannel;

/**
 * Opens a node's connections to other nodes: see {@link NodeOptions#connector}, and {@link
 * Node#accept} for the other end.
 *
 * <p><b>Threads.</b> It runs on threads of its own, several at once, and may block. Give it a
 * timeout: a node for which four calls hang is not dialed.
 */
@FunctionalInterface
public interface Connector {
    /**
     * Connects to a node.
     *
     * @param nodeId the node
     * @param address as the node is listed, or advertises itself; it is not resolved
     * @return a connected TCP or Unix channel that no selector has. libraft takes the connection
     *     over, and closes the object.
     * @throws IOException if the node cannot be reached; it is dialed again later
     */
    SocketChannel connect(long nodeId, String address) throws IOException;
}
