package io.libraft;

import java.lang.invoke.MethodHandles;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The library's threads outlive a full heap: they catch {@link OutOfMemoryError}, pause, and repeat
 * the step, which must be idempotent. A handler must not allocate. The first use of a class, a
 * string literal, a lambda expression or a native method does.
 */
final class Shortage {
    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    private Shortage() {}

    /** Initializes what they need: a class that fails to initialize is unusable forever. */
    static void prepare() {
        LockSupport.parkNanos(0);
        caused(LibraftException.invalid(""));
        for (Class<?> needed :
                List.of(
                        Blocking.class,
                        EventKind.class,
                        MachineBridge.class,
                        MemberRole.class,
                        NativeHolder.class,
                        OptionalLong.class,
                        Role.class,
                        Watch.class)) {
            try {
                MethodHandles.lookup().ensureInitialized(needed);
            } catch (IllegalAccessException e) {
                throw new AssertionError(e);
            }
        }
    }

    /** The JDK wraps the error if it happens while a lambda expression is linked. */
    static boolean caused(Throwable error) {
        return error instanceof OutOfMemoryError
                || error instanceof VirtualMachineError && caused(error.getCause());
    }

    /** Pauses if a shortage caused the error, and otherwise throws it. */
    static void pauseAfter(Error error) {
        if (!caused(error)) {
            throw error;
        }
        LockSupport.parkNanos(PAUSE_NANOS);
    }
}
