import io.libraft.Entries;
import io.libraft.Group;
import io.libraft.GroupOptions;
import io.libraft.KeyRange;
import io.libraft.Node;
import io.libraft.NodeOptions;
import io.libraft.ProposeOptions;
import io.libraft.RangeOptions;
import io.libraft.Role;
import io.libraft.StateMachine;
import io.libraft.Store;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Supplier;

/** The member in Java: see run.py. */
final class Member {
    private static final int KEYS = 100_000;
    private static final AtomicLong NUMBER = new AtomicLong();

    private Member() {}

    private interface Call extends Function<byte[], CompletableFuture<?>> {}

    private static final class Counter implements StateMachine {
        private long count;

        @Override
        public byte[][] apply(Entries entries) {
            byte[][] results = new byte[entries.size()][];
            for (int i = 0; i < results.length; i++) {
                count++;
                results[i] = query(null);
            }
            return results;
        }

        @Override
        public byte[] query(byte[] data) {
            return ByteBuffer.allocate(Long.BYTES).putLong(count).array();
        }

        @Override
        public void saveSnapshot(OutputStream out) throws IOException {
            out.write(query(null));
        }

        @Override
        public void restoreSnapshot(InputStream in) throws IOException {
            count = ByteBuffer.wrap(in.readAllBytes()).getLong();
        }
    }

    static void main(String[] arguments) throws InterruptedException {
        int nodeId = Integer.parseInt(arguments[1]);
        String address = arguments[2 + nodeId];
        NodeOptions ofNode = new NodeOptions("bench", nodeId, Path.of(arguments[2], "raft"));
        ofNode.listenAddress(address).clientsMax(8);
        GroupOptions ofGroup = new GroupOptions(1);
        for (int member = 1; member <= 3; member++) {
            ofGroup.initialMember(member, arguments[2 + member]);
        }
        if ("callbacks".equals(arguments[0])) {
            Group group = Node.open(ofNode).startGroup(ofGroup, new Counter());
            ProposeOptions keyed = new ProposeOptions().idempotent(true);
            serve(
                    group,
                    Map.of(
                            "propose", group::propose,
                            "keyed", data -> group.propose(data, keyed),
                            "batch", data -> group.proposeBatch(Collections.nCopies(64, data)),
                            "query", group::query));
            return;
        }
        if ("store-on-disk".equals(arguments[0])) {
            ofGroup.storeDirectory(Path.of(arguments[2], "keys"));
        }
        Store store = Store.open(ofNode, ofGroup);
        Store client = Store.connect(List.of(address), null);
        RangeOptions limit = new RangeOptions().limit(10_000);
        serve(
                store.group(),
                Map.of(
                        "put", data -> store.put(nextKey(), data),
                        "get", _ -> store.get(nextKey()),
                        "range", _ -> store.range(KeyRange.prefix("k/"), limit),
                        "client-put", data -> client.put(nextKey(), data)));
    }

    /** Visits all keys, in a scattered order. */
    private static String nextKey() {
        return "k/" + Long.toString(1_000_000 + NUMBER.addAndGet(7919) % KEYS).substring(1);
    }

    private static void serve(Group group, Map<String, Call> calls) throws InterruptedException {
        for (String line = IO.readln(); line != null; line = IO.readln()) {
            String[] words = line.split(" ");
            if ("leads".equals(line)) {
                IO.println(group.status().role() == Role.LEADER);
            } else {
                Call call = calls.get(words[0]);
                byte[] data = new byte[Integer.parseInt(words[1])];
                int inFlight = Integer.parseInt(words[2]);
                IO.println(rate(() -> call.apply(data), inFlight, Double.parseDouble(words[3])));
            }
        }
    }

    private static double rate(Supplier<CompletableFuture<?>> call, int inFlight, double seconds)
            throws InterruptedException {
        long began = System.nanoTime();
        long end = began + (long) (seconds * 1e9);
        Load load = new Load(call, end, new AtomicLong(), new CountDownLatch(inFlight));
        for (int i = 0; i < inFlight; i++) {
            load.repeat();
        }
        load.ended.await();
        return 1e9 * load.count.get() / (System.nanoTime() - began);
    }

    private record Load(
            Supplier<CompletableFuture<?>> call, long end, AtomicLong count, CountDownLatch ended) {
        void repeat() {
            while (System.nanoTime() < end) {
                count.incrementAndGet();
                CompletableFuture<?> future = call.get();
                if (!future.isDone() || future.isCompletedExceptionally()) {
                    future.whenComplete((_, error) -> completed(error));
                    return;
                }
            }
            ended.countDown();
        }

        void completed(Throwable error) {
            if (error != null) {
                System.err.println(error);
                Runtime.getRuntime().halt(1);
            }
            repeat();
        }
    }
}
