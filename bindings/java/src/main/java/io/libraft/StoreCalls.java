package io.libraft;

import io.libraft.Pending.Effect;

import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntFunction;
import java.util.function.LongFunction;

/**
 * Makes the calls of a store, and closes it. The store stays open while this object is reachable:
 * from the program, from a call in flight, or from a lease that is held.
 */
final class StoreCalls {
    /** The kinds of calls, as in {@code store/calls.rs}. */
    enum Kind {
        WAIT_READY(Effect.READ),
        GET(Effect.READ),
        RANGE(Effect.READ),
        TXN(Effect.WRITE),
        REVISION(Effect.READ),
        WATCH(Effect.READ),
        CHANGES(Effect.WAIT),
        COMPACT(Effect.WRITE),
        LEASE(Effect.GRANT),
        RENEW_LEASE(Effect.WRITE),
        REVOKE_LEASE(Effect.WRITE),
        LEASE_INFO(Effect.READ),
        LEASES(Effect.READ),
        LOCK(Effect.GRANT),
        TRY_LOCK(Effect.GRANT),
        HOLDER(Effect.READ),
        STATUS(Effect.READ),
        SET_LIMITS(Effect.WRITE),
        HEALTH(Effect.READ),
        METRICS(Effect.READ);

        final Effect effect;

        Kind(Effect effect) {
            this.effect = effect;
        }
    }

    final NativeStore handle;

    /** Null unless the store runs on a node of the program. */
    private final Node node;

    private final long groupId;
    private final Deliveries deliveries;
    private final CallLimit limit;
    private final AtomicLong lastWait = new AtomicLong();

    /** Null until it is asked for. */
    private Group group;

    private volatile boolean isClosing;

    StoreCalls(Node node, long groupId, NativeStore handle, long callsMax, Deliveries deliveries) {
        this.node = node;
        this.groupId = groupId;
        this.handle = handle;
        this.deliveries = deliveries;
        limit = new CallLimit(groupId, callsMax, null);
    }

    /**
     * Opens a store that has a delivery thread of its own, whose name ends with {@code name}.
     * {@code open} is the native call, and gets the pointer of the log.
     */
    static StoreCalls open(String name, long groupId, LongFunction<byte[]> open) {
        LogThread log = OpenNodes.enter();
        try {
            FlatReader opened = FlatReader.answer(open.apply(log.pointer()));
            NativeStore handle = new NativeStore(opened.readLong());
            long callsMax = opened.readLong();
            Cleaner.Cleanable collected = NativeNode.whenCollected(handle);
            Deliveries deliveries = new Deliveries(opened.readLong(), collected, name, null);
            return new StoreCalls(null, groupId, handle, callsMax, deliveries);
        } catch (Throwable e) {
            OpenNodes.leave();
            throw e;
        }
    }

    <T> Pending<T> call(Kind kind, Function<FlatReader, T> decode) {
        return call(kind, request -> {}, decode);
    }

    /** If {@code arguments} throws an exception, the call fails. */
    <T> Pending<T> call(Kind kind, Consumer<FlatWriter> arguments, Function<FlatReader, T> decode) {
        IntFunction<byte[]> make = token -> request(token, kind, 0, arguments);
        // Monitoring must work under overload.
        CallLimit counted = kind == Kind.HEALTH || kind == Kind.METRICS ? null : limit;
        return begin(new Pending<>(kind.effect), counted, make, decode, null);
    }

    /**
     * Makes a call that the program can cancel. {@code holder} finds the lock or the lease in the
     * result, if it has one, and is null for other calls. What is granted after the cancellation is
     * released.
     */
    <T> Pending<T> cancellable(
            Kind kind,
            Consumer<FlatWriter> arguments,
            Function<FlatReader, T> decode,
            Function<T, NativeHolder> holder) {
        long wait = lastWait.incrementAndGet();
        IntFunction<byte[]> make = token -> request(token, kind, wait, arguments);
        Pending<T> pending = new Pending<>(kind.effect);
        // Nothing may fail once the call is made, or nobody would receive its lock.
        pending.withdrawBy(() -> handle.cancel(wait));
        return begin(pending, limit, make, decode, holder);
    }

    /**
     * Makes a call of a lease or a lock. It does not count toward the limit, so that overload never
     * prevents a renewal or a release.
     */
    <T> Pending<T> urgent(Effect effect, IntFunction<byte[]> make, Function<FlatReader, T> decode) {
        return begin(new Pending<>(effect), null, make, decode, null);
    }

    synchronized Group group() {
        if (isClosing) {
            throw LibraftException.rejected(ErrorCode.CLOSED, "the store is closed");
        }
        if (group == null) {
            NativeGroup own = new NativeGroup(FlatReader.answer(handle.group()).readLong());
            group = new Group(node, this, groupId, own, limit, deliveries);
        }
        return group;
    }

    void close() {
        forgetGroup();
        FlatReader.answer(handle.close());
        if (node == null) {
            deliveries.join();
        }
    }

    Pending<Void> closeAsync() {
        forgetGroup();
        PendingCall<Void> call = new PendingCall<>(null, 0, done -> null);
        return new Pending<Void>(Effect.WRITE)
                .follow(deliveries.calls().beginEnd(call, handle::closeAsync, () -> {}));
    }

    private synchronized void forgetGroup() {
        isClosing = true;
        if (group != null) {
            group.forget();
        }
    }

    private byte[] request(int token, Kind kind, long wait, Consumer<FlatWriter> arguments) {
        FlatWriter request = new FlatWriter(128).writeByte(kind.ordinal()).writeLong(wait);
        arguments.accept(request);
        return handle.call(token, request.finish());
    }

    /** {@code counted} is null for an urgent call, {@code holder} for one that grants nothing. */
    private <T> Pending<T> begin(
            Pending<T> pending,
            CallLimit counted,
            IntFunction<byte[]> make,
            Function<FlatReader, T> decode,
            Function<T, NativeHolder> holder) {
        try {
            deliveries.calls().begin(new Call<>(pending, counted, decode, holder), make);
        } catch (LibraftException error) {
            pending.fail(error);
        }
        return pending;
    }

    /**
     * A call that reports to a {@link Pending}. A dependent stage would not do: the JDK drops one
     * that runs out of memory.
     */
    private final class Call<T> extends PendingCall<T> {
        private final Pending<T> pending;
        private final Function<T, NativeHolder> holder;

        Call(
                Pending<T> pending,
                CallLimit counted,
                Function<FlatReader, T> decode,
                Function<T, NativeHolder> holder) {
            super(counted, 1, decode);
            this.pending = pending;
            this.holder = holder;
        }

        @Override
        boolean isGrant() {
            return holder != null;
        }

        @Override
        boolean isRead() {
            return pending.effect == Effect.READ || pending.effect == Effect.WAIT;
        }

        @Override
        void report(T result, Throwable error) {
            if (error != null) {
                pending.fail(error);
            } else {
                NativeHolder granted = isGrant() ? holder.apply(result) : null;
                if (granted != null) {
                    granted.adopt();
                }
                if (!pending.succeed(result) && granted != null) {
                    granted.revoke();
                }
            }
            // The garbage collector must not close a store that has a call in flight.
            Reference.reachabilityFence(StoreCalls.this);
        }
    }
}
