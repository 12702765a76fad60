// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The events of a group, in order. A reader that is more than 1,024 events behind loses the
 * oldest ones, but the group's status is always current.
 */
public final class Events extends EventSource<GroupEvent> {
    Events(Handle handle) {
        super(handle, "Events", Variants::readGroupEvent);
    }

    static Events read(ValueReader in) {
        return new Events(in.readHandle());
    }

    /** Ends the iteration, also where it is waiting. */
    public void close() {
        handle.call("Events.close", ValueReader::readVoid);
    }
}
