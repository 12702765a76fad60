import static org.junit.jupiter.api.Assertions.assertEquals;

import io.libraft.*;
import io.libraft.testing.*;
import org.junit.jupiter.api.Test;

/** Tests the counter of examples/hello/Hello.java. */
class HelloTest {
    @Test
    void eachEntryAddsOne() {
        byte[][] results = new Hello().apply(Entries.of(1, "+1".getBytes(), "+1".getBytes()));
        assertEquals("2", new String(results[1]));
    }

    @Test
    void theCountSurvivesTheLossOfTheLeadersDisk() {
        try (Cluster<Group> cluster =
                Cluster.open(node -> node.startGroup(new GroupOptions(1), new Hello()))) {
            long leader = cluster.leader();
            cluster.get(leader).propose("+1".getBytes()).join();
            cluster.empty(leader);
            cluster.start(leader);
            Completion done = cluster.get(leader).propose("+1".getBytes()).join();
            assertEquals("2", done.resultText());
        }
    }
}
