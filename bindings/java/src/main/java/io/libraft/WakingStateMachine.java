package io.libraft;

/**
 * A state machine of any kind that asks to be woken at a time. Experimental: this may change in any
 * release.
 */
public interface WakingStateMachine extends StateMachine {

    /**
     * The alarm with which it asks. Asked once, when the group starts.
     *
     * @return the alarm that it keeps in a field, and shares with no other state machine
     */
    Alarm alarm();
}
