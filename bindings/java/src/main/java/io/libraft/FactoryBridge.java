package io.libraft;

/** Calls the program's factory for the native half: see {@code factory.rs}. */
final class FactoryBridge extends Callback {
    private static final int DELETE = 2;

    private final GroupFactory factory;
    private final Callbacks callbacks;

    FactoryBridge(GroupFactory factory, Callbacks callbacks) {
        this.factory = LibraftException.required(factory, "factory");
        this.callbacks = callbacks;
    }

    @Override
    byte[] serve(int kind, long request, byte[] input) throws Exception {
        CatalogGroup group = CatalogGroup.read(reader(input));
        if (kind == DELETE) {
            factory.delete(group);
            return DONE;
        }
        GroupOptions options = new GroupOptions(group.groupId());
        Object start = MachineBridge.start(factory.start(group, options), options, callbacks);
        return new ValueWriter(callbacks).write(start).finish();
    }

    @Override
    byte[] failed(Throwable error) {
        return callbacks.failed(error);
    }
}
