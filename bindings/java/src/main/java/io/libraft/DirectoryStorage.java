package io.libraft;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * The ready-made storage of the native half. {@link NativeNode} explains who owns the pointer. A
 * node uses the native object directly, without this class.
 */
final class DirectoryStorage implements Storage {
    static {
        NativeLibrary.load();
    }

    private static final byte[] NOTHING = {};

    private final long pointer;

    DirectoryStorage(Path directory) {
        byte[] path = FlatWriter.path(directory, "directory");
        pointer = FlatReader.answer(Blocking.call(() -> open(path))).readLong();
        own(pointer);
    }

    long pointer() {
        return pointer;
    }

    @Override
    public void put(String name, byte[] data) {
        call(StorageBridge.PUT, name, LibraftException.required(data, "data"));
    }

    @Override
    public Optional<byte[]> get(String name) {
        return Optional.ofNullable(call(StorageBridge.GET, name, NOTHING))
                .map(FlatReader::readRest);
    }

    @Override
    public void remove(String name) {
        call(StorageBridge.REMOVE, name, NOTHING);
    }

    @Override
    public List<String> list(String prefix) {
        FlatReader reader = call(StorageBridge.LIST, prefix, NOTHING);
        List<String> names = new ArrayList<>();
        while (reader.hasMore()) {
            names.add(reader.readText());
        }
        return names;
    }

    @Override
    public void sync() {
        call(StorageBridge.SYNC, "", NOTHING);
    }

    private FlatReader call(int what, String name, byte[] content) {
        LibraftException.required(name, "name");
        byte[] flatName = new FlatWriter(4 + name.length()).writeText(name, "name").finish();
        return FlatReader.answer(Blocking.call(() -> call(pointer, what, flatName, content)));
    }

    private static native byte[] open(byte[] directory);

    private native void own(long pointer);

    private native byte[] call(long pointer, int what, byte[] name, byte[] content);
}
