package io.libraft;

/**
 * The result of an entry that {@link StateMachine#apply} does not accept. The caller gets a {@link
 * RefusedException}, and the group continues.
 *
 * <p>Like any result, it must be the same on all members. It undoes nothing, so check a command
 * before you change the state.
 *
 * @param message that of the caller's exception; it is cut after 4096 bytes of UTF-8
 */
public record Refusal(String message) implements EntryResult {}
