/**
 * The records of a replicated object: see `src/objects.rs`.
 *
 * @internal
 */

import type { External } from '../native';

export type Outcome = 'returned' | 'raised' | 'queried' | 'refused' | 'not yet';

export type Step =
  | [index: number, timeMs: number, call: string, isTimer: boolean]
  | [index: number, timeMs: number, lacks: string[], version: number];

/** What the running step or query reads and changes. */
export interface Draft {
  get(table: string, identity: string): string | null;
  has(table: string, identity: string): boolean;
  count(table: string): number;
  next(table: string, after: number): [position: number, identity: string] | null;
  put(table: string, identity: string, value: string): void;
  remove(table: string, identity: string): boolean;
  replace(table: string, records: [identity: string, value: string][]): void;
  schedule(timeMs: number, call: string): number;
  cancel(timer: number): boolean;
}

export interface NativeObject extends Draft {
  shared(): External;
  hasBegun(): boolean;
  hasParts(): boolean;
  setUnconverted(attributes: string[]): void;
  apply(index: number, effect: Uint8Array): void;
  snapshot(): { nextChunk(): Buffer | null; release(): void };
  restore(loader: Loader): void;
  beginQuery(data: Uint8Array): string | string[] | null;
  endQuery(result: string): string;
  passQueryOn(why: string): string;
  beginBatch(requests: readonly Uint8Array[], timeMs: number, index: number, term: number): void;
  nextStep(): Step | null;
  endStep(outcome: Outcome, text: string): void;
  endBatch(): [results: (string | [refusal: string])[], effect: Buffer];
}

interface Loader {
  magic(): Buffer;
  push(chunk: Uint8Array): void;
}

export const addon: {
  NativeObject: new (alarm: External, min: number, max: number, names: string[]) => NativeObject;
  NativeObjectLoader: new () => Loader;
  allowTestClock(): void;
} = require('../binding.js');
