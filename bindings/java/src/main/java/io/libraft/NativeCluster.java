package io.libraft;

import io.libraft.internal.ClusterCalls;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/** The native half of {@code testing.Cluster}. */
final class NativeCluster implements ClusterCalls {
    private final Handle handle;

    NativeCluster(int size, Path folder, Duration timeout, Consumer<NodeOptions> configure) {
        NodeOptions options = new NodeOptions("test", 0, folder);
        options.values.clear();
        configure.accept(options);
        Handle functions = new Handle(null, new Context(null, 0), null);
        Object[] arguments = {OpenNodes.CLOSED_AT_EXIT, size, folder, options};
        Handle created = functions.call("Cluster.create", ValueReader::readHandle, arguments);
        handle = created.withTimeout(timeout);
    }

    @Override
    public List<String> addresses() {
        return handle.call("Cluster.addresses", in -> in.readList(ValueReader::readString));
    }

    @Override
    public Path directory(long nodeId) {
        return Path.of(handle.call("Cluster.directory", ValueReader::readString, nodeId));
    }

    @Override
    public Node open(long nodeId) {
        Handle patient = handle.withTimeout(Pending.FOREVER);
        return Context.open(patient, null, "Cluster.open", Node::new, nodeId);
    }

    @Override
    public void run(String name, Object... arguments) {
        handle.call("Cluster." + name, ValueReader::readVoid, arguments);
    }

    @Override
    public void waitReady() {
        handle.submitPrivately("Cluster.wait_ready", ValueReader::readVoid).awaitUnchecked();
    }

    @Override
    public long leader(Long groupId) {
        return handle.submitPrivately("Cluster.leader", ValueReader::readLong, groupId)
                .awaitUnchecked();
    }

    @Override
    public GroupOptions copy(GroupOptions options) {
        GroupOptions copy = new GroupOptions(0);
        copy.values.putAll(options.values);
        return copy;
    }
}
