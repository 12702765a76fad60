package io.libraft;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;

/** Encodes arguments by what they are. The native half checks whether a call accepts them. */
final class ValueWriter {
    /** What must stay reachable for as long as the native half uses the values. */
    final List<Object> referenced = new ArrayList<>();

    private final Callbacks callbacks;
    private ByteBuffer out = Bytes.allocate(128);

    /** {@code callbacks} keeps the storages in options. It may be null if there are none. */
    ValueWriter(Callbacks callbacks) {
        this.callbacks = callbacks;
    }

    ValueWriter writeAll(Object... values) {
        for (Object value : values) {
            write(value);
        }
        return this;
    }

    ValueWriter write(Object value) {
        if (value == null) {
            tag(ValueTag.NOTHING);
        } else if (value instanceof byte[] bytes) {
            writeBytes(ValueTag.BYTES, bytes);
        } else if (value instanceof Number number) {
            tag(ValueTag.NUMBER).putLong(number.longValue());
        } else if (value instanceof Boolean flag) {
            tag(ValueTag.FLAG).put((byte) (flag ? 1 : 0));
        } else if (value instanceof String || value instanceof Path || value instanceof UUID) {
            writeBytes(ValueTag.TEXT, Bytes.of(value.toString(), "text"));
        } else if (value instanceof Duration duration) {
            writeMillis(millis(duration));
        } else if (value instanceof Object[] items) {
            beginList(items.length).writeAll(items);
        } else if (value instanceof Collection<?> items) {
            write(items.toArray());
        } else if (value instanceof Map<?, ?> options) {
            tag(ValueTag.MAP).putInt(options.size());
            options.forEach(this::writeOption);
        } else {
            writeOwn(value);
        }
        return this;
    }

    /** The items follow. */
    ValueWriter beginList(int count) {
        tag(ValueTag.LIST).putInt(count);
        return this;
    }

    /** The results of {@code apply} or {@code evaluate}: like {@link #write}, but quicker. */
    ValueWriter writeResults(Object[] results) {
        room(16L * results.length);
        beginList(results.length);
        for (Object result : results) {
            if (result instanceof byte[] bytes) {
                writeBytes(ValueTag.BYTES, bytes);
            } else if (result == null) {
                tag(ValueTag.NOTHING);
            } else if (result instanceof EntryResult.Answer answer) {
                writeBytes(ValueTag.BYTES, answer.bytes());
            } else {
                writeBytes(ValueTag.TEXT, refusal(result).getBytes(StandardCharsets.UTF_8));
            }
        }
        return this;
    }

    /** Results are no part of the state, so one of the wrong type need not stop the group. */
    private static String refusal(Object result) {
        if (result instanceof Refusal refusal) {
            return String.valueOf(refusal.message());
        }
        return "the entry was applied, but its result is a "
                + result.getClass().getTypeName()
                + ": return an EntryResult or a byte[] from apply";
    }

    ValueWriter writeFailure(ErrorCode code, String message) {
        tag(ValueTag.FAILURE).putInt(code.number());
        append(message.getBytes(StandardCharsets.UTF_8));
        return this;
    }

    byte[] finish() {
        return out.hasRemaining() ? Arrays.copyOf(out.array(), out.position()) : out.array();
    }

    /** Saturates: {@code Long.MAX_VALUE} means no limit. */
    static long millis(Duration duration) {
        return TimeUnit.MILLISECONDS.convert(duration);
    }

    private void writeOwn(Object value) {
        if (value instanceof Handle handle) {
            referenced.add(handle);
            tag(ValueTag.OBJECT).putLong(handle.key());
        } else if (value instanceof Options options) {
            write(options.values);
        } else if (value instanceof Encoded encoded) {
            writeBytes(ValueTag.ENCODED, encoded.bytes);
        } else if (value instanceof KeyRange range) {
            write(range.bounds());
        } else if (value instanceof QueryAnswer answer) {
            write(List.of(answer.formation(), answer.index()));
        } else if (value instanceof Relation relation) {
            write(relation.symbol);
        } else if (value instanceof Storage storage) {
            StorageBridge bridge = new StorageBridge(storage);
            referenced.add(bridge);
            write(bridge.handle);
        } else {
            throw LibraftException.invalid("no call takes a " + value.getClass().getName());
        }
    }

    private void writeOption(Object name, Object value) {
        append(name.toString().getBytes(StandardCharsets.UTF_8));
        write(value instanceof Storage storage ? callbacks.keep(storage) : value);
    }

    private void writeMillis(long millis) {
        if (millis == Long.MAX_VALUE) {
            tag(ValueTag.FOREVER);
        } else {
            tag(ValueTag.NUMBER).putLong(millis);
        }
    }

    private void writeBytes(byte tag, byte[] bytes) {
        tag(tag);
        append(bytes);
    }

    private void append(byte[] bytes) {
        room(4L + bytes.length).putInt(bytes.length).put(bytes);
    }

    /** Leaves room for a number. */
    private ByteBuffer tag(byte tag) {
        return room(1 + Long.BYTES).put(tag);
    }

    private ByteBuffer room(long count) {
        if (count > out.remaining()) {
            long doubled = Math.min(2L * out.capacity(), Bytes.LENGTH_MAX);
            out = Bytes.allocate(Math.max(out.position() + count, doubled)).put(out.flip());
        }
        return out;
    }
}
