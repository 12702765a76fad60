package io.libraft;

import static io.libraft.OneNode.TIMEOUT;
import static io.libraft.OneNode.assertFails;
import static io.libraft.OneNode.await;
import static io.libraft.OneNode.bytes;
import static io.libraft.OneNode.text;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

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
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Groups that a catalog creates, moves and deletes. */
class CatalogTest {
    private static final long ROOM = 7;
    private static final GroupSpec ALONE = new GroupSpec(ROOM).voters(1);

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
    void aDeletedGroupIsReleasedAndItsIdStartsEmpty() throws Exception {
        Catalog catalog = startAlone();
        Node node = opened.get(0);
        for (int i = 0; i < 2; i++) {
            await(catalog.createGroup(ALONE));
            assertEquals("1", text(await(roomOn(node).propose(bytes("x"))).result()));
            List<WeakReference<Object>> references =
                    List.of(
                            new WeakReference<>(roomOn(node)),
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
        Node node = opened.get(0);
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
        waitFor(node::ready);
        Problem problem = node.health().problems().get(0);
        assertEquals(ProblemKind.NOT_DELETED, problem.kind());
        assertEquals(Severity.WARNING, problem.severity());
        rooms.isReadOnly = false;
        await(deleted);
        waitFor(() -> node.health().healthy());
    }

    @Test
    void theOptionsOfTheFactoryHoldAndWrongArgumentsFailTheFuture() throws Exception {
        Catalog catalog = startAlone();
        Node node = opened.get(0);
        await(catalog.createGroup(ALONE));
        List<byte[]> six = Collections.nCopies(6, bytes("x"));
        assertFails(ErrorCode.TOO_LARGE, () -> await(roomOn(node).proposeBatch(six)));
        assertFails(ErrorCode.GROUP_EXISTS, () -> node.startCatalog(new GroupOptions(2), rooms));
        for (CompletableFuture<?> call :
                List.of(catalog.createGroup(null), catalog.deleteGroup(-1))) {
            assertFails(ErrorCode.INVALID_ARGUMENT, () -> await(call));
        }
        assertFails(ErrorCode.UNKNOWN_MEMBER, () -> await(catalog.setMembers(ROOM, List.of(9L))));
    }
}
