package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.libraft.testing.Cluster;
import io.libraft.testing.ClusterNode;
import io.libraft.testing.ClusterOptions;
import io.libraft.testing.Starter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The test cluster of {@code io.libraft.testing}. */
class TestingTest {
    private record Program(Group group, Ledger ledger) {
        static Program start(ClusterNode node) {
            Ledger ledger = new Ledger();
            GroupOptions options = new GroupOptions(1).proposalTimeout(OneNode.TIMEOUT);
            return new Program(node.startGroup(options, ledger), ledger);
        }

        void propose(String entry) {
            OneNode.await(group.propose(OneNode.bytes(entry)));
        }
    }

    private static ClusterOptions options() throws IOException {
        return new ClusterOptions().directory(OneNode.folder());
    }

    private static void assertRefused(
            Class<? extends Throwable> type, String text, Executable call) {
        String message = assertThrows(type, call).getMessage();
        assertTrue(message.contains(text), message);
    }

    @Test
    void allNodesCanBeStoppedAndStartedOneByOne() throws Exception {
        try (var cluster = Cluster.open(Program::start, options())) {
            cluster.get(2).propose("kept");
            cluster.stop(1, 2, 3);
            cluster.nodeIds().forEach(cluster::start);
            assertEquals(List.of("kept"), cluster.get(1).ledger().entries);
        }
    }

    @Test
    void theFilesOfTheProgramSurviveARestartButNotTheEmptyingOfTheNode() throws Exception {
        List<String> stops = new ArrayList<>();
        Starter<String> starter =
                node -> {
                    Path file = node.directory().resolve("starts");
                    Files.writeString(
                            file, "+", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
                    node.onStop(() -> stops.add("older"));
                    // A closed node would refuse to start a group.
                    node.onStop(() -> stops.add("group " + Program.start(node).group().groupId()));
                    return Files.readString(file);
                };
        try (var cluster = Cluster.open(starter, options().size(1))) {
            cluster.restart(1);
            assertEquals("++", cluster.get(1));
            assertEquals(List.of("group 1", "older"), stops);
            cluster.empty(1);
            cluster.start(1);
            assertEquals("+", cluster.get(1));
        }
    }

    @Test
    void everyCleanupHasAQuorumWhenTheClusterCloses() throws Exception {
        List<Long> counts = new ArrayList<>();
        Cluster.open(
                        node -> {
                            Store store = node.startStore();
                            node.onStop(() -> counts.add(store.increment("stops").await()));
                            return store;
                        },
                        options())
                .close();
        assertEquals(List.of(1L, 2L, 3L), counts);
    }

    @Test
    void ifTheStarterThrowsOpenThrowsThatAndClosesTheNodes() throws Exception {
        Path directory = OneNode.folder();
        List<Ledger> ledgers = new ArrayList<>();
        Starter<Void> starter =
                node -> {
                    ledgers.add(Program.start(node).ledger());
                    if (node.nodeId() == 2) {
                        throw new IOException("not today");
                    }
                    return null;
                };
        ClusterOptions options = new ClusterOptions().directory(directory);
        assertRefused(
                IllegalStateException.class, "not today", () -> Cluster.open(starter, options));
        assertEquals(List.of(0L, 0L), ledgers.stream().map(it -> it.destroyed.getCount()).toList());
        assertEquals(0, directory.toFile().list().length);
    }

    @Test
    void theOptionsOfTheTestOverrideThoseOfTheCluster() throws Exception {
        ClusterOptions options = options().nodeOptions(node -> node.clusterKey("no key"));
        assertThrows(UsageException.class, () -> Cluster.open(Program::start, options));
    }

    @Test
    void aClusterOfStoresKeepsItsKeysWhenTheLeaderIsEmptied() throws Exception {
        try (Cluster<Store> cluster = Cluster.open(ClusterNode::startStore, options())) {
            long leader = cluster.leader();
            cluster.get(leader).put("k", "v").await();
            cluster.empty(leader);
            cluster.start(leader);
            assertEquals("v", cluster.get(leader).get("k").await().orElseThrow().valueText());
        }
    }

    @Test
    void theSameOptionsServeEveryNodeAndEveryCluster() throws Exception {
        GroupOptions shared = new GroupOptions(7).proposalBytesMax(4096);
        shared.backupTo(new MemoryStorage());
        try (Cluster<Store> cluster = Cluster.open(node -> node.startStore(shared), options())) {
            cluster.get(1).put("k", "v").await();
        }
        // A new group would wait beside the backups of the store.
        shared.backupTo(new MemoryStorage());
        Starter<Group> starter = node -> node.startGroup(shared, new Ledger());
        try (Cluster<Group> cluster = Cluster.open(starter, options().size(1))) {
            assertEquals(7, cluster.get(1).groupId());
            OneNode.await(cluster.get(1).propose(OneNode.bytes("entry")));
            var large = cluster.get(1).propose(new byte[8192]).handle((done, error) -> error);
            assertEquals(ErrorCode.TOO_LARGE, ((LibraftException) large.get()).code());
        }
    }

    @Test
    void aMistakeGetsAClearErrorAndChangesNothing() throws Exception {
        try (var cluster = Cluster.open(Program::start, options().size(1))) {
            assertRefused(IllegalArgumentException.class, "no node 4", () -> cluster.stop(1, 4));
            assertRefused(IllegalStateException.class, "running already", () -> cluster.start(1));
            assertRefused(IllegalArgumentException.class, "at least one", () -> options().size(0));
            cluster.stop(1);
            assertRefused(IllegalStateException.class, "node 1 is stopped", () -> cluster.get(1));
        }
    }
}
