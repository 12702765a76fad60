// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/**
 * The result of reading a range.
 *
 * @param items In the order of their keys, compared as bytes: ascending, unless the read
 *     was in reverse.
 * @param count The number of items. If the read has asked for a count, the keys beyond the
 *     limit are included.
 * @param more Whether the limit has cut off further items.
 * @param revision The revision of the store when the read began. Unless the query named
 *     another, the items are those of this revision, and a watch after it misses no change.
 */
public record Page(List<Item> items, long count, boolean more, long revision) {
    static Page read(ValueReader in) {
        in.readRecord();
        return new Page(in.readList(Item::read), in.readLong(), in.readBoolean(), in.readLong());
    }
}
