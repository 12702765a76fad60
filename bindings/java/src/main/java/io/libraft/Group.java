package io.libraft;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.IntFunction;

/**
 * A group that was started on a node. Use it to propose entries, to read, and to change the
 * membership.
 *
 * <p><b>Futures.</b> Methods that return a future never block and never throw. Each future
 * completes exactly once, on the node's delivery thread or its {@linkplain Node#open(NodeOptions,
 * Executor) executor}. If it fails, it fails with a {@link LibraftException}, which gives the
 * outcome of the call. On the delivery thread, {@code join} and {@code get} of a future that is not
 * done fail with {@link ErrorCode#WOULD_DEADLOCK}, and so do those of its dependents. The call
 * continues.
 */
public final class Group {
    /** Null for the group of a store that has opened its own node. */
    private final Node node;

    /** Null unless this is the group of a store, which stays open while the group is reachable. */
    private final StoreCalls store;

    private final long groupId;
    private final NativeGroup handle;
    private final CallLimit limit;
    private final Deliveries deliveries;
    private final PendingCalls calls;
    private final GroupEvents events;

    Group(
            Node node,
            StoreCalls store,
            long groupId,
            NativeGroup handle,
            CallLimit limit,
            Deliveries deliveries) {
        this.node = node;
        this.store = store;
        this.groupId = groupId;
        this.handle = handle;
        this.limit = limit;
        this.deliveries = deliveries;
        calls = deliveries.calls();
        events = new GroupEvents(handle);
        deliveries.listen(groupId, events);
    }

    /**
     * The group's id.
     *
     * @return the id
     */
    public long groupId() {
        return groupId;
    }

    /**
     * The node that the group runs on.
     *
     * @return the node
     * @throws UsageException if {@code Store.open} has opened the node, which then runs nothing
     *     else. Use {@link Node#startStore} instead.
     */
    public Node node() {
        if (node == null) {
            throw LibraftException.rejected(
                    ErrorCode.UNSUPPORTED,
                    "the node belongs to the store that has opened it: to use the node, open it"
                            + " yourself and call `startStore`");
        }
        return node;
    }

    /**
     * Blocks until the group has a leader and this replica has applied everything that was
     * committed before. From then on, linearizable reads succeed.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @throws LibraftException {@link ErrorCode#TIMEOUT}, or the error that stopped the group
     */
    public void waitReady(Duration timeout) {
        long timeoutMs = LibraftException.timeoutMillis(timeout);
        FlatReader.answer(handle.waitReady(timeoutMs), limit.machine());
    }

    /**
     * Waits as {@link #waitReady} does, without blocking.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @return completes when the group is ready
     */
    public CompletableFuture<Void> waitReadyAsync(Duration timeout) {
        return waiting(1, timeout, handle::waitReadyAsync);
    }

    /**
     * Waits until it is worth proposing again after {@link ErrorCode#BUSY} or {@link
     * ErrorCode#NO_SPACE}. There is then room for the proposal that was refused last, and at least
     * half of the limits on pending proposals is free. The room is shared: others may propose
     * first. A follower waits longer after each refusal by its leader.
     *
     * @param timeout the longest time to wait, in whole milliseconds
     * @return completes when there is room; fails with {@link ErrorCode#TIMEOUT}, with the error
     *     that stopped the group, or with {@link ErrorCode#BUSY} if too many calls are waiting for
     *     room already
     */
    public CompletableFuture<Void> waitForRoom(Duration timeout) {
        // Do not count this call as pending, because it may wait for that very limit. The native
        // half limits such calls separately.
        return waiting(0, timeout, handle::waitForRoom);
    }

    /** Makes a call that waits. If the timeout is invalid, the future fails. */
    private CompletableFuture<Void> waiting(int count, Duration timeout, Waiting begin) {
        long timeoutMs;
        try {
            timeoutMs = LibraftException.timeoutMillis(timeout);
        } catch (LibraftException error) {
            return CallFuture.failed(error);
        }
        return call(count, Group::nothing, token -> begin.begin(token, timeoutMs));
    }

    private interface Waiting {
        byte[] begin(int token, long timeoutMs);
    }

    /**
     * Proposes one entry. You can call this on any member: a follower sends the proposal to the
     * leader.
     *
     * <p><b>Errors.</b> If the outcome of an error is {@link Outcome#REJECTED}, the proposal had no
     * effect: propose it again if the error is {@linkplain LibraftException#retriable retriable}. A
     * change of leadership delays a proposal, but does not make it fail. After an {@link
     * OutcomeUnknownException} the entry may have been applied, so check the state machine before
     * you propose it again. {@link ErrorCode#BUSY} means that too much is pending: wait for
     * completions, or for {@linkplain #waitForRoom room}.
     *
     * <p><b>Check a command before you propose it.</b> An entry that makes {@code apply} fail stops
     * the group on <em>every</em> member, and again after each restart, because all members apply
     * the same entries. Catch errors in {@code apply}, and return them as results.
     *
     * @param data the payload, at least one byte; it is copied
     * @return completes when the entry is applied on this node, with what {@code apply} returned
     *     here
     */
    public CompletableFuture<Completion> propose(byte[] data) {
        if (data == null) {
            return refused("`data` is null");
        }
        return propose(data, 0, data.length);
    }

    /**
     * Proposes one entry, as {@link #propose(byte[])} does.
     *
     * @param data the remaining bytes are the payload; they are copied, and the position stays as
     *     it is
     * @return completes when the entry is applied on this node
     */
    public CompletableFuture<Completion> propose(ByteBuffer data) {
        if (data == null) {
            return refused("`data` is null");
        }
        if (data.hasArray()) {
            return propose(data.array(), data.arrayOffset() + data.position(), data.remaining());
        }
        byte[] copy = new byte[data.remaining()];
        data.duplicate().get(copy);
        return propose(copy, 0, copy.length);
    }

    private CompletableFuture<Completion> propose(byte[] array, int start, int length) {
        return call(1, Completion::read, token -> handle.propose(token, array, start, length));
    }

    /**
     * Proposes several entries, which are either all accepted or all refused. Once they are
     * accepted, each entry completes independently. Some may still fail, for example with
     * {@link ErrorCode#BUSY} when the leader is overloaded, so check each result.
     * {@link #propose(byte[])} explains the errors.
     *
     * @param batch the payloads, each at least one byte; they are copied
     * @return completes when all are done, with the result or the error of each
     */
    public CompletableFuture<BatchCompletion> proposeBatch(List<byte[]> batch) {
        if (batch == null) {
            return refused("`batch` is null");
        }
        byte[][] entries;
        try {
            entries = batch.toArray(new byte[0][]);
        } catch (ArrayStoreException e) {
            return refused("an entry of `batch` is no byte[]");
        }
        long bytes = 4;
        for (int i = 0; i < entries.length; i++) {
            if (entries[i] == null) {
                return refused("entry " + i + " of `batch` is null");
            }
            bytes += 4L + entries[i].length;
        }
        if (bytes > Integer.MAX_VALUE - 8) {
            return CallFuture.failed(
                    LibraftException.rejected(
                            ErrorCode.TOO_LARGE,
                            "a batch of " + bytes + " bytes is more than a Java array can hold"));
        }
        FlatWriter writer = new FlatWriter((int) bytes).writeInt(entries.length);
        for (byte[] entry : entries) {
            writer.writeInt(entry.length);
        }
        for (byte[] entry : entries) {
            writer.writeRaw(entry);
        }
        byte[] flat = writer.finish();
        return call(
                entries.length,
                reader -> BatchCompletion.read(reader, entries.length, limit.machine()),
                token -> handle.proposeBatch(token, flat));
    }

    /**
     * Waits until this replica has applied everything that was committed before the call. After
     * that, a read of the program's own state is linearizable.
     *
     * @return completes with the index up to which this replica has applied
     */
    public CompletableFuture<Long> readIndex() {
        try {
            return calls.begin(PendingCall.ofRead(limit, Group::index), handle::readIndex);
        } catch (LibraftException error) {
            return CallFuture.failed(error);
        }
    }

    /**
     * Changes the membership. All steps take effect together. You can call this on any member: a
     * follower forwards it to the leader. For a group of a catalog, use {@link Catalog#setMembers}.
     *
     * <p>The change waits until it is safe: until the new voters have caught up, and a majority of
     * the future voters responds. The timeout is paused while the new voters catch up. If they stop
     * catching up, the call fails with {@code TIMEOUT}, and the message names the members that are
     * missing.
     *
     * @param changes the steps
     * @return completes with the index at which the new membership takes effect
     */
    public CompletableFuture<Long> changeMembership(Change... changes) {
        if (changes == null) {
            return refused("`changes` is null");
        }
        FlatWriter writer = new FlatWriter(64);
        for (Change change : changes) {
            if (change == null) {
                return refused("one of `changes` is null");
            }
            try {
                change.write(writer);
            } catch (LibraftException error) {
                return CallFuture.failed(error);
            }
        }
        byte[] steps = writer.finish();
        return call(1, Group::index, token -> handle.changeMembership(token, steps));
    }

    /**
     * Transfers the leadership to another node. Only the leader can do this. The new leader keeps
     * the leadership, whatever its priority, until it fails, stops or is drained.
     *
     * @param toNodeId the next leader
     * @return completes when another member leads
     */
    public CompletableFuture<Void> transferLeadership(long toNodeId) {
        if (toNodeId < 0) {
            return refused("`toNodeId` is " + toNodeId + ", but must not be negative");
        }
        return call(1, Group::nothing, token -> handle.transferLeadership(token, toNodeId));
    }

    /**
     * Takes a snapshot of this node's state now.
     *
     * @return completes with the snapshot's index
     */
    public CompletableFuture<Long> takeSnapshot() {
        return call(1, Group::index, handle::takeSnapshot);
    }

    /**
     * Backs up the state of this replica to an archive, while the group keeps running. Any replica
     * will do. Only the parts of the state that the archive lacks are written. If nothing was
     * applied since the last backup, the future completes with that one.
     *
     * <p>A failed backup does not affect the group. The next one resumes from what the archive
     * already holds. {@link Backup#find} finds and verifies backups.
     *
     * @param archive where to write; may hold backups of many groups
     * @return completes with the backup when it is durable; fails like {@code readIndex} if this
     *     replica lags or has no leader, with {@link ErrorCode#SAVE_FAILED}, or with the error of
     *     the archive
     */
    public CompletableFuture<Backup> backup(Storage archive) {
        return call(1, Backup::read, token -> handle.backup(token, StorageBridge.of(archive)));
    }

    /**
     * The current status of the group's replica on this node.
     *
     * @return the status
     */
    public GroupStatus status() {
        return GroupStatus.read(FlatReader.answer(handle.status(), limit.machine()));
    }

    /**
     * The members of the group, as far as this node knows them.
     *
     * @return an unmodifiable list
     */
    public List<Member> members() {
        FlatReader reader = FlatReader.answer(handle.members());
        int count = reader.readInt();
        List<Member> members = new ArrayList<>(count);
        for (int i = 0; i < count; i++) {
            members.add(Member.read(reader));
        }
        return List.copyOf(members);
    }

    /**
     * Adds a listener.
     *
     * @param listener gets all events from now on
     */
    public void addListener(GroupListener listener) {
        events.add(LibraftException.required(listener, "listener"));
    }

    /**
     * Removes a listener. It may still get one more event.
     *
     * @param listener the listener to remove
     */
    public void removeListener(GroupListener listener) {
        events.remove(LibraftException.required(listener, "listener"));
    }

    /**
     * Stops the group on this node, and returns when the state machine was destroyed. Pending calls
     * fail with {@link ErrorCode#STOPPED}. The data stays, so the group can be started again.
     * Stopping a stopped group does nothing.
     *
     * <p>It waits neither for a snapshot that is being saved concurrently, nor for the stage of
     * {@code prepareSnapshotAsync}. {@code destroy} then follows later, so close the state's files
     * there, and not after this call.
     *
     * @throws LibraftException {@link ErrorCode#WOULD_DEADLOCK} in a callback; the group has then
     *     only begun to stop
     */
    public void stop() {
        FlatReader.answer(handle.stop());
        forget();
    }

    /**
     * Begins to stop the group on this node.
     *
     * @return completes when {@link #stop} would return
     */
    public CompletableFuture<Void> stopAsync() {
        PendingCall<Void> call =
                new PendingCall<>(
                        null,
                        0,
                        done -> {
                            forget();
                            return null;
                        });
        return calls.beginEnd(call, handle::stopAsync, this::forget);
    }

    /** Null if the state machine is the library's own. */
    MachineBridge machine() {
        return limit.machine();
    }

    /** Called when the node is closed. */
    void closeStore() {
        if (store != null) {
            store.closeAsync();
        }
    }

    void forget() {
        if (node != null) {
            node.forget(this);
        }
        deliveries.forget(groupId, events);
    }

    private <T> CompletableFuture<T> call(
            int count, Function<FlatReader, T> decode, IntFunction<byte[]> make) {
        PendingCall<T> call;
        try {
            call = new PendingCall<>(limit, count, decode);
        } catch (LibraftException error) {
            return CallFuture.failed(error);
        }
        return calls.begin(call, make);
    }

    /** The index of a completion. */
    private static Long index(FlatReader reader) {
        return reader.readLong();
    }

    private static Void nothing(FlatReader reader) {
        return null;
    }

    private <T> CompletableFuture<T> refused(String message) {
        return CallFuture.failed(LibraftException.invalid(message));
    }

    @Override
    public String toString() {
        return "Group[" + groupId + "]";
    }
}
