package io.libraft;

import static io.libraft.OneNode.TIMEOUT;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;

import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.function.Predicate;

/** A store of one member for each test. The time limit interrupts a test that hangs. */
@Timeout(120)
abstract class OneStore {
    Path directory;
    Store store;

    @BeforeEach
    void open() throws Exception {
        directory = OneNode.folder();
        store = open(directory);
        store.waitReady(TIMEOUT).await();
    }

    @AfterEach
    void close() {
        store.close();
    }

    static Store open(Path directory) {
        return Store.open(OneNode.options(directory), OneNode.groupOptions());
    }

    String text(String key) throws InterruptedException {
        return store.get(key).await().map(Item::valueText).orElse(null);
    }

    void awaitStatus(Predicate<StoreStatus> condition) throws InterruptedException {
        while (!condition.test(store.status().await())) {
            Thread.sleep(5);
        }
    }

    /** Occupies the delivery thread until {@code gate} completes, so that results pile up. */
    void blockDeliveries(CompletableFuture<Void> gate) throws Exception {
        CompletableFuture<Void> blocked = new CompletableFuture<>();
        onDeliveryThread(
                () -> {
                    blocked.complete(null);
                    return gate.get();
                });
        blocked.get();
    }

    <T> Future<T> onDeliveryThread(Callable<T> body) throws InterruptedException {
        FutureTask<T> task = new FutureTask<>(body);
        store.changes(KeyRange.key("wake"), store.revision().await(), TIMEOUT).thenRun(task);
        store.increment("wake");
        return task;
    }
}
