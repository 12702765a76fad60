package io.libraft;

import java.time.Duration;
import java.util.concurrent.ExecutionException;

/** What a {@link Lock} and a {@link Lease} have in common. */
public abstract sealed class Held extends NativeObject implements AutoCloseable
        permits Lock, Lease {
    private final String lost;

    Held(Handle handle, String className) {
        super(handle);
        lost = className + ".lost";
    }

    /**
     * Waits until this is lost or released. By default the call has no timeout.
     *
     * @return the call, which has begun
     */
    public Pending<Void> lost() {
        return handle.submit(lost, ValueReader::readVoid);
    }

    /**
     * Blocks until this is lost or released: {@code while (!lock.awaitLost(period)) work();}
     *
     * @param timeout the longest time to wait
     * @return false if it is still held
     * @throws InterruptedException if the thread was interrupted
     */
    public boolean awaitLost(Duration timeout) throws InterruptedException {
        Handle timed = handle.withTimeout(timeout);
        return timed.submitPrivately(lost, ValueReader::readVoid).awaitInTime();
    }

    /** Releases this, and waits for that no longer than it is valid. If that fails, it expires. */
    @Override
    public void close() {
        try {
            release().get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException | LibraftException e) {
            LogThread.log(System.Logger.Level.DEBUG, "a release was not confirmed", e);
        }
    }

    /** The pending call refers to this object and its store, so that neither is collected. */
    @Override
    void keep() {
        handle.submitPrivately(lost, ValueReader::readVoid);
    }

    @Override
    void discard() {
        release();
    }

    private Pending<?> release() {
        return this instanceof Lock
                ? handle.submitPrivately("Lock.unlock", ValueReader::readBoolean)
                : handle.submitPrivately("Lease.revoke", ValueReader::readVoid);
    }
}
