package io.libraft;

/** The data of an exception. The leader, the problem and the cause may be null. */
record ErrorDetails(
        ErrorCode code,
        Outcome outcome,
        boolean retriable,
        String message,
        Leader leader,
        Problem problem,
        Throwable cause) {}
