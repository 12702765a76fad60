// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

import java.util.List;

/**
 * A part of the history of a range.
 *
 * @param events In the order in which they were applied. A revision is never split between
 *     two results.
 * @param revision The revision through which the events are complete. Continue after it.
 */
public record Changes(List<Event> events, long revision) {
    static Changes read(ValueReader in) {
        in.readRecord();
        return new Changes(in.readList(Event::read), in.readLong());
    }
}
