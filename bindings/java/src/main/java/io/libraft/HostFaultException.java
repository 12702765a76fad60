package io.libraft;

import java.nio.file.ReadOnlyFileSystemException;

/**
 * Throw this in {@link EvaluatingStateMachine#evaluate} if this host is to blame, and not the
 * request. The group stops on this node as if {@code apply} had failed, and the next leader
 * evaluates the requests. Experimental: this may change in any release.
 *
 * <p>An {@link OutOfMemoryError} and a {@link ReadOnlyFileSystemException} count as one, also as
 * the cause of another exception. An {@code IOException} does not, since it has no code that tells
 * a full or broken disk from a wrong path: wrap it in this.
 */
public class HostFaultException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** Ends a cycle of causes. */
    private static final int CAUSES_MAX = 8;

    /**
     * Makes one without a cause.
     *
     * @param message what is wrong with this host
     */
    public HostFaultException(String message) {
        super(message);
    }

    /**
     * Makes one with a cause.
     *
     * @param message what is wrong with this host
     * @param cause what has failed
     */
    public HostFaultException(String message, Throwable cause) {
        super(message, cause);
    }

    static boolean isHostFault(Throwable error) {
        Throwable cause = error;
        for (int depth = 0; cause != null && depth < CAUSES_MAX; depth++) {
            if (cause instanceof HostFaultException
                    || cause instanceof OutOfMemoryError
                    || cause instanceof ReadOnlyFileSystemException) {
                return true;
            }
            cause = cause.getCause();
        }
        return false;
    }
}
