package io.libraft.testing;

import io.libraft.NodeOptions;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;

/** The options of a {@link Cluster}. All have defaults. */
public final class ClusterOptions {
    int size = 3;
    Path directory = Path.of(System.getProperty("java.io.tmpdir"));
    Duration timeout = Duration.ofSeconds(60);
    Consumer<NodeOptions> nodeOptions = options -> {};

    /** Takes the defaults. */
    public ClusterOptions() {}

    /**
     * The number of nodes. Their ids are 1 to {@code size}.
     *
     * @param size By default 3.
     * @return this
     * @throws IllegalArgumentException if it is less than 1
     */
    public ClusterOptions size(int size) {
        if (size < 1) {
            throw new IllegalArgumentException(
                    "`size` is " + size + ", but a cluster needs at least one node");
        }
        this.size = size;
        return this;
    }

    /**
     * Where to create the cluster's folder, which {@link Cluster#close} deletes.
     *
     * @param directory By default the system's temporary folder.
     * @return this
     */
    public ClusterOptions directory(Path directory) {
        this.directory = Objects.requireNonNull(directory, "directory");
        return this;
    }

    /**
     * How long each wait of the cluster may take.
     *
     * @param timeout By default 60 s.
     * @return this
     */
    public ClusterOptions timeout(Duration timeout) {
        this.timeout = Objects.requireNonNull(timeout, "timeout");
        return this;
    }

    /**
     * Sets options for all nodes. The cluster chooses their directories and addresses. By default
     * they have a cluster key, and a tick of 20 ms.
     *
     * @param nodeOptions For example {@code options -> options.electionTicks(100)}.
     * @return this
     */
    public ClusterOptions nodeOptions(Consumer<NodeOptions> nodeOptions) {
        this.nodeOptions = Objects.requireNonNull(nodeOptions, "nodeOptions");
        return this;
    }
}
