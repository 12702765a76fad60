package io.libraft;

import java.util.List;

/**
 * The result of a read of a range.
 *
 * @param items in ascending order of their keys, compared as unsigned bytes
 * @param count how many keys the range has, regardless of the limit
 * @param more whether the limit has cut off further items: see {@link KeyRange#after}
 * @param revision the revision of the store when the read began. Unless the read named another, the
 *     items are those of this revision, and a watch after it misses no change. To read further
 *     pages, give each query the revision of the first page.
 */
public record Page(List<Item> items, long count, boolean more, long revision) {

    static Page read(FlatReader reader) {
        List<Item> items = reader.readList(Item::read);
        return new Page(items, reader.readLong(), reader.readBoolean(), reader.readLong());
    }
}
