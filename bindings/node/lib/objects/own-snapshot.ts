/**
 * An object with its own `saveSnapshot` and `restoreSnapshot`. Its snapshot is its only record.
 *
 * @internal
 */

import { Readable, Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import type { SnapshotInfo } from '../machine';
import type { Draft } from './native';
import { UnreadableError, type Purpose } from './record';
import { WHOLE, type Layout } from './transaction';

const SNAPSHOT = 'snapshot';
/** It gives each byte a character of its own, so a small change is a small difference. */
const ENCODING = 'latin1';

export async function saveOwn(object: any): Promise<Buffer> {
  const chunks: Buffer[] = [];
  const writable = new Writable({
    write(chunk, _, done) {
      chunks.push(Buffer.from(chunk));
      done();
    },
  });
  await object.saveSnapshot(Object.assign(writable, { isComparison: false, cancelled: false }));
  await finished(writable.end());
  return Buffer.concat(chunks);
}

export async function restoreOwn(object: any, bytes: Buffer, given?: SnapshotInfo): Promise<void> {
  const info = given ?? { index: 0n, term: 0n, bytes: bytes.length };
  const readable = Readable.from([bytes], { objectMode: false });
  await object.restoreSnapshot(Object.assign(readable, { info, cancelled: false }));
}

/** Such an object cannot be copied. So all methods run on the one instance, restored if need be. */
export class SnapshotLayout implements Layout {
  readonly #draft: Draft;
  readonly #instance: object;
  #initial: Buffer | undefined;
  /** The record that the instance is known to equal. */
  #held: string | undefined;

  constructor(draft: Draft, instance: object) {
    this.#draft = draft;
    this.#instance = instance;
  }

  async create(): Promise<object> {
    this.#held = undefined;
    if (this.#initial) await restoreOwn(this.#instance, this.#initial);
    else this.#initial = await saveOwn(this.#instance);
    return this.#instance;
  }

  async store(object: object): Promise<void> {
    this.#held = (await saveOwn(object)).toString(ENCODING);
    this.#draft.put(WHOLE, SNAPSHOT, this.#held);
  }

  /** Its properties are its own business. */
  initialise(): void {}

  async run(work: (object: any) => string, purpose: Purpose): Promise<string> {
    const text = this.#draft.get(WHOLE, SNAPSHOT);
    if (text === null) throw new UnreadableError('the state is records: remove saveSnapshot()');
    const isCurrent = text === this.#held;
    this.#held = undefined;
    if (!isCurrent) await restoreOwn(this.#instance, Buffer.from(text, ENCODING));
    const result = work(this.#instance);
    if (purpose !== 'query') await this.store(this.#instance);
    return result;
  }
}
