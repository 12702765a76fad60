package io.libraft.internal;

import io.libraft.GroupOptions;
import io.libraft.Node;
import io.libraft.NodeOptions;
import java.lang.reflect.Constructor;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

/**
 * What {@code io.libraft.testing} needs of {@code io.libraft}. The module does not export it.
 *
 * @hidden
 */
public interface ClusterCalls {
    List<String> addresses();

    Path directory(long nodeId);

    Node open(long nodeId);

    /** Makes a call of {@code testing.rs} that has no result. */
    void run(String name, Object... arguments);

    void waitReady();

    long leader(Long groupId);

    GroupOptions copy(GroupOptions options);

    /** Uses reflection, so that {@code io.libraft} needs no public class for this. */
    static ClusterCalls create(
            int size, Path folder, Duration timeout, Consumer<NodeOptions> configure) {
        try {
            Constructor<?> only =
                    Class.forName("io.libraft.NativeCluster").getDeclaredConstructors()[0];
            only.setAccessible(true);
            return (ClusterCalls) only.newInstance(size, folder, timeout, configure);
        } catch (ReflectiveOperationException e) {
            throw e.getCause() instanceof RuntimeException it ? it : new IllegalStateException(e);
        }
    }
}
