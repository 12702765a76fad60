import { toArgument, type Bytes } from './argument';
import { bridge } from './bridge';
import { call, checkRecord, perform, type Begin, type CallOptions } from './call';
import type { Completion } from './columns';
import type { LibraftError } from './error';
import type { ProposeOptions } from './generated';
import { GroupCalls } from './generated/calls';
import { register } from './handle';
import { withSignal, type Events, type QueryWatch } from './iterators';
import type { External } from './native';
import { collectProposal, toBatch, toPayload } from './proposals';

/**
 * A group that was started on this node.
 *
 * A call fails with `BUSY` if too many are pending, and with `CLOSED`, `STOPPED` or the group's
 * failure if the group is out of service. Unless it says otherwise, its default timeout is
 * `proposalTimeoutMs`.
 *
 * You may call every method in a callback, too. But never await `propose` in `apply`: the proposal
 * waits for the next `apply`, which waits for this one.
 */
export class Group extends GroupCalls {
  /**
   * Proposes one entry, which is copied. Any member may be asked: a follower sends the proposal to
   * the leader. Resolves once the entry is committed and applied on this node, with the result that
   * `apply` returned here.
   *
   * A change of leadership delays a proposal, but does not make it fail. If the promise rejects,
   * check the `outcome` of the error:
   *
   * - `'rejected'`: the proposal had no effect. Propose it again if `retriable` is true. `BUSY`
   *   means that too much is pending: wait for other proposals to complete, or for `waitForRoom`.
   * - `'unknown'`, as with `TIMEOUT`, `OUTCOME_LOST` and an abort: the entry may have been applied,
   *   or may still be. Propose it again only if it has an `idempotencyKey`.
   *
   * An entry that makes `apply` fail stops the group on **every** member, and again after each
   * restart, because all members apply the same entries. So let `apply` return a `Refusal` for a
   * bad command: this then rejects with `ENTRY_REFUSED`, and the outcome `'applied'`.
   */
  propose(data: Bytes, options?: ProposeOptions & CallOptions): Promise<Completion> {
    if (options === undefined) return collectProposal(this.external, data);
    if (isOnlyIdempotent(options)) return collectProposal(this.external, data, true);
    return proposeWith(this.external, data, options);
  }

  /**
   * Proposes entries in one call, in order. Either all are accepted, or this rejects.
   *
   * Resolves when all are done, with a {@link Completion} or a {@link LibraftError} for each. Check
   * each one: some may fail while others succeed, for example with `BUSY` when the leader is
   * overloaded.
   */
  proposeBatch(
    entries: readonly Bytes[],
    options?: CallOptions,
  ): Promise<(Completion | LibraftError)[]> {
    return perform(
      (call, limits) => bridge.proposeBatch(call, this.external, ...toBatch(entries), limits),
      options,
    );
  }

  // Reads are as frequent as proposals, so many results share one delivery.
  override async readIndex(options?: CallOptions): Promise<bigint> {
    const begin: Begin = (call, limits) => bridge.readIndex(call, this.external, limits);
    return (await perform<Completion>(begin, options)).index;
  }

  /**
   * The group's events from now on, until it stops. An aborted signal makes their loop throw. To
   * track the leader, call this first and then read the status: no change is missed in between.
   */
  override events(options?: Pick<CallOptions, 'signal'>): Events {
    return withSignal(() => super.events(), options);
  }

  /** Follows the answer to a query, on this node. An aborted signal makes its loop throw. */
  override watch(data: Bytes, options?: Pick<CallOptions, 'signal'>): QueryWatch {
    return withSignal(() => super.watch(data), options);
  }

  /** Whether both refer to the same start of a group. Each lookup returns a new object. */
  equals(other: Group): boolean {
    return call('Group.equals', [this, other]);
  }
}

register(Group);

function isOnlyIdempotent(options: ProposeOptions): boolean {
  return options?.idempotent === true && Object.keys(options).join() === 'idempotent';
}

async function proposeWith(group: External, data: Bytes, options: CallOptions) {
  const { timeoutMs, signal, ...own } = checkRecord(options);
  const begin: Begin = (call, limits) =>
    bridge.propose(call, group, toPayload(data), limits, toArgument(own));
  return await perform<Completion>(begin, { timeoutMs, signal });
}
