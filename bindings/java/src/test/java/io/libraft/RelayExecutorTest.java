package io.libraft;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;

class RelayExecutorTest {
    private final Queue<Runnable> threads = new ArrayDeque<>();
    private final RelayExecutor executor = new RelayExecutor(threads::add);

    @Test
    void oneThreadIsOnItsWayWhileATaskWaits() {
        List<Integer> onTheirWay = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            executor.execute(() -> onTheirWay.add(threads.size()));
        }
        assertEquals(1, threads.size());
        threads.remove().run();
        assertEquals(List.of(1, 1, 1), onTheirWay);
        threads.remove().run();
        assertEquals(0, threads.size());
    }

    @Test
    void anInterruptDoesNotReachTheNextTask() {
        executor.execute(() -> Thread.currentThread().interrupt());
        executor.execute(() -> assertFalse(Thread.interrupted()));
        threads.remove().run();
    }
}
