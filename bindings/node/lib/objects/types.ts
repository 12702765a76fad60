/**
 * The only classes and constants that a call, a result or a record can name.
 *
 * An instance is written with its *deviations*: the fields that only it or only its class has. So
 * a reader can tell what a release has changed from what the program has done to that instance.
 *
 * @internal
 */

import { isDeepStrictEqual } from 'node:util';
import { invalidArgument } from '../error';
import { checkClass, PLAIN_PROPERTY } from '../plain';
import { lineageOf, type MarkedClass } from './class';
import { type Context, contextAs, currentContext } from './context';

/** For a field such as `at = context().timeMs`. Its default then varies. */
const TRIAL = { get timeMs() { return Date.now(); }, index: 0n, random: Math.random } as Context;

type Fields = Record<string, unknown>;

export const isObject = (value: unknown): value is object => Object(value) === value;

export class Types {
  readonly #prototypes = new Map<string, object>();
  /** Those of `#prototypes` whose instances are no more than their properties. */
  readonly #names = new Map<object, string>();
  /** An instance of each class that needs no arguments, by its prototype. */
  readonly #samples = new Map<unknown, Fields>();
  readonly #constants = new Map<string, object>();
  readonly #paths = new Map<unknown, string>();

  constructor(type: MarkedClass<any>) {
    try {
      for (const base of lineageOf(type)) this.#addConstants(Object.entries(base.constants ?? {}));
      for (const listed of lineageOf(type).flatMap((base) => base.types ?? [])) this.allow(listed);
    } catch (error) {
      throw invalidArgument(`in \`types\` or \`constants\`: ${(error as Error).message}`);
    }
  }

  /** Throws a TypeError if its instances are neither errors nor storable. */
  allow(type: Function): void {
    const { name, prototype } = type ?? {};
    if (!name || !prototype) throw new TypeError('a class with a name is needed');
    if (this.#prototypes.get(name) === prototype) return;
    if (this.#prototypes.has(name)) throw new TypeError(`two classes are called ${name}`);
    if (!(prototype instanceof Error)) {
      for (const base of lineageOf(type)) checkClass(base);
      this.#names.set(prototype, name);
      const members = Object.entries(type).filter(([, value]) => value instanceof type);
      this.#addConstants(members.map(([key, value]) => [`${name}.${key}`, value]));
      try {
        this.#samples.set(prototype, contextAs(TRIAL, () => Reflect.construct(type, [])));
      } catch {
        // Its fields stay unknown.
      }
    }
    this.#prototypes.set(name, prototype);
  }

  /** No path leads into an array, whose order a release may change. */
  #addConstants(queue: [path: string, value: unknown][]): void {
    for (const [path, value] of queue) {
      if (!isObject(value)) continue;
      const other = this.#paths.get(value);
      if (other !== undefined && other !== path && Object.isFrozen(value)) {
        // A release that changes the alias would change what is stored under it.
        throw new TypeError(`${other} and ${path} are the same constant: keep only one`);
      }
      if (other !== undefined) continue;
      if (this.#constants.has(path)) throw new TypeError(`two constants are called ${path}`);
      this.#constants.set(path, value);
      this.#paths.set(value, path);
      if (Array.isArray(value)) continue;
      for (const [key, item] of Object.entries(value)) queue.push([`${path}.${key}`, item]);
    }
  }

  nameOf(prototype: object): string | undefined {
    return this.#names.get(prototype);
  }

  prototypeOf(name: string): object | undefined {
    return this.#prototypes.get(name);
  }

  /** Throws a TypeError for a constant that is not frozen: no other member would see it change. */
  pathOf(value: unknown): string | undefined {
    const path = this.#paths.get(value);
    if (path === undefined || Object.isFrozen(value)) return path;
    throw new TypeError(`the constant ${path} is not frozen: freeze it, or use a copy`);
  }

  constantAt(path: string): object | undefined {
    return this.#constants.get(path);
  }

  /** `fields` are those of `instance` that are written. */
  deviationsOf(instance: object, fields = Object.keys(instance)): string[] {
    const sample = this.#samples.get(Object.getPrototypeOf(instance));
    if (!sample) return [];
    const lacking = Object.keys(sample).filter((name) => !fields.includes(name));
    return [...lacking, ...fields.filter((name) => !Object.hasOwn(sample, name))];
  }

  /** The fields that the class has lost or gained since `instance` was written. */
  changesOf(instance: object, deviations: string[] = []): string[] {
    return this.deviationsOf(instance).filter((name) => !deviations.includes(name));
  }

  /** Gives the gained fields their defaults, or changes nothing and returns why it cannot. */
  upgrade(instance: object, changes: string[], isQuery = false): string | undefined {
    const lost = changes.filter((name) => Object.hasOwn(instance, name));
    const gained = changes.filter((name) => !lost.includes(name));
    if (gained.length === 0) return undefined;
    const prototype = Object.getPrototypeOf(instance);
    const type = this.nameOf(prototype);
    if (lost.length > 0) {
      const names = `\`${lost.join('`, `')}\` and gained \`${gained.join('`, `')}\``;
      return `${type} has lost the field ${names}, which looks like a rename: declare a migration`;
    }
    const sample = this.#samples.get(prototype)!;
    const fresh: Fields = contextAs(currentContext() ?? TRIAL, () => new prototype.constructor());
    const derived = gained.find((name) => dependsOnArguments(prototype.constructor, name));
    if (derived) {
      return `a stored ${type} lacks the field \`${derived}\`: declare a migration that sets it`;
    }
    for (const name of gained) {
      const lacks = `a stored ${type} lacks the field \`${name}\`, whose default`;
      if (Number.isNaN(fresh[name])) return `${lacks} is NaN: declare a migration that sets it`;
      // A command stores the value, but each query would get another id or time.
      if (isQuery && !isDeepStrictEqual(fresh[name], sample[name])) {
        return `${lacks} varies: declare a migration that reads each one`;
      }
    }
    for (const name of gained) define(instance, name, fresh[name]);
    return undefined;
  }
}

/** Whether a constructor with parameters assigns this field anything but a literal. */
function dependsOnArguments(type: Function, name: string): boolean {
  const literal = String.raw`\s*(-?[\d.]+n?|true|false|null|''|""|\[\]|\{\}|new \w+\(\))\s*[;}\n]`;
  const assigns = new RegExp(String.raw`this\.${RegExp.escape(name)}\s*=(?!=|${literal})`);
  return lineageOf(type).some((base) => {
    const source = /constructor\(\s*[^\s)].*/s.exec(`${base}`)?.[0];
    return source && assigns.test(bodyOf(source));
  });
}

/** The text up to the brace that ends a function's body. */
function bodyOf(source: string): string {
  let depth = 0;
  for (const { 0: mark, index } of source.matchAll(/[(){}]/g)) {
    depth += '({'.includes(mark) ? 1 : -1;
    if (depth === 0 && mark === '}') return source.slice(0, index + 1);
  }
  return source;
}

/** An assignment would call a setter of the prototype, such as `__proto__`. */
export function define(object: any, key: string, value: unknown): void {
  if (key in object) Object.defineProperty(object, key, { value, ...PLAIN_PROPERTY });
  else object[key] = value;
}
