package io.libraft;

import java.time.Duration;
import java.util.Optional;

/**
 * A failed call: the subclass says what to do next, and {@link #code} names the cause.
 *
 * <p>Methods that return a {@code CompletableFuture} never throw. Instead, their futures fail, with
 * this exception as the cause of the {@code ExecutionException} or {@code CompletionException}. All
 * other methods throw it. It is unchecked, because most programs get it from a future, which cannot
 * throw checked exceptions. For the calls of a {@link Store}, {@link Pending#await} throws it. Any
 * method may throw {@link OutOfMemoryError}; one that returns a future has then made no call.
 *
 * <p>If a callback of the state machine threw an exception, that is the {@linkplain #getCause()
 * cause}.
 */
public abstract class LibraftException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The cause. */
    private final ErrorCode code;

    /** The outcome of the call. */
    private final Outcome outcome;

    /** Whether the same call can succeed later. */
    private final boolean retriable;

    private final transient Leader leader;

    LibraftException(ErrorDetails details) {
        super(details.message(), details.cause());
        code = details.code();
        outcome = details.outcome();
        retriable = details.retriable();
        leader = details.leader();
    }

    /**
     * The cause, the same in every language.
     *
     * @return the code
     */
    public ErrorCode code() {
        return code;
    }

    /**
     * The outcome of the call.
     *
     * @return whether it had no effect, or may have had one
     */
    public Outcome outcome() {
        return outcome;
    }

    /**
     * What happened, to what, and what to do about it. The message is human-readable: do not parse
     * it.
     *
     * @return the same as {@link #getMessage()}
     */
    public String message() {
        return getMessage();
    }

    /**
     * Whether the same call can succeed later, and cannot apply anything twice.
     *
     * @return true if the call had no effect and its cause is temporary
     */
    public boolean retriable() {
        return retriable;
    }

    /**
     * The leader, if this error is about leadership and the leader is known.
     *
     * @return the leader
     */
    public Optional<Leader> leader() {
        return Optional.ofNullable(leader);
    }

    /** The same error, with the stack trace of the calling thread. */
    LibraftException onThisThread() {
        return code.exception(
                new ErrorDetails(code, outcome, retriable, getMessage(), leader, getCause()));
    }

    /** Reads an error that {@code error.rs} wrote. */
    static LibraftException read(FlatReader reader) {
        return read(reader, reader.machine());
    }

    /**
     * Reads the error of a failed call, and records that the group's failure has been reported.
     */
    static LibraftException readOfCall(FlatReader reader, MachineBridge machine) {
        LibraftException error = read(reader, machine);
        if (machine != null) {
            machine.reported(error.code);
        }
        return error;
    }

    private static LibraftException read(FlatReader reader, MachineBridge machine) {
        ErrorCode code = ErrorCode.of(reader.readInt());
        Outcome outcome = Outcome.of(reader.readInt());
        boolean retriable = reader.readBoolean();
        String message = reader.readText();
        Leader leader = reader.readOptional(Leader::read).orElse(null);
        Throwable cause = machine == null ? null : machine.thrown(code);
        return code.exception(new ErrorDetails(code, outcome, retriable, message, leader, cause));
    }

    static LibraftException rejected(ErrorCode code, String message) {
        boolean retriable = code == ErrorCode.BUSY || code == ErrorCode.NO_SPACE;
        return code.exception(
                new ErrorDetails(code, Outcome.REJECTED, retriable, message, null, null));
    }

    static LibraftException invalid(String message) {
        return rejected(ErrorCode.INVALID_ARGUMENT, message);
    }

    /** Rejects null like any other invalid argument. */
    static <T> T required(T value, String name) {
        if (value == null) {
            throw invalid("`" + name + "` is null");
        }
        return value;
    }

    static long millis(Duration value, String name) {
        try {
            return notNegative(required(value, name).toMillis(), name);
        } catch (ArithmeticException e) {
            throw invalid("`" + name + "` is " + value + ": that is too long");
        }
    }

    /** For the timeout of a wait: one that is too long to count means no limit. */
    static long timeoutMillis(Duration timeout) {
        Duration longest = Duration.ofMillis(Long.MAX_VALUE);
        return required(timeout, "timeout").compareTo(longest) > 0
                ? Long.MAX_VALUE
                : millis(timeout, "timeout");
    }

    static long notNegative(long value, String name) {
        if (value < 0) {
            throw invalid("`" + name + "` is " + value + ", but must not be negative");
        }
        return value;
    }
}
