package io.libraft;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.AbstractList;
import java.util.Arrays;
import java.util.Objects;
import java.util.RandomAccess;

/**
 * The entries to apply, in order. There is always at least one. All entries are in one array, and
 * each {@link Entry} is a view of it.
 */
public final class Entries extends AbstractList<Entry> implements RandomAccess {
    /**
     * Index, term, end, machine version and time of an entry, and whether it is an effect: see
     * {@code flatten} in {@code machine.rs}.
     */
    private static final int LINE_BYTES = 37;

    private static final int TIME_AT = 28;
    private static final int EFFECT_AT = 36;

    private static final int TABLE_START = 4;

    private final byte[] flat;
    private final ByteBuffer view;
    private final int count;
    private final int payloadStart;

    Entries(byte[] flat) {
        this.flat = flat;
        view = ByteBuffer.wrap(flat).asReadOnlyBuffer().order(ByteOrder.LITTLE_ENDIAN);
        count = view.getInt(0);
        payloadStart = TABLE_START + count * LINE_BYTES;
    }

    /**
     * Makes entries for a test that calls {@link StateMachine#apply} directly. They are commands,
     * their term is 1, and their machine version and their time are 0.
     *
     * @param firstIndex the index of the first entry; the others follow without gaps
     * @param payloads one for each entry; they are copied
     * @return the entries
     */
    public static Entries of(long firstIndex, byte[]... payloads) {
        int bytes = Arrays.stream(payloads).mapToInt(payload -> LINE_BYTES + payload.length).sum();
        ByteBuffer flat = ByteBuffer.allocate(TABLE_START + bytes).order(ByteOrder.LITTLE_ENDIAN);
        flat.putInt(payloads.length);
        int end = 0;
        for (int i = 0; i < payloads.length; i++) {
            end += payloads[i].length;
            flat.putLong(firstIndex + i).putLong(1).putInt(end).putLong(0).putLong(0).put((byte) 0);
        }
        Arrays.stream(payloads).forEach(flat::put);
        return new Entries(flat.array());
    }

    /**
     * Gives the entries of a test a time.
     *
     * @param timeMs in milliseconds since the Unix epoch
     * @return a copy, in which each entry has this time
     */
    public Entries withTimeMs(long timeMs) {
        return withColumn(TIME_AT, Bytes.allocate(Long.BYTES).putLong(timeMs).array());
    }

    /**
     * Turns the entries of a test into effects. Experimental: this may change in any release.
     *
     * @return a copy, in which each entry {@linkplain Entry#isEffect is an effect}
     */
    public Entries asEffects() {
        return withColumn(EFFECT_AT, new byte[] {1});
    }

    /**
     * Applies the entries one by one, in order.
     *
     * @param <E> what the handler may throw
     * @param handler applies one entry
     * @return the results, for {@link StateMachine#apply} to return
     * @throws E if the handler does
     */
    public <E extends Exception> EntryResult[] map(Handler<E> handler) throws E {
        EntryResult[] results = new EntryResult[count];
        for (int position = 0; position < count; position++) {
            results[position] = handler.apply(get(position));
        }
        return results;
    }

    /**
     * The argument of {@link #map}.
     *
     * @param <E> what it may throw
     */
    @FunctionalInterface
    public interface Handler<E extends Exception> {
        /**
         * Applies one entry.
         *
         * @param entry the entry
         * @return its result; null for an empty one
         * @throws E stops the group on this node
         */
        EntryResult apply(Entry entry) throws E;
    }

    private Entries withColumn(int at, byte[] value) {
        ByteBuffer copy = ByteBuffer.wrap(flat.clone());
        for (int position = 0; position < count; position++) {
            copy.put(TABLE_START + position * LINE_BYTES + at, value);
        }
        return new Entries(copy.array());
    }

    @Override
    public int size() {
        return count;
    }

    @Override
    public Entry get(int position) {
        Objects.checkIndex(position, count);
        int line = TABLE_START + position * LINE_BYTES;
        int start = position == 0 ? 0 : view.getInt(line - LINE_BYTES + 16);
        int end = view.getInt(line + 16);
        return new Entry(
                this,
                view.getLong(line),
                view.getLong(line + 8),
                payloadStart + start,
                end - start,
                view.getLong(line + 20),
                view.getLong(line + TIME_AT),
                flat[line + EFFECT_AT] != 0);
    }

    byte[] flat() {
        return flat;
    }

    ByteBuffer view(int start, int size) {
        return view.slice(start, size);
    }
}
