/** The parts of a transaction, and its result. */

import type { CallOptions } from '../abort';
import { invalidArgument } from '../error';
import { withJson } from '../json';
import { toBytes, toId, type Id } from '../options';
import { kindOf } from '../results';
import { toPage, type Page } from './item';
import { Lease } from './lease';
import { Lock } from './lock';
import { checkOptions, checkRange, TYPES } from './options';
import type { Bytes, KeyRange, PutOptions, ReadOptions, WriteOptions } from './options';

/**
 * An atomic "if, then, else". All of its changes get the same revision. If one operation fails, the
 * transaction changes nothing. Each list may have 128 elements.
 */
export interface Txn extends WriteOptions {
  /** The transaction succeeds if all of these hold. */
  compares?: readonly Compare[] | undefined;
  /**
   * Executed in order if it succeeds. Later operations see the effects of earlier ones. No key may
   * be written twice.
   */
  then?: readonly Operation[] | undefined;
  /** Executed instead if it does not succeed. */
  otherwise?: readonly Operation[] | undefined;
}

/** The result of a {@link Txn}. */
export interface TxnResult {
  /** Whether all comparisons held. */
  succeeded: boolean;
  /** One for each operation of the branch that was executed. */
  results: OperationResult[];
  /** The revision of the store after the transaction. */
  revision: bigint;
}

/** The result of an {@link Operation}. Those on ranges have the kinds `'get'` and `'delete'`. */
export type OperationResult =
  | {
      kind: 'get';
      /** The items. */
      page: Page;
    }
  | { kind: 'put' }
  | {
      kind: 'delete';
      /** How many keys were deleted. */
      count: number;
    }
  | {
      kind: 'increment';
      /** The new value. */
      value: bigint;
    };

/** The operator of a {@link Compare}. The field of the key is its left operand. */
export type Relation = '==' | '!=' | '<' | '>';

const RELATIONS: unknown[] = ['==', '!=', '<', '>'];

/**
 * A condition on one key, such as `Compare.version('a', '>', 3)`. As in etcd, the numbers of a key
 * that does not exist are 0, and every comparison of its value is false. Byte arrays are read when
 * the transaction is sent.
 */
export class Compare {
  readonly #native: object;

  private constructor(key: Bytes, field: string, relation: Relation, operand: object) {
    if (!RELATIONS.includes(relation)) {
      const known = RELATIONS.join(' ');
      throw invalidArgument(`the relation must be one of ${known}, not ${kindOf(relation)}`);
    }
    this.#native = { key: toBytes('the key', key), field, relation, ...operand };
  }

  /** Holds if the key exists. */
  static exists(key: Bytes): Compare {
    return Compare.version(key, '>', 0n);
  }

  /** Holds if the key does not exist. */
  static absent(key: Bytes): Compare {
    return Compare.version(key, '==', 0n);
  }

  /** Compares the key's value, as bytes. */
  static value(key: Bytes, relation: Relation, value: Bytes): Compare {
    return new Compare(key, 'value', relation, { value: toBytes('the value', value) });
  }

  /** Compares how many times the key was put since it was created. */
  static version(key: Bytes, relation: Relation, version: Id): Compare {
    return new Compare(key, 'version', relation, { number: toId('the version', version) });
  }

  /** Compares the revision that created the key. */
  static createRevision(key: Bytes, relation: Relation, revision: Id): Compare {
    return new Compare(key, 'createRevision', relation, { number: toId('the revision', revision) });
  }

  /** Compares the revision that last modified the key. */
  static modRevision(key: Bytes, relation: Relation, revision: Id): Compare {
    return new Compare(key, 'modRevision', relation, { number: toId('the revision', revision) });
  }

  /** Compares the id of the key's lease, which is 0 if it has none. */
  static lease(key: Bytes, relation: Relation, lease: Lease | Lock | Id): Compare {
    return new Compare(key, 'lease', relation, { number: toLeaseId(lease) });
  }

  /** @internal */
  static native(given: unknown): object {
    if (given instanceof Object && #native in given) return given.#native;
    throw invalidArgument(`a comparison must be made by \`Compare\`, not be ${kindOf(given)}`);
  }
}

/** One step of a transaction. Byte arrays are read when the transaction is sent. */
export class Operation {
  readonly #native: object;

  private constructor(native: { kind: OperationResult['kind']; [field: string]: unknown }) {
    // In JavaScript, programs can call private constructors.
    if (typeof native?.kind !== 'string') {
      throw invalidArgument('an operation is not made by `new`, but by `Operation.put` and others');
    }
    this.#native = native;
  }

  /** Reads one key. */
  static get(key: Bytes): Operation {
    return new Operation({ kind: 'get', query: { key: toBytes('the key', key) } });
  }

  /** Reads a range. */
  static range(query: KeyRange & ReadOptions): Operation {
    return new Operation({ kind: 'get', query: checkRange('a read', query, TYPES.read) });
  }

  /** Creates or replaces a key. */
  static put(key: Bytes, value: Bytes, options: PutOptions = {}): Operation {
    const lease = toLeaseId(checkOptions('put', options, TYPES.put).lease ?? 0n);
    const bytes = { key: toBytes('the key', key), value: toBytes('the value', value) };
    return new Operation({ kind: 'put', ...bytes, lease });
  }

  /** Deletes one key. */
  static delete(key: Bytes): Operation {
    return new Operation({ kind: 'delete', query: { key: toBytes('the key', key) } });
  }

  /** Deletes a range. */
  static deleteRange(range: KeyRange): Operation {
    return new Operation({ kind: 'delete', query: checkRange('deleteRange', range, TYPES.none) });
  }

  /**
   * Adds to a value that is a signed 64-bit integer in decimal text. A key that does not exist
   * counts as 0. The key keeps its lease.
   */
  static increment(key: Bytes, amount: bigint | number = 1): Operation {
    const exact = Number.isSafeInteger(amount) ? BigInt(amount) : amount;
    if (typeof exact !== 'bigint' || BigInt.asIntN(64, exact) !== exact) {
      throw invalidArgument(`the amount must be a signed 64-bit integer, not ${kindOf(amount)}`);
    }
    return new Operation({ kind: 'increment', key: toBytes('the key', key), amount: exact });
  }

  /** @internal */
  static native(given: unknown): object {
    if (given instanceof Object && #native in given) return given.#native;
    throw invalidArgument(`an operation must be made by \`Operation\`, not be ${kindOf(given)}`);
  }
}

/** @internal What the native half gets, and the signal. */
export function checkTxn(given: Txn): CallOptions & Record<string, unknown> {
  const txn = checkOptions('txn', given, TYPES.txn);
  // Unlike `map`, `Array.from` visits the holes of an array.
  return {
    compares: Array.from(txn.compares ?? [], Compare.native),
    then: Array.from(txn.then ?? [], Operation.native),
    otherwise: Array.from(txn.otherwise ?? [], Operation.native),
    idempotencyKey: txn.idempotencyKey,
    signal: txn.signal,
  };
}

/** @internal */
export function toTxnResult(done: TxnResult): TxnResult {
  for (const result of done.results) {
    if (result.kind === 'get') toPage(result.page);
    if (result.kind === 'increment') withJson(result);
  }
  return withJson(done);
}

/** @internal */
export function toLeaseId(lease: unknown): bigint {
  if (lease instanceof Lease) return lease.id;
  if (lease instanceof Lock) return lease.leaseId;
  return toId('a lease that is neither a Lease nor a Lock', lease);
}
