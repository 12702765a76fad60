package io.libraft;

import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.await;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Connections that the program supplies. */
class ConnectionsTest {
    private static final String KEY = Libraft.generateClusterKey();

    private final Map<Long, Node> nodes = new ConcurrentHashMap<>();

    private record Pair(SocketChannel near, SocketChannel far) {
        static Pair open() throws IOException {
            try (ServerSocketChannel server = ServerSocketChannel.open()) {
                server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
                return new Pair(SocketChannel.open(server.getLocalAddress()), server.accept());
            }
        }
    }

    @AfterEach
    void close() {
        nodes.values().forEach(Node::close);
    }

    private SocketChannel connect(long nodeId, String address) throws IOException {
        if (nodeId == 3) {
            throw new IOException("no tunnel to " + address);
        }
        if (nodeId == 4) {
            return null;
        }
        Pair pair = Pair.open();
        new Thread(() -> handOver(nodes.get(nodeId), pair.far())).start();
        return pair.near();
    }

    private static void handOver(Node node, SocketChannel channel) {
        try (channel) {
            node.accept(channel, channel.socket().getInputStream().readNBytes(5));
        } catch (IOException | ClosedException ignored) {
            // The test has ended.
        }
    }

    private static void assertSays(ErrorCode code, String text, Executable call) {
        String message = assertFails(code, call).message();
        assertTrue(message.contains(text), message);
    }

    @Test
    void aGroupFormsOverSuppliedChannelsAndReportsWhyAConnectorFails() throws Exception {
        GroupOptions options = new GroupOptions(1).proposalTimeout(OneNode.TIMEOUT);
        for (long id = 1; id <= 2; id++) {
            NodeOptions node = new NodeOptions("test", id, OneNode.folder()).clusterKey(KEY);
            node.electionTicks(200).segmentBytes(1 << 20).advertisedAddress(id + ".invalid:1");
            nodes.put(id, Node.open(node.connector(this::connect)));
            options.initialMember(id, id + ".invalid:1");
        }
        List<Group> groups =
                nodes.values().stream().map(it -> it.startGroup(options, new Ledger())).toList();
        for (int i = 0; i < 2; i++) {
            groups.get(i).waitReady(OneNode.TIMEOUT);
            byte[] result = await(groups.get(i).propose(OneNode.bytes("x"))).result();
            assertEquals(Integer.toString(i + 1), OneNode.text(result));
        }
        Group leader = groups.get(groups.get(0).status().role() == Role.LEADER ? 0 : 1);
        for (var cause : Map.of(3, "no tunnel to far.invalid:1", 4, "is null").entrySet()) {
            Change change = Change.addVoter(cause.getKey(), "far.invalid:1");
            Executable add = () -> await(leader.changeMembership(change));
            assertSays(ErrorCode.UNREACHABLE, cause.getValue(), add);
        }
    }

    @Test
    void aChannelThatANodeDoesNotAcceptIsClosed() throws Exception {
        Node node = Node.open(OneNode.options(OneNode.folder()));
        nodes.put(1L, node);
        Pair pair = Pair.open();
        try (SocketChannel near = pair.near()) {
            Executable accept = () -> node.accept(pair.far(), new byte[0]);
            assertSays(ErrorCode.INVALID_ARGUMENT, "clusterKey", accept);
            assertEquals(-1, near.read(ByteBuffer.allocate(1)));
            assertSays(ErrorCode.INVALID_ARGUMENT, "is closed", accept);
        }
        try (Selector selector = Selector.open();
                SocketChannel channel = SocketChannel.open()) {
            channel.configureBlocking(false).register(selector, SelectionKey.OP_READ);
            Executable accept = () -> node.accept(channel, new byte[0]);
            assertSays(ErrorCode.INVALID_ARGUMENT, "cancel its key", accept);
        }
    }
}
