package io.libraft;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * A lease or a lock of the native half: what {@link Lease} and {@link Lock} have in common. The
 * pending call that reports the loss refers to this object. So the garbage collector takes neither
 * it nor its store before then.
 */
final class NativeHolder {
    // The calls, as in `store/holder.rs`.
    private static final int LOST = 0;
    private static final int RELEASE = 1;
    private static final int RENEW = 2;
    private static final int ABANDON = 3;

    // Linked in advance, so that a release reaches its handler of a full heap.
    private static final Function<FlatReader, Void> NOTHING = done -> null;
    private static final Function<FlatReader, Boolean> WAS_VALID = FlatReader::readBoolean;

    /** How late {@link #awaitLost} may notice a loss that is not delivered. */
    private static final long POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private final long pointer;
    private final StoreCalls calls;
    private final Pending<Void> signal = new Pending<>(Pending.Effect.SIGNAL);

    /** A thread that waited for the signal could be made to run its continuations. */
    private final CountDownLatch lost = new CountDownLatch(1);

    private boolean isOwner;

    /** Has no effect, so that a result can be decoded again. {@link #adopt} must follow. */
    NativeHolder(long pointer, StoreCalls calls) {
        this.pointer = pointer;
        this.calls = calls;
    }

    /** Takes ownership of the pointer. May be repeated if it runs out of memory. */
    void adopt() {
        if (!isOwner) {
            own(pointer);
            isOwner = true;
        }
        // The call fails only if the store is closed, which is a loss too.
        call(LOST, done -> null).whenComplete((done, error) -> onLost());
    }

    private void onLost() {
        lost.countDown();
        signal.succeed(null);
    }

    Duration validFor() {
        return Duration.ofNanos(validForNanos(pointer));
    }

    Pending<Void> lost() {
        return signal;
    }

    boolean awaitLost(Duration timeout) throws InterruptedException {
        long timeoutMs = LibraftException.timeoutMillis(timeout);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (timeoutMs > 0 && Pending.wouldDeadlock()) {
            throw Pending.deadlock(Outcome.REJECTED);
        }
        long start = System.nanoTime();
        while (!validFor().isZero()) {
            long leftNanos = TimeUnit.MILLISECONDS.toNanos(timeoutMs) - (System.nanoTime() - start);
            if (leftNanos <= 0) {
                return false;
            }
            // The delivery thread may be too busy to report the loss.
            if (lost.await(Math.min(leftNanos, POLL_NANOS), TimeUnit.NANOSECONDS)) {
                break;
            }
        }
        return true;
    }

    Pending<Void> renew() {
        return call(RENEW, done -> null);
    }

    Pending<Void> revoke() {
        return release(NOTHING);
    }

    /** For a lock: the result is whether it was still valid. */
    Pending<Boolean> unlock() {
        return release(WAS_VALID);
    }

    private <T> Pending<T> release(Function<FlatReader, T> decode) {
        try {
            return call(RELEASE, decode);
        } catch (Error e) {
            abandon();
            throw e;
        }
    }

    /** Releases, and waits for that where it can. A failure is harmless: the lease expires. */
    void close() {
        try {
            releaseAndWait();
        } catch (Error e) {
            abandon();
            if (!Shortage.caused(e)) {
                throw e;
            }
        }
    }

    /** Releases without using the heap. The lease would otherwise be renewed forever. */
    private void abandon() {
        call(pointer, calls.handle.pointer(), 0, ABANDON);
    }

    private void releaseAndWait() {
        // After a loss, the group may be out of reach for the whole timeout of the call.
        boolean isValid = !validFor().isZero();
        Pending<Void> release = revoke();
        if (!isValid || Pending.wouldDeadlock()) {
            return;
        }
        try {
            release.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (LibraftException e) {
            Level level = e instanceof ClosedException ? Level.DEBUG : Level.WARNING;
            LogThread.log(level, "a lease or a lock could not be released, and will expire", e);
        }
    }

    private <T> Pending<T> call(int kind, Function<FlatReader, T> decode) {
        Pending.Effect effect = kind == LOST ? Pending.Effect.SIGNAL : Pending.Effect.WRITE;
        return calls.urgent(
                effect, token -> call(pointer, calls.handle.pointer(), token, kind), decode);
    }

    private native void own(long pointer);

    private native long validForNanos(long pointer);

    private native byte[] call(long pointer, long store, int token, int kind);
}
