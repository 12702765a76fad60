import { toArgument } from './argument';
import { bridge } from './bridge';
import { unwrap } from './decoding';
import type { External } from './native';

/**
 * What a state machine of any kind adds if it wants to be woken.
 *
 * @experimental
 */
export interface WakingStateMachine {
  /** Read once, when the group starts. Anything but an {@link Alarm} is ignored. */
  readonly alarm: Alarm;
}

/**
 * The one time at which a state machine wants to be woken. The state machine keeps it in its
 * property `alarm`, and may set it at any time: also in its constructor, and in every callback.
 *
 * @experimental
 */
export class Alarm {
  /** @internal */
  readonly external: External = bridge.alarm();

  /**
   * Asks for an entry without data once the leader's clock has reached `timeMs`, in whole
   * milliseconds since the Unix epoch. A state machine that evaluates gets an empty request
   * instead. Either may be a tick late (`tickMs`), and needs feature level 3.
   *
   * Call it on every member, from the state: only the leader acts on it. The last call wins, and
   * `undefined` cancels. The time is cleared just before `restoreSnapshot`, and before `apply` gets
   * the entry or the effect that it has asked for.
   *
   * Throws `INVALID_ARGUMENT` for a time that is negative or not whole.
   */
  wakeAt(timeMs: number | undefined): void {
    unwrap(bridge.wakeAt(this.external, toArgument(timeMs)));
  }

  /** The time that it is set to, for tests of a state machine. */
  get timeMs(): number | undefined {
    return bridge.alarmTimeMs(this.external) ?? undefined;
  }
}
