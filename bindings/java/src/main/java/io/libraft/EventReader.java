// Generated from core/src/types/event.rs by `make generate`: edit that file.

package io.libraft;

import java.util.OptionalLong;

/** Reads an event from the native library, and finds the method of the listener to call. */
final class EventReader {
    private EventReader() {}

    static GroupEvents.Event read(FlatReader reader) {
        int kind = reader.readInt();
        return switch (kind) {
            case 1 -> {
                Role role = Role.of(reader.readInt());
                long term = reader.readLong();
                yield listener -> listener.onRole(role, term);
            }
            case 2 -> {
                OptionalLong nodeId = reader.readOptionalId();
                long term = reader.readLong();
                yield listener -> listener.onLeader(nodeId, term);
            }
            case 3 -> {
                long index = reader.readLong();
                yield listener -> listener.onMembership(index);
            }
            case 4 -> {
                long index = reader.readLong();
                long bytes = reader.readLong();
                yield listener -> listener.onSnapshotTaken(index, bytes);
            }
            case 5 -> {
                long index = reader.readLong();
                yield listener -> listener.onSnapshotInstalled(index);
            }
            case 6 -> GroupListener::onFailed;
            case 7 -> {
                long nodeId = reader.readLong();
                long index = reader.readLong();
                long bytes = reader.readLong();
                long totalBytes = reader.readLong();
                yield listener -> listener.onSnapshotSending(nodeId, index, bytes, totalBytes);
            }
            case 8 -> {
                long nodeId = reader.readLong();
                long index = reader.readLong();
                long bytes = reader.readLong();
                long totalBytes = reader.readLong();
                yield listener -> listener.onSnapshotReceiving(nodeId, index, bytes, totalBytes);
            }
            case 9 -> GroupListener::onWarning;
            case 10 -> {
                long nodeId = reader.readLong();
                long index = reader.readLong();
                long bytes = reader.readLong();
                long totalBytes = reader.readLong();
                yield listener -> listener.onSnapshotStalled(nodeId, index, bytes, totalBytes);
            }
            case 11 -> {
                long nodeId = reader.readLong();
                long index = reader.readLong();
                long bytes = reader.readLong();
                long totalBytes = reader.readLong();
                ErrorCode code = ErrorCode.of(reader.readInt());
                yield listener -> listener.onSnapshotInterrupted(nodeId, index, bytes, totalBytes, code);
            }
            case 12 -> {
                long nodeId = reader.readLong();
                long index = reader.readLong();
                yield listener -> listener.onStateDiffers(nodeId, index);
            }
            default -> throw new AssertionError("there is no event of kind " + kind);
        };
    }
}
