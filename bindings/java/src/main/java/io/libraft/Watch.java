// Generated from Rust by `make generate`. Do not edit: see docs/internals/interface.md.

package io.libraft;

/**
 * The changes of a range, in order, each exactly once.
 *
 * <p>After a timeout, a cancellation or an error that is retriable, such as {@link
 * ErrorCode#NO_LEADER}, the same watch continues without a gap. After any other error it
 * ends. {@link ErrorCode#COMPACTED} means that it fell too far behind: read the range, and
 * watch after the revision of that read.
 */
public final class Watch extends EventSource<Event> {
    Watch(Handle handle) {
        super(handle, "Watch", Event::read);
    }

    static Watch read(ValueReader in) {
        return new Watch(in.readHandle());
    }

    /**
     * The revision through which all events have been returned. A watch after it, on any
     * member, continues without a gap. It repeats the events of a revision that was returned in
     * part.
     *
     * @return the value
     */
    public long revision() {
        return handle.call("Watch.revision", ValueReader::readLong);
    }

    /** Ends the iteration, also where it is waiting. */
    public void close() {
        handle.call("Watch.close", ValueReader::readVoid);
    }
}
