package io.libraft;

import static io.libraft.OneNode.assertFails;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.Test;

/** The conversions and idioms of a store. */
class StoreTest extends OneStore {
    @Test
    void textAndBytesNameTheSameKeysAndRecordsCompareByContent() throws Exception {
        assertTrue(store.compareAndSet("é", null, "v").await());
        Item item = store.get(OneNode.bytes("é")).await().orElseThrow();
        assertEquals(Set.of(item), Set.copyOf(store.range(KeyRange.all()).await().items()));
        assertTrue(item.toString().startsWith("Item[key='\\xc3\\xa9', value='v', "), "" + item);
        assertEquals(Long.MIN_VALUE, store.increment("n", Long.MIN_VALUE).await());
        assertFails(ErrorCode.INVALID_UTF8, store.get("\ud800")::await);
        store.setLimits(new LimitChanges().history(Duration.ofHours(2))).await();
        assertEquals(Duration.ofHours(2), store.status().await().limits().history());
    }

    @Test
    void aClientHasTheRoleOfItsKey() throws Exception {
        String secret = Libraft.generateClusterKey();
        String key = Libraft.generateClientKey(secret, "test", "web", "read", Duration.ofHours(1));
        NodeOptions node = OneNode.options(OneNode.folder()).clusterKey(secret).clientsMax(1);
        try (Store member = Store.open(node, OneNode.groupOptions())) {
            member.put("a", "b").await();
            String address = member.group().members().get(0).address();
            try (Store client = Store.connect(List.of(address), key)) {
                assertEquals("b", client.get("a").await().orElseThrow().valueText());
                assertFails(ErrorCode.PERMISSION_DENIED, client.put("a", "c")::await);
            }
        }
    }

    @Test
    void aRangeContinuesAfterItsPage() throws Exception {
        for (String key : List.of("a/1", "a/2", "a0")) {
            store.put(key, "").await();
        }
        KeyRange range = KeyRange.prefix("a/");
        Page first = store.range(range, new RangeOptions().limit(1)).await();
        List<Item> rest = store.range(range.after(first)).await().items();
        assertEquals(List.of("a/2"), rest.stream().map(Item::keyText).toList());
    }

    @Test
    void closeReleasesALockOrALease() throws Exception {
        for (Held held : List.of(store.lock("l").await(), store.lease(OneNode.TIMEOUT).await())) {
            assertFalse(held.awaitLost(Duration.ZERO));
            held.close();
            assertTrue(held.awaitLost(Pending.FOREVER));
        }
        awaitStatus(status -> status.leases() == 0);
    }

    @Test
    void theCollectorReleasesNeitherALockNorItsStore() throws Exception {
        var key = new WeakReference<>(Store.attach(directory).lock("l").await().handle.owner());
        System.gc();
        assertFalse(key.refersTo(null));
    }

    @Test
    void aNodeServesAlthoughTheProgramNoLongerRefersToIt() throws Exception {
        Path folder = OneNode.folder();
        Node.open(OneNode.options(folder)).startStore(OneNode.groupOptions());
        System.gc();
        NativeKey.freeCollected();
        try (Store attached = Store.attach(folder)) {
            attached.put("a", "b").await();
        }
    }

    @Test
    void aWatchLosesNoEventToATimeoutOrAnInterrupt() throws Exception {
        try (Watch watch = store.watch(KeyRange.all()).await()) {
            assertEquals(Optional.empty(), watch.poll(Duration.ofMillis(5)));
            Thread.currentThread().interrupt();
            assertFalse(watch.iterator().hasNext());
            assertTrue(Thread.interrupted());
            store.put("a", "").await();
            store.put("b", "").await();
            assertEquals("a", watch.iterator().next().item().keyText());
            assertEquals("b", watch.iterator().next().item().keyText());
        }
    }

    @Test
    void aListenerEndsWithItsExceptionOrWithTheWatch() throws Exception {
        Watch watch = store.watch(KeyRange.all()).await();
        Pending<Void> failing = watch.forEachAsync(event -> Long.parseLong(event.item().keyText()));
        store.put("a", "").await();
        Throwable cause = assertThrows(ExecutionException.class, failing::get).getCause();
        assertInstanceOf(NumberFormatException.class, cause);
        Pending<Void> closing = watch.forEachAsync(event -> watch.close());
        store.put("b", "").await();
        closing.await();
    }

    @Test
    void aFreedObjectIsAnError() throws Exception {
        Group group = store.group();
        assertEquals(group, store.group());
        Native.call("Handle.free", group.handle.key());
        assertFails(ErrorCode.INVALID_HANDLE, group::status);
        assertFails(ErrorCode.INVALID_HANDLE, group.propose(new byte[1])::await);
    }
}
