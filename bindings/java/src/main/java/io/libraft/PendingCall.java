package io.libraft;

import java.util.function.Function;

/** The future of a call that the native half has not completed yet. */
class PendingCall<T> extends CallFuture<T> implements DeliveryThreads.Delivery {
    /** A smaller result needs less memory than the error that would replace it. */
    private static final int LARGE_RESULT_BYTES = 1 << 10;

    private final CallLimit limit;
    private final int count;
    private final Function<FlatReader, T> decode;

    // What `finish` reports.
    private T received;
    private Throwable failure;

    /**
     * Counts against the limit from now on.
     *
     * @param limit the group's limit, or null for a call that is not counted
     * @param count how many proposals the call makes
     * @param decode makes the result from the completion of the native half
     */
    PendingCall(CallLimit limit, int count, Function<FlatReader, T> decode) {
        this.limit = limit;
        this.count = count;
        this.decode = decode;
        if (limit != null) {
            limit.enter(count);
        }
    }

    /** A counted call that has no effect. */
    static <T> PendingCall<T> ofRead(CallLimit limit, Function<FlatReader, T> decode) {
        return new PendingCall<>(limit, 1, decode) {
            @Override
            boolean isRead() {
                return true;
            }
        };
    }

    /**
     * A large result for which the heap has no room fails the call, because the deliveries behind
     * it may release memory.
     *
     * @throws OutOfMemoryError if this must be repeated
     */
    final void readResult(FlatReader reader) {
        boolean isLarge = reader.remaining() >= LARGE_RESULT_BYTES;
        try {
            received = decode.apply(reader);
        } catch (Throwable error) {
            if (Shortage.caused(error) && (!isLarge || isGrant())) {
                throw error;
            }
            failure = error;
        }
    }

    final void readError(FlatReader reader) {
        failure = LibraftException.readOfCall(reader, machine());
    }

    final void fail(Throwable error) {
        failure = error;
        finish();
    }

    final MachineBridge machine() {
        return limit == null ? null : limit.machine();
    }

    /** Stops counting against the limit. */
    final void leave() {
        if (limit != null) {
            limit.leave(count);
        }
    }

    /** Whether the result is a lock or a lease, which nobody could release without it. */
    boolean isGrant() {
        return false;
    }

    /** Reports the result, or an error that is not null. Repeated if it runs out of memory. */
    void report(T result, Throwable error) {
        if (error == null) {
            complete(result);
        } else {
            completeExceptionally(error);
        }
    }

    private LibraftException tooLarge() {
        String message = "the heap has no room for the result: read less at a time, or raise -Xmx";
        Outcome outcome = isRead() ? Outcome.REJECTED : Outcome.UNKNOWN;
        ErrorCode code = ErrorCode.TOO_LARGE;
        return code.exception(new ErrorDetails(code, outcome, false, message, null, null));
    }

    /** Completes the call. The program's continuations run in here. */
    @Override
    public final void finish() {
        leave();
        while (true) {
            try {
                report(received, Shortage.caused(failure) ? tooLarge() : failure);
                return;
            } catch (Error e) {
                Shortage.pauseAfter(e);
            }
        }
    }
}
