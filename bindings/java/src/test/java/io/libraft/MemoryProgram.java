package io.libraft;

import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Semaphore;

/**
 * Makes good and bad proposals, and prints the least memory, in bytes, that was in use in each
 * tenth of the run.
 */
@SuppressWarnings("restricted")
final class MemoryProgram implements StateMachine {
    private static final int IN_FLIGHT = 512;
    private static final int BATCH = 4;
    private static final int SINGLES = 4;

    private long count;

    @Override
    public byte[][] apply(Entries entries) {
        byte[][] results = new byte[entries.size()][];
        for (int i = 0; i < results.length; i++) {
            count += entries.get(i).data().remaining();
            results[i] = new byte[8];
        }
        return results;
    }

    @Override
    public void saveSnapshot(OutputStream out) throws java.io.IOException {
        out.write(new byte[1000]);
    }

    @Override
    public void restoreSnapshot(InputStream in) {}

    public static void main(String[] arguments) throws Exception {
        long proposals = Long.parseLong(arguments[0]);
        System.load(arguments[1]);
        Semaphore places = new Semaphore(IN_FLIGHT);
        NodeOptions options = new NodeOptions("memory", 1, Path.of("data")).segmentBytes(4 << 20);
        GroupOptions groupOptions =
                new GroupOptions(1)
                        .initialMember(1, "127.0.0.1:0")
                        .snapshotEntries(20_000)
                        .retainedEntries(1_000)
                        .entryCacheBytes(1 << 20);
        try (Node node = Node.open(options)) {
            Group group = node.startGroup(groupOptions, new MemoryProgram());
            group.withTimeout(OneNode.TIMEOUT).waitReady().join();
            group.events().forEachAsync(event -> {});
            List<byte[]> batch = java.util.Collections.nCopies(BATCH, new byte[128]);
            long[] least = new long[10];
            java.util.Arrays.fill(least, Long.MAX_VALUE);
            long percent = -1;
            for (long made = 0; made < proposals; made += SINGLES + BATCH) {
                places.acquire(SINGLES + 1);
                for (int i = 0; i < SINGLES; i++) {
                    group.propose(batch.get(0)).whenComplete((done, error) -> places.release());
                }
                group.proposeBatch(batch).whenComplete((done, error) -> places.release());
                // Some errors come at once, others later.
                group.propose(new byte[0]);
                group.status();
                if (made % 100 < SINGLES + BATCH) {
                    group.transferLeadership(9);
                }
                if (made * 100 / proposals > percent) {
                    percent = made * 100 / proposals;
                    int tenth = (int) (percent / 10);
                    least[tenth] = Math.min(least[tenth], bytesInUse());
                }
            }
            places.acquire(IN_FLIGHT);
            for (long bytes : least) {
                System.out.println(bytes);
            }
        }
    }

    /** The memory that is in use on the heap and by malloc. */
    private static long bytesInUse() {
        System.gc();
        Runtime runtime = Runtime.getRuntime();
        return runtime.totalMemory() - runtime.freeMemory() + Allocated.bytes();
    }
}

/** The functions of {@code tests/rig/allocated.c}. */
final class Allocated {
    private Allocated() {}

    static native long bytes();
}
