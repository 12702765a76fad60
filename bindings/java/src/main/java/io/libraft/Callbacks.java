package io.libraft;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/**
 * The storages of a node, and what its callbacks have thrown. The native half refers to this, so it
 * must not refer to the {@link Context}: a closed node would never be collected.
 */
final class Callbacks {
    private static final int TRACE_CHARS_MAX = 16_384;
    private static final int THROWN_MAX = 64;

    private record Thrown(Throwable error, String trace) {}

    private final Map<Storage, StorageBridge> storages = new IdentityHashMap<>();

    /** The newest first. */
    private final Deque<Thrown> thrown = new ArrayDeque<>();

    /** Keeps a storage for as long as the node may use it. */
    synchronized Handle keep(Storage storage) {
        return storages.computeIfAbsent(storage, StorageBridge::new).handle;
    }

    /** Encodes an exception as an answer, and remembers it for {@link #causeOf}. */
    byte[] failed(Throwable wrapper) {
        Throwable error = unwrap(wrapper);
        String trace = traceOf(error);
        synchronized (this) {
            thrown.addFirst(new Thrown(error, withoutNames(trace)));
            if (thrown.size() > THROWN_MAX) {
                thrown.removeLast();
            }
        }
        return new ValueWriter(null).writeFailure(ErrorCode.IO, trace).finish();
    }

    /** The exception whose stack trace the message of an error quotes, or null. */
    synchronized Throwable causeOf(String message) {
        String quoting = thrown.isEmpty() ? message : withoutNames(message);
        for (Thrown candidate : thrown) {
            if (quoting.contains(candidate.trace)) {
                return candidate.error;
            }
        }
        return null;
    }

    /** The native half respells names in backticks. */
    private static String withoutNames(String text) {
        return text.replaceAll("`\\w+`", "");
    }

    static Throwable unwrap(Throwable error) {
        boolean wraps = error instanceof CompletionException || error instanceof ExecutionException;
        return wraps && error.getCause() != null ? unwrap(error.getCause()) : error;
    }

    static String traceOf(Throwable error) {
        try {
            StringWriter text = new StringWriter();
            error.printStackTrace(new PrintWriter(text, true));
            String trace = text.toString().stripTrailing();
            return trace.substring(0, Math.min(trace.length(), TRACE_CHARS_MAX));
        } catch (RuntimeException broken) {
            // The methods of the exception are code of the program, too.
            return error.getClass().getName();
        }
    }
}
