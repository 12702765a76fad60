package io.libraft;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Writes the options that a program sets, each after its number. The native half has the defaults
 * of all others.
 */
final class OptionWriter {
    private final FlatWriter options = new FlatWriter(256);
    private final List<Storage> storages = new ArrayList<>();
    private Connector connector;

    void text(int number, String name, String value) {
        options.writeByte(number).writeText(LibraftException.required(value, name), name);
    }

    void texts(int number, String name, List<String> values) {
        int count = LibraftException.required(values, name).size();
        // A list that is refused must leave nothing in the options.
        FlatWriter list = new FlatWriter(256).writeInt(count);
        for (int at = 0; at < count; at++) {
            String item = "item " + (at + 1) + " of " + count + " in " + name;
            list.writeText(LibraftException.required(values.get(at), item), item);
        }
        options.writeByte(number).writeRaw(list.finish());
    }

    void path(int number, String name, Path value) {
        text(number, name, LibraftException.required(value, name).toString());
    }

    void flag(int number, String name, boolean value) {
        options.writeByte(number).writeByte(value ? 1 : 0);
    }

    void number(int number, String name, long value) {
        signedNumber(number, name, LibraftException.notNegative(value, name));
    }

    void signedNumber(int number, String name, long value) {
        options.writeByte(number).writeLong(value);
    }

    void duration(int number, String name, Duration value) {
        number(number, name, LibraftException.millis(value, name));
    }

    void initialMember(int number, long nodeId, String address) {
        LibraftException.required(address, "address");
        number(number, "nodeId", nodeId);
        options.writeText(address, "address");
    }

    /** Writes the position that the storage has in {@link #storages}. */
    void storage(int number, String name, Storage value) {
        storages.add(LibraftException.required(value, name));
        options.writeByte(number).writeInt(storages.size() - 1);
    }

    /** The storages in the options. Each node needs bridges of its own. */
    StorageBridge[] storages() {
        return storages.stream().map(StorageBridge::new).toArray(StorageBridge[]::new);
    }

    void connector(int number, String name, Connector value) {
        connector = LibraftException.required(value, name);
        options.writeByte(number);
    }

    /** A bridge to the connector in the options, or null. */
    ConnectorBridge connector() {
        return connector == null ? null : new ConnectorBridge(connector);
    }

    /** Repeats the options of {@code other}. {@code testing.OptionCopies} calls this by name. */
    void copyFrom(OptionWriter other) {
        options.writeRaw(other.finish());
        storages.addAll(other.storages);
        connector = other.connector;
    }

    byte[] finish() {
        return options.finish();
    }
}
