package application;

import io.libraft.Completion;
import io.libraft.Entries;
import io.libraft.Group;
import io.libraft.GroupOptions;
import io.libraft.Node;
import io.libraft.NodeOptions;
import io.libraft.StateMachine;
import io.libraft.Storage;

import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * An application that a container reloads. It closes its node, but its static fields still refer to
 * everything. These objects live as long as the class loader, and must not keep it in memory.
 */
public final class Application {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static Node node;
    private static Group group;
    private static CompletableFuture<Completion> done;

    private Application() {}

    /**
     * Opens the node.
     *
     * @param folder for its data
     * @param nodeId its id
     * @return its address
     */
    public static String open(Path folder, long nodeId) {
        NodeOptions options = new NodeOptions("application", nodeId, folder);
        options.tick(Duration.ofMillis(20)).segmentBytes(1 << 20);
        node = Node.open(options.snapshotStorage(new Objects()));
        return node.status().address();
    }

    /**
     * Starts the group.
     *
     * @param addresses of the nodes 1, 2 and so on, which are its members
     */
    public static void start(String[] addresses) {
        GroupOptions options = new GroupOptions(1);
        for (int i = 0; i < addresses.length; i++) {
            options.initialMember(i + 1, addresses[i]);
        }
        group = node.startGroup(options, new Echo());
        group.events().forEachAsync(event -> {});
    }

    /**
     * Proposes an entry.
     *
     * @param entry the entry
     * @return what the state machine answers: the same
     */
    public static String propose(String entry) {
        group.withTimeout(TIMEOUT).waitReady().join();
        group.takeSnapshot().join();
        done = group.propose(entry.getBytes());
        return new String(done.join().result());
    }

    /** Closes the node. */
    public static void close() {
        node.close();
    }

    /** A storage in memory. */
    private static final class Objects implements Storage {
        private final Map<String, byte[]> all = new ConcurrentHashMap<>();

        @Override
        public void put(String name, byte[] data) {
            all.put(name, data);
        }

        @Override
        public Optional<byte[]> get(String name) {
            return Optional.ofNullable(all.get(name));
        }

        @Override
        public void remove(String name) {
            all.remove(name);
        }

        @Override
        public List<String> list(String prefix) {
            return all.keySet().stream().filter(name -> name.startsWith(prefix)).toList();
        }
    }

    private static final class Echo implements StateMachine {
        @Override
        public byte[][] apply(Entries entries) {
            byte[][] results = new byte[entries.size()][];
            for (int i = 0; i < results.length; i++) {
                results[i] = entries.get(i).bytes();
            }
            return results;
        }

        @Override
        public void saveSnapshot(OutputStream out) {}

        @Override
        public void restoreSnapshot(InputStream in) {}
    }
}
