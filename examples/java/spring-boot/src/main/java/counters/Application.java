package counters;

import io.libraft.GroupOptions;
import io.libraft.NodeOptions;
import io.libraft.Store;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.EnableScheduling;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/** A web service whose instances replicate counters among themselves. */
@SpringBootApplication
@EnableScheduling
@EnableConfigurationProperties(Application.Raft.class)
public class Application {
    /** The properties {@code raft.*}. Nodes on several hosts need a cluster key. */
    @ConfigurationProperties("raft")
    record Raft(long nodeId, String directory, Map<Long, String> members, String clusterKey) {}

    public static void main(String[] arguments) {
        SpringApplication.run(Application.class, arguments);
    }

    /** Spring closes the store after the web server has finished its requests. */
    @Bean
    Store store(Raft raft) {
        NodeOptions node = new NodeOptions("counters", raft.nodeId(), Path.of(raft.directory()));
        if (raft.clusterKey() != null) {
            node.clusterKey(raft.clusterKey());
        }
        GroupOptions group = new GroupOptions(1);
        if (raft.members() == null) {
            group.initialMember(raft.nodeId(), "127.0.0.1:0");
        } else {
            raft.members().forEach(group::initialMember);
        }
        return Store.open(node, group);
    }

    @Bean
    HealthIndicator raftHealthIndicator(Store store) {
        return () -> {
            io.libraft.Health health = store.withTimeout(Duration.ofSeconds(5)).health().join();
            var problems = health.problems().stream().map(io.libraft.Problem::message).toList();
            return (health.ready() ? Health.up() : Health.down())
                    .withDetail("problems", problems)
                    .build();
        };
    }
}
