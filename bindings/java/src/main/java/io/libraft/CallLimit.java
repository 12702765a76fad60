package io.libraft;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Limits the pending calls of a group. A call counts until its future is completed. So this also
 * limits the calls that wait for the delivery thread, even if the program's continuations are slow.
 */
final class CallLimit {
    private final long groupId;
    private final long callsMax;
    private final MachineBridge machine;
    private final AtomicLong calls = new AtomicLong();

    CallLimit(long groupId, long callsMax, MachineBridge machine) {
        this.groupId = groupId;
        this.callsMax = callsMax;
        this.machine = machine;
    }

    void enter(int count) {
        if (count > callsMax) {
            throw LibraftException.rejected(
                    ErrorCode.TOO_LARGE,
                    "a batch of "
                            + count
                            + " entries exceeds the limit of "
                            + callsMax
                            + " (`pendingCountMax`): split it");
        }
        if (calls.addAndGet(count) > callsMax) {
            calls.addAndGet(-count);
            throw LibraftException.rejected(
                    ErrorCode.BUSY,
                    "group "
                            + groupId
                            + " has "
                            + callsMax
                            + " calls pending or waiting for their futures to be completed, which"
                            + " `pendingCountMax` allows: wait for some of them");
        }
    }

    void leave(int count) {
        calls.addAndGet(-count);
    }

    MachineBridge machine() {
        return machine;
    }
}
