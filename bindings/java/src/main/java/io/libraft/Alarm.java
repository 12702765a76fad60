package io.libraft;

import java.util.Optional;

/**
 * The one time at which a {@link WakingStateMachine} wants to be woken. Experimental: this may
 * change in any release.
 *
 * <p>Any thread may use it: also in the constructor of the state machine, and in every callback. It
 * never blocks, and need not be closed.
 */
public final class Alarm {
    private final Handle handle = Handle.NONE.call("Alarm.create", ValueReader::readHandle);

    /** Makes an alarm that is not set. */
    public Alarm() {}

    /**
     * Asks for an entry without data once the leader's clock has reached a time. A state machine
     * that evaluates gets an empty request instead. Either may be a {@linkplain NodeOptions#tick
     * tick} late, and needs feature level 3.
     *
     * <p>Call it on every member, from the state: only the leader acts on it. The last call wins.
     * The time is cleared just before {@code restoreSnapshot}, and before {@code apply} gets the
     * entry or the effect that it has asked for.
     *
     * @param timeMs in milliseconds since the Unix epoch
     * @throws UsageException if the time is negative
     */
    public void wakeAt(long timeMs) {
        handle.call("Alarm.wake_at", ValueReader::readVoid, timeMs);
    }

    /** Clears the time. */
    public void cancel() {
        handle.call("Alarm.wake_at", ValueReader::readVoid);
    }

    /**
     * The time that it is set to, for tests of a state machine.
     *
     * @return in milliseconds since the Unix epoch; empty if it is not set
     */
    public Optional<Long> timeMs() {
        return handle.call("Alarm.time_ms", in -> in.readOptional(ValueReader::readLong));
    }

    Handle handle() {
        return handle;
    }
}
