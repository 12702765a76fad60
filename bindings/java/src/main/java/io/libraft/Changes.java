package io.libraft;

import java.util.List;

/**
 * A part of the history of a range.
 *
 * @param events in the order in which they were applied. A revision is never split between two
 *     results.
 * @param revision the revision through which the events are complete. Continue after it.
 */
public record Changes(List<Event> events, long revision) {

    static Changes read(FlatReader reader) {
        return new Changes(reader.readList(Event::read), reader.readLong());
    }
}
