package io.libraft;

import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * A set of adjacent keys of a store. Keys are compared as unsigned bytes, and text is encoded as
 * UTF-8. A range is immutable.
 */
public final class KeyRange {
    private enum Kind {
        KEY,
        PREFIX,
        BETWEEN,
        FROM
    }

    private final Kind kind;
    private final byte[] start;
    private final byte[] end;

    private KeyRange(Kind kind, byte[] start, byte[] end) {
        this.kind = kind;
        this.start = start;
        this.end = end;
    }

    /**
     * Exactly one key.
     *
     * @param key the key
     * @return the range
     */
    public static KeyRange key(String key) {
        return key(Bytes.of(key, "key"));
    }

    /**
     * Exactly one key.
     *
     * @param key the key
     * @return the range
     */
    public static KeyRange key(byte[] key) {
        return new KeyRange(Kind.KEY, Bytes.copy(key, "key"), Bytes.NONE);
    }

    /**
     * The keys that start with a prefix.
     *
     * @param prefix if it is empty, all keys
     * @return the range
     */
    public static KeyRange prefix(String prefix) {
        return prefix(Bytes.of(prefix, "prefix"));
    }

    /**
     * The keys that start with a prefix.
     *
     * @param prefix if it is empty, all keys
     * @return the range
     */
    public static KeyRange prefix(byte[] prefix) {
        return new KeyRange(Kind.PREFIX, Bytes.copy(prefix, "prefix"), Bytes.NONE);
    }

    /**
     * The keys between two bounds.
     *
     * @param start inclusive
     * @param end exclusive
     * @return the range
     */
    public static KeyRange between(String start, String end) {
        return between(Bytes.of(start, "start"), Bytes.of(end, "end"));
    }

    /**
     * The keys between two bounds.
     *
     * @param start inclusive
     * @param end exclusive
     * @return the range
     */
    public static KeyRange between(byte[] start, byte[] end) {
        return new KeyRange(Kind.BETWEEN, Bytes.copy(start, "start"), Bytes.copy(end, "end"));
    }

    /**
     * A key and all greater ones.
     *
     * @param start inclusive
     * @return the range
     */
    public static KeyRange startingAt(String start) {
        return startingAt(Bytes.of(start, "start"));
    }

    /**
     * A key and all greater ones.
     *
     * @param start inclusive
     * @return the range
     */
    public static KeyRange startingAt(byte[] start) {
        return new KeyRange(Kind.FROM, Bytes.copy(start, "start"), Bytes.NONE);
    }

    /**
     * All keys.
     *
     * @return the range
     */
    public static KeyRange all() {
        return prefix(Bytes.NONE);
    }

    /**
     * The rest of this range after a page of it. Read that at the {@link Page#revision} of the
     * first page, so that all pages belong together.
     *
     * @param page a page of this range
     * @return the keys of this range that follow the page's last item; this range if the page is
     *     empty
     */
    public KeyRange after(Page page) {
        List<Item> items = LibraftException.required(page, "page").items();
        if (items.isEmpty()) {
            return this;
        }
        byte[] last = items.get(items.size() - 1).key();
        byte[] next = Arrays.copyOf(last, last.length + 1);
        byte[] bound =
                switch (kind) {
                    case KEY -> next;
                    case PREFIX -> endOfPrefix();
                    case BETWEEN -> end;
                    case FROM -> null;
                };
        return bound == null ? startingAt(next) : between(next, bound);
    }

    /** The first key after all that have the prefix, or null if there is none. */
    private byte[] endOfPrefix() {
        for (int at = start.length - 1; at >= 0; at--) {
            if (start[at] != (byte) 0xff) {
                byte[] bound = Arrays.copyOf(start, at + 1);
                bound[at]++;
                return bound;
            }
        }
        return null;
    }

    Map<String, byte[]> bounds() {
        return switch (kind) {
            case KEY -> Map.of("key", start);
            case PREFIX -> Map.of("prefix", start);
            case BETWEEN -> Map.of("start", start, "end", end);
            case FROM -> Map.of("start", start);
        };
    }

    @Override
    public String toString() {
        String upTo = kind == Kind.BETWEEN ? " and " + Bytes.shown(end) : "";
        return "KeyRange[" + kind + " " + Bytes.shown(start) + upTo + "]";
    }
}
