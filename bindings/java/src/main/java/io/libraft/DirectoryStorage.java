package io.libraft;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** The ready-made storage. A node uses the native object directly, without these methods. */
final class DirectoryStorage extends NativeObject implements Storage {
    DirectoryStorage(Path directory) {
        super(
                Threads.unpinned(() -> Native.call("Storage.open_directory", directory))
                        .readHandle());
    }

    @Override
    public void put(String name, byte[] data) {
        call("Storage.put", ValueReader::readVoid, name, data);
    }

    @Override
    public Optional<byte[]> get(String name) {
        return call("Storage.get", in -> in.readOptional(ValueReader::readBytes), name);
    }

    @Override
    public void remove(String name) {
        call("Storage.remove", ValueReader::readVoid, name);
    }

    @Override
    public List<String> list(String prefix) {
        return call("Storage.list", in -> in.readList(ValueReader::readString), prefix);
    }

    @Override
    public void sync() {
        call("Storage.sync", ValueReader::readVoid);
    }

    private <T> T call(String name, Function<ValueReader, T> read, Object... arguments) {
        return handle.submitPrivately(name, read, arguments).blockEvenInCallback();
    }
}
