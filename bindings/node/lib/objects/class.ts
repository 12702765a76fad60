/** What a class declares in its static fields. */

import { invalidArgument } from '../error';

/** A class that names its methods in static fields. Those of its base classes count too. */
export interface MarkedClass<T = object> {
  readonly prototype: T;
  /** They change the object. Each runs on the leader, and has an effect only if it returns. */
  readonly commands?: readonly string[];
  /** They change nothing. One member runs each, after all completed commands. */
  readonly queries?: readonly string[];
  /**
   * The classes whose instances may be stored, sent or thrown. They are known by their names, and
   * are constructed without arguments to find their fields.
   */
  readonly types?: readonly Function[];
  /** Frozen objects that keep their identity, as in `{ Status }`. They are known by their paths. */
  readonly constants?: object;
  /** Methods that each run once on an older state, by consecutive numbers. */
  readonly migrations?: Readonly<Record<number, string>>;
  /** Stores the object as one record. It may then share objects, but each call decodes it all. */
  readonly oneRecord?: boolean;
  /** Below feature level 3, the `machineVersion` that has introduced a command. */
  readonly machineVersions?: Readonly<Record<string, number>>;
}

/** @internal */
export type Mark = { name: string; isCommand: boolean; version: number };

/** @internal `add_item` and `addItem` are the same name. */
export const keyOf = (name: string) =>
  (name.slice(0, 1) + name.slice(1).replaceAll('_', '')).toLowerCase();

/** @internal A class and its base classes, the oldest first. */
export function lineageOf(type: any): any[] {
  return type?.prototype ? [...lineageOf(Object.getPrototypeOf(type)), type] : [];
}

/** @internal By their keys. */
export function marksOf(type: MarkedClass<any>): Map<string, Mark> {
  const lineage = lineageOf(type);
  const versions = Object.assign({}, ...lineage.map((base) => base.machineVersions));
  const commands: string[] = lineage.flatMap((base) => base.commands ?? []);
  const marks = new Map<string, Mark>();
  for (const name of new Set([...commands, ...lineage.flatMap((base) => base.queries ?? [])])) {
    if (/^(_|then$)/.test(name) || name in Object.prototype || marks.has(keyOf(name))) {
      throw invalidArgument(`${name} must be public, and differ by more than case and \`_\``);
    }
    const isCommand = commands.includes(name);
    marks.set(keyOf(name), { name, isCommand, version: versions[name] ?? 0 });
  }
  const stray = Object.keys(versions).find((name) => !commands.includes(name));
  if (stray) throw invalidArgument(`${stray} is in \`machineVersions\`, but not in \`commands\``);
  if (marks.size === 0) throw invalidArgument('the class has no static `commands` or `queries`');
  return marks;
}

/** @internal In ascending order. */
export function migrationsOf(type: MarkedClass<any>): [version: number, name: string][] {
  const names = Object.assign({}, ...lineageOf(type).map((base) => base.migrations));
  const versions = Object.keys(names).map(Number);
  if (versions.some((it, at) => it >>> 0 !== it || it === 0 || it !== versions[0] + at)) {
    throw invalidArgument('the numbers of `migrations` must be consecutive, and at least 1');
  }
  return versions.map((version) => [version, names[version]]);
}
