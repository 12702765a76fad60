package io.libraft;

import static io.libraft.OneNode.TIMEOUT;
import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.await;
import static io.libraft.OneNode.bytes;
import static io.libraft.OneNode.text;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.libraft.testing.Cluster;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

import java.io.IOException;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;

/** Groups that a catalog creates, moves and deletes. */
class CatalogTest {
    private static final long ROOM = 7;
    private static final GroupSpec ALONE = new GroupSpec(ROOM, List.of(1L));

    private final List<Node> opened = new ArrayList<>();
    private final Rooms rooms = new Rooms();
    private Path directory;

    private static final class Rooms implements GroupFactory {
        final Map<Long, Ledger> machines = new ConcurrentHashMap<>();
        final List<CatalogGroup> deleted = new CopyOnWriteArrayList<>();
        volatile Callable<Ledger> make = Ledger::new;
        volatile boolean isReadOnly;

        @Override
        public StateMachine start(CatalogGroup group, GroupOptions options) throws Exception {
            options.proposalTimeout(TIMEOUT).pendingCountMax(5);
            Ledger machine = make.call();
            machines.put(group.groupId(), machine);
            return machine;
        }

        @Override
        public void delete(CatalogGroup group) throws IOException {
            if (isReadOnly) {
                throw new IOException("the volume is read-only");
            }
            Ledger machine = machines.remove(group.groupId());
            if (machine == null || machine.destroyed.getCount() == 0) {
                deleted.add(group);
            }
        }
    }

    @AfterEach
    void closeNodes() {
        opened.forEach(Node::close);
    }

    private Node open(NodeOptions options) {
        Node node = Node.open(options.tick(Duration.ofMillis(20)).segmentBytes(1 << 20));
        opened.add(node);
        return node;
    }

    private Catalog startAlone() throws IOException {
        directory = OneNode.folder();
        return open(OneNode.options(directory)).startCatalog(OneNode.groupOptions(), rooms);
    }

    static void waitFor(BooleanSupplier condition) throws InterruptedException {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.getAsBoolean()) {
            assertTrue(System.nanoTime() < deadline, "it did not happen in time");
            Thread.sleep(5);
        }
    }

    static void waitForProblem(Node node, String text) throws InterruptedException {
        waitFor(() -> node.health().problems().toString().contains(text));
    }

    private static Group roomOn(Node node) throws InterruptedException {
        waitFor(() -> node.group(ROOM).isPresent());
        return node.group(ROOM).orElseThrow();
    }

    @Test
    void aGroupIsCreatedWhileANodeIsDownAndThenMovedAndDeleted() throws Exception {
        GroupOptions voters = new GroupOptions(1).proposalTimeout(TIMEOUT);
        Path[] folders = {OneNode.folder(), OneNode.folder(), OneNode.folder()};
        Rooms[] factories = {new Rooms(), new Rooms(), new Rooms()};
        Node[] nodes = new Node[3];
        Catalog[] catalogs = new Catalog[3];
        for (int i = 0; i < 3; i++) {
            nodes[i] = open(new NodeOptions("test", i + 1, folders[i]));
            voters.initialMember(i + 1, nodes[i].status().address());
        }
        for (int i = 0; i < 3; i++) {
            catalogs[i] = nodes[i].startCatalog(voters, factories[i]);
        }
        catalogs[0].waitReady(TIMEOUT);
        await(catalogs[2].waitReadyAsync(TIMEOUT));
        await(nodes[2].drain(TIMEOUT));
        assertTrue(nodes[2].status().drained() && nodes[2].status().ledGroups() == 0);
        nodes[2].undrain();
        waitFor(() -> !nodes[2].status().drained());
        String address = nodes[2].status().address();
        nodes[2].close();

        GroupSpec spec = new GroupSpec(ROOM, List.of(3L, 1L, 2L)).data(bytes("lobby"));
        CatalogGroup created = await(catalogs[0].createGroup(spec));
        assertEquals(List.of(1L, 2L, 3L), created.members());
        assertEquals(List.of(catalogs[0].group(), roomOn(nodes[0])), nodes[0].groups());
        await(roomOn(nodes[0]).propose(bytes("x")));
        nodes[2] = open(new NodeOptions("test", 3, folders[2]).listenAddress(address));
        catalogs[2] = nodes[2].startCatalog(voters, factories[2]);
        Group room = roomOn(nodes[2]);
        await(room.readIndex());
        assertEquals(List.of("x"), factories[2].machines.get(ROOM).entries);

        CompletableFuture<Void> changed = new CompletableFuture<>();
        room.addListener(
                new GroupListener() {
                    @Override
                    public void onMembership(long index) {
                        changed.complete(null);
                    }
                });
        await(catalogs[1].setMembers(ROOM, List.of(1L, 3L)));
        await(changed);
        CatalogGroup moved = await(catalogs[1].moveReplica(ROOM, 1, 2));
        assertEquals(List.of(2L, 3L), moved.members());
        assertEquals(List.of(moved), await(catalogs[2].listGroups()));
        await(roomOn(nodes[1]).readIndex());
        assertEquals(List.of("x"), factories[1].machines.get(ROOM).entries);
        waitFor(() -> !factories[0].deleted.isEmpty());
        assertTrue(nodes[0].group(ROOM).isEmpty());

        await(catalogs[2].deleteGroup(ROOM));
        CatalogGroup deleted = factories[2].deleted.get(0);
        assertEquals(created.generation(), deleted.generation());
        assertEquals("lobby", text(deleted.data()));
        assertFails(ErrorCode.STOPPED, () -> await(room.propose(bytes("x"))));
        assertFails(ErrorCode.GROUP_NOT_FOUND, () -> await(catalogs[0].deleteGroup(ROOM)));
    }

    @Test
    void aDeletedGroupIsReleasedAndItsIdStartsEmpty() throws Exception {
        Catalog catalog = startAlone();
        Node node = catalog.group().node();
        for (int i = 0; i < 2; i++) {
            await(catalog.createGroup(ALONE));
            assertEquals("1", text(await(roomOn(node).propose(bytes("x"))).result()));
            List<WeakReference<Object>> references =
                    List.of(
                            new WeakReference<>(roomOn(node)),
                            new WeakReference<>(roomOn(node).machine()),
                            new WeakReference<>(rooms.machines.get(ROOM)));
            await(catalog.deleteGroup(ROOM));
            waitFor(
                    () -> {
                        System.gc();
                        return references.stream().allMatch(it -> it.refersTo(null));
                    });
        }
    }

    @Test
    void aCallbackThatThrowsIsReportedByTheHealthAndRepeated() throws Exception {
        Catalog catalog = startAlone();
        Node node = catalog.group().node();
        rooms.make =
                () -> {
                    throw new OutOfMemoryError("no room for the state");
                };
        CompletableFuture<CatalogGroup> created = catalog.createGroup(ALONE);
        waitForProblem(node, "no room for the state");
        rooms.make = Ledger::new;
        await(created);

        rooms.isReadOnly = true;
        CompletableFuture<Void> deleted = catalog.deleteGroup(ROOM);
        waitForProblem(node, "the volume is read-only");
        rooms.isReadOnly = false;
        await(deleted);
        waitFor(() -> node.health().healthy());
    }

    @Test
    void closeThrowsTheFailureOfAGroupThatWasNeverLookedUp() throws Exception {
        Catalog catalog = startAlone();
        Node node = catalog.group().node();
        await(catalog.createGroup(ALONE));
        await(roomOn(node).propose(bytes("x")));
        node.close();

        IOException cause = new IOException("the entry is not understood");
        rooms.make =
                () ->
                        new Ledger() {
                            @Override
                            byte[] one(String entry) throws IOException {
                                throw cause;
                            }
                        };
        Node again = open(OneNode.options(directory));
        again.startCatalog(OneNode.groupOptions(), rooms);
        waitForProblem(again, cause.getMessage());
        assertSame(cause, assertFails(ErrorCode.APPLY_FAILED, again::close).getCause());
    }

    @Test
    void deleteWaitsForAStageThatOutlivesItsGroup() throws Exception {
        CompletableFuture<Void> applying = new CompletableFuture<>();
        CompletableFuture<byte[][]> applied = new CompletableFuture<>();
        rooms.make =
                () ->
                        new Ledger() {
                            @Override
                            public CompletionStage<byte[][]> applyAsync(Entries entries) {
                                applying.complete(null);
                                return applied;
                            }
                        };
        Catalog catalog = startAlone();
        await(catalog.createGroup(ALONE));
        roomOn(catalog.group().node()).propose(bytes("x"));
        await(applying);
        CompletableFuture<Void> deleted = catalog.deleteGroup(ROOM);
        waitForProblem(catalog.group().node(), "still runs");
        assertEquals(List.of(), rooms.deleted);
        applied.complete(null);
        await(deleted);
    }

    @Test
    void closeWaitsForACallbackAndDestroysWhatItReturns() throws Exception {
        CompletableFuture<Void> entered = new CompletableFuture<>();
        CompletableFuture<Ledger> machine = new CompletableFuture<>();
        rooms.make =
                () -> {
                    entered.complete(null);
                    return await(machine);
                };
        Catalog catalog = startAlone();
        CompletableFuture<CatalogGroup> created = catalog.createGroup(ALONE);
        await(entered);
        CompletableFuture<Void> closed = catalog.group().node().closeAsync();
        assertThrows(LibraftException.class, () -> await(created));
        assertFalse(closed.isDone());
        machine.complete(new Ledger());
        await(closed);
        assertEquals(0, await(machine).destroyed.getCount());
        assertFails(ErrorCode.CLOSED, () -> await(catalog.listGroups()));
    }

    @Test
    void theOptionsOfTheFactoryHoldAndWrongArgumentsFailTheFuture() throws Exception {
        Catalog catalog = startAlone();
        Node node = catalog.group().node();
        await(catalog.createGroup(ALONE));
        List<byte[]> six = Collections.nCopies(6, bytes("x"));
        assertFails(ErrorCode.TOO_LARGE, () -> await(roomOn(node).proposeBatch(six)));
        assertFails(ErrorCode.GROUP_EXISTS, () -> node.startCatalog(new GroupOptions(2), rooms));
        for (CompletableFuture<?> call :
                List.of(catalog.createGroup(null), catalog.deleteGroup(-1), node.drain(null))) {
            assertFails(ErrorCode.INVALID_ARGUMENT, () -> await(call));
        }
        assertFails(ErrorCode.UNKNOWN_MEMBER, () -> await(catalog.setMembers(ROOM, List.of(9L))));
    }

    @Test
    void theTestClusterWaitsForTheGroupsOfACatalog() throws Exception {
        GroupOptions options = new GroupOptions(1).proposalTimeout(TIMEOUT);
        try (Cluster<Catalog> cluster = Cluster.open(it -> it.startCatalog(options, new Rooms()))) {
            await(cluster.get(1).createGroup(new GroupSpec(ROOM, List.of(1L, 2L, 3L))));
            for (long nodeId = 2; nodeId <= 3; nodeId++) {
                cluster.empty(nodeId);
                cluster.start(nodeId);
            }
            await(roomOn(cluster.node(cluster.leader(ROOM)).node()).propose(bytes("entry")));
        }
    }
}
