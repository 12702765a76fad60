/**
 * Below feature level 3, every member runs the commands on its own object. Some of them may be
 * 1.0.0-rc.2, so what runs, what is refused and what a snapshot holds must never change here.
 *
 * @internal
 */

import { createHash } from 'node:crypto';
import type { Entry } from '../columns';
import { LibraftError } from '../error';
import { fromJson, load, toJson } from '../plain';
import { Refusal } from '../results';
import { keyOf, type Mark } from './class';
import { contextAs, type Context } from './context';
import { briefly } from './errors';
import { argumentsOf, NO_CALL, takesMore } from './methods';

/** Runs a command, or returns its refusal. */
export function execute(object: any, marks: Map<string, Mark>, entry: Entry): string | Refusal {
  const call = fromJson(entry.data) ?? {};
  const args = argumentsOf(call);
  const isStamped = [call.time_ms, call.seed].every((it) => Number.isSafeInteger(it) && it >= 0);
  if (!args || !isStamped) return new Refusal(NO_CALL);
  const mark = marks.get(keyOf(call.method));
  const name = JSON.stringify(call.method.slice(0, 100));
  // An older program, which lacks the command, gives the same refusal.
  if (!(mark?.isCommand && mark.version <= entry.machineVersion)) {
    return new Refusal(`there is no command ${name} in version ${entry.machineVersion}`);
  }
  const method = object[mark.name];
  if (args.length !== method.length && !takesMore(method, args.length)) {
    return new Refusal(`the arguments do not fit ${name}. An optional parameter needs a default`);
  }
  try {
    const context = contextOf(entry, call.time_ms, call.seed);
    const value = contextAs(context, () => method.apply(object, args));
    return toJson({ value }, `the result of ${mark.name}`);
  } catch (error) {
    if (isLocal(error)) throw error;
    return toJson({ error: briefly(error) }, '');
  }
}

function contextOf(entry: Entry, timeMs: number, seed: number): Context {
  let draws = 0;
  const random = () =>
    createHash('sha256').update(`${seed}/${draws++}`).digest().readUIntBE(0, 6) / 2 ** 48;
  const noTimers = () => {
    throw new TypeError('timers need feature level 3: upgrade libraft on all members');
  };
  const timers = { callAt: noTimers, callLater: noTimers, cancel: noTimers };
  return { index: entry.index, timeMs, machineVersion: entry.machineVersion, random, ...timers };
}

/** Whether another member may execute the same command without this error. */
function isLocal(error: any): boolean {
  // V8 has no codes for these.
  const exhausted = /call stack size|allocation failed|Invalid string length|maximum size/;
  if (error instanceof RangeError && exhausted.test(error.message)) return true;
  if (['ERR_MEMORY_ALLOCATION_FAILED', 'MODULE_NOT_FOUND'].includes(error?.code)) return true;
  return error instanceof LibraftError || (error instanceof Error && 'errno' in error);
}

/** Loads a default snapshot into a new object. Returns the names that its constructor had set. */
export function restoreDefault(object: any, snapshot: Buffer): string[] {
  const lines = [];
  for (let start = 0, end; (end = snapshot.indexOf('\n', start)) >= 0; start = end + 1) {
    lines.push(snapshot.toString('utf8', start, end));
  }
  const initial = Object.entries(object);
  const names = load(object, lines);
  const known = [...names, ...Object.keys(object)];
  // A property that is new in this version keeps its initial value. A deleted one does not.
  for (const [name, value] of initial) if (!known.includes(name)) object[name] = value;
  return names;
}
