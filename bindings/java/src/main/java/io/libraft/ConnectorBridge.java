package io.libraft;

import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;

/** Calls the program's connector for the native half: see {@code connector.rs}. */
final class ConnectorBridge {
    private final Connector connector;

    /** {@link MachineBridge} says what this is for. */
    private final ClassLoader contextClassLoader = Thread.currentThread().getContextClassLoader();

    ConnectorBridge(Connector connector) {
        this.connector = connector;
    }

    /** Closes a channel, and returns a descriptor of its connection, which the caller owns. */
    static int detach(SocketChannel channel, String name) {
        LibraftException.required(channel, name);
        try {
            if (channel.getClass().getModule() != SocketChannel.class.getModule()) {
                throw LibraftException.invalid(name + " is not one of the JDK's own channels");
            }
            // The JDK shuts the connection down when it closes such a channel.
            if (channel.isRegistered()) {
                throw LibraftException.invalid(
                        name + " is registered with a selector: cancel its key, and select again");
            }
            return FlatReader.answer(NativeNode.duplicate(channel)).readInt();
        } finally {
            try {
                channel.close();
            } catch (IOException ignored) {
                // The system releases the descriptor in any case.
            }
        }
    }

    /** Called by the native half. Returns a zero and a descriptor, or a one and a text. */
    private byte[] call(long nodeId, byte[] address) {
        ClassLoader before = CallbackThread.enter(contextClassLoader);
        FlatWriter answer = new FlatWriter(16);
        try {
            String text = new String(address, StandardCharsets.UTF_8);
            int descriptor = detach(connector.connect(nodeId, text), "what it returns");
            return answer.writeByte(0).writeInt(descriptor).finish();
        } catch (Throwable error) {
            // Without the stack trace: a peer that is down is no defect of the program.
            byte[] text = error.toString().getBytes(StandardCharsets.UTF_8);
            return answer.writeByte(1).writeBytes(text).finish();
        } finally {
            CallbackThread.leave(before);
        }
    }
}
