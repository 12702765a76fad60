package io.libraft;

import java.lang.ref.WeakReference;
import java.nio.charset.StandardCharsets;

/**
 * Calls the program's factory for the native half: see {@code factory.rs}. A call that runs out of
 * memory fails like any other, and the catalog repeats it.
 */
final class FactoryBridge {
    private final GroupFactory factory;

    /** Weak, because the native half holds this bridge, and a forgotten node must be collected. */
    private final WeakReference<RunningGroups> groups;

    /** {@link MachineBridge} says what this is for. */
    private final ClassLoader contextClassLoader = Thread.currentThread().getContextClassLoader();

    FactoryBridge(GroupFactory factory, RunningGroups groups) {
        this.factory = factory;
        this.groups = new WeakReference<>(groups);
    }

    /** Called by the native half. {@code slot} is 0 for {@code delete}. */
    private byte[] call(byte[] input, long slot) {
        ClassLoader before = CallbackThread.enter(contextClassLoader);
        try {
            CatalogGroup group = CatalogGroup.read(new FlatReader(input));
            if (slot != 0) {
                start(group, slot);
            } else {
                groups().release(group.groupId());
                factory.delete(group);
            }
            return MachineBridge.DONE;
        } catch (Throwable error) {
            return failed(error);
        } finally {
            CallbackThread.leave(before);
        }
    }

    private void start(CatalogGroup group, long slot) throws Exception {
        GroupOptions options = new GroupOptions(group.groupId());
        StateMachine machine = factory.start(group, options);
        LibraftException.required(machine, "the state machine that start returns");
        MachineBridge bridge;
        byte[] written;
        StorageBridge[] storages;
        try {
            bridge = new MachineBridge(machine, group.groupId());
            written = options.write();
            storages = options.storages();
        } catch (Throwable error) {
            machine.destroy();
            throw error;
        }
        // From here on, the native half destroys the state machine.
        byte[] answer = supply(slot, written, storages, bridge, bridge.kind(), bridge.quick());
        long callsMax = FlatReader.answer(answer).readLong();
        groups().announce(group.groupId(), new CallLimit(group.groupId(), callsMax, bridge));
    }

    private RunningGroups groups() {
        RunningGroups found = groups.get();
        if (found == null) {
            throw LibraftException.rejected(ErrorCode.CLOSED, "the node is closing");
        }
        return found;
    }

    private static byte[] failed(Throwable error) {
        try {
            byte[] text = StackTrace.of(error).getBytes(StandardCharsets.UTF_8);
            return new FlatWriter(1 + text.length).writeByte(1).writeRaw(text).finish();
        } catch (Throwable worse) {
            return MachineBridge.NO_MEMORY;
        }
    }

    private static native byte[] supply(
            long slot,
            byte[] options,
            StorageBridge[] storages,
            MachineBridge bridge,
            int kind,
            boolean quick);
}
