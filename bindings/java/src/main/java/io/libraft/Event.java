// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.Optional;

/**
 * One change of one key.
 *
 * @param kind What happened to the key.
 * @param item The key after the change. Its {@code modRevision} is the revision of the
 *     change. After a deletion, the value is empty and the other numbers are 0.
 * @param previous The key before the change, if it existed.
 */
public record Event(EventKind kind, Item item, Optional<Item> previous) {
    static Event read(ValueReader in) {
        in.readRecord();
        return new Event(Variants.readEventKind(in), Item.read(in), in.readOptional(Item::read));
    }
}
