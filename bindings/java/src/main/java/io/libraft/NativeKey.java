package io.libraft;

import java.lang.ref.PhantomReference;
import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Owns an object of the native half, which is freed after this one was garbage-collected.
 *
 * <p>A {@code Cleaner} for each would keep the class loader in memory if a static field referred to
 * one: the cleaner's thread refers to its actions. So each new key frees those that were collected,
 * and so does the end of a {@link Context}.
 */
final class NativeKey {
    private static final ReferenceQueue<NativeKey> COLLECTED = new ReferenceQueue<>();
    private static final Map<Reference<?>, Long> NUMBERS = new ConcurrentHashMap<>();
    private static final AtomicLong CREATED = new AtomicLong();

    /** The native table has a million keys, which may run out before a large heap is collected. */
    private static final int CROWDED = 400_000;

    final long number;

    NativeKey(long number) {
        this.number = number;
        NUMBERS.put(new PhantomReference<>(this, COLLECTED), number);
        for (Reference<?> key = COLLECTED.poll(); key != null; key = COLLECTED.poll()) {
            free(key);
        }
        if (CREATED.incrementAndGet() % CROWDED == 0 && NUMBERS.size() > CROWDED) {
            System.gc();
            freeCollected();
        }
    }

    /** Includes the keys that the collector has not queued yet. */
    static void freeCollected() {
        NUMBERS.keySet().stream().filter(key -> key.refersTo(null)).forEach(NativeKey::free);
    }

    private static void free(Reference<?> key) {
        Long number = NUMBERS.remove(key);
        if (number != null) {
            Native.call("Handle.free", number);
        }
    }
}
