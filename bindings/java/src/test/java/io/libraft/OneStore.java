package io.libraft;

import static io.libraft.OneNode.TIMEOUT;

import java.nio.file.Path;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;

/** A store of one member for each test. The time limit interrupts a test that hangs. */
@Timeout(120)
abstract class OneStore {
    Path directory;
    Store store;

    @BeforeEach
    void open() throws Exception {
        directory = OneNode.folder();
        store = open(directory);
        store.withTimeout(TIMEOUT).waitReady().await();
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
}
