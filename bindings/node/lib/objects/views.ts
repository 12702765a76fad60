/**
 * Containers whose items are records. A view gives what the real container would, or throws.
 *
 * Each is a proxy, so whatever looks for the real container's internal slots throws.
 *
 * @internal
 */

import { inspect } from 'node:util';
import { PLAIN_PROPERTY } from '../plain';
import type { Draft } from './native';
import { encodePrimitive, isPrimitive } from './record';

/** What a table needs of its transaction. */
export interface Source {
  /** Throws once the transaction has ended. */
  readonly draft: Draft;
  decode(text: string): unknown;
  /** That of a key which is a primitive or a constant. It is the key's record, too. */
  identityOf(key: unknown): string | undefined;
  /** An identity that no record has ever had. */
  newIdentity(): string;
}

const ABSENT = Symbol('absent');

/** Primitives go to the draft at once. Objects may still change, so they wait for the commit. */
export class Table {
  readonly objects = new Map<string, unknown>();

  constructor(
    readonly source: Source,
    readonly name: string,
  ) {}

  get(identity: string, absent?: unknown): any {
    const { draft } = this.source;
    const known = this.objects.get(identity);
    if (known !== undefined) return known;
    const text = draft.get(this.name, identity);
    if (text === null) return absent;
    const value = this.decode(text, identity);
    if (!isPrimitive(value)) this.objects.set(identity, value);
    return value;
  }

  protected decode(text: string, _identity: string): unknown {
    return this.source.decode(text);
  }

  has(identity: string): boolean {
    return this.source.draft.has(this.name, identity);
  }

  set(identity: string, value: unknown): void {
    if (isPrimitive(value)) {
      this.source.draft.put(this.name, identity, encodePrimitive(value));
      this.objects.delete(identity);
      return;
    }
    // The empty record keeps its place in the order.
    if (!this.has(identity)) this.source.draft.put(this.name, identity, '');
    this.objects.set(identity, value);
  }

  delete(identity: string): boolean {
    this.objects.delete(identity);
    return this.source.draft.remove(this.name, identity);
  }

  /** Like the iterator of a Map, it sees later changes, and goes on after a `break`. */
  iterate<T>(convert: (identity: string) => T): IteratorObject<T> {
    let position: number | undefined = 0;
    const next = (): IteratorResult<T, undefined> => {
      const record = position === undefined ? null : this.source.draft.next(this.name, position);
      position = record?.[0];
      return record ? { value: convert(record[1]), done: false } : { value: undefined, done: true };
    };
    return Iterator.from({ next });
  }
}

/** As in a Map, -0 is the key 0. */
export const identityOf = (key: unknown) => encodePrimitive(key === 0 ? 0 : key);

/** A key without an identity gets a new one, and its record has `[key, value]` as its value. */
class Items {
  /** An object is in one record only, so the program can hold no key that is not here. */
  readonly #identities = new Map<unknown, string>();

  constructor(readonly table: Table) {}

  #find(key: unknown): string {
    return this.table.source.identityOf(key) ?? this.#identities.get(key) ?? '';
  }

  has(key: unknown): boolean {
    return this.table.has(this.#find(key));
  }

  get(key: unknown): unknown {
    const value = this.table.get(this.#find(key));
    return this.#identities.has(key) ? value?.[1] : value;
  }

  set(key: unknown, value: unknown): void {
    const identity = this.table.source.identityOf(key);
    if (identity !== undefined) return this.table.set(identity, value);
    if (!this.#identities.has(key)) this.#identities.set(key, this.table.source.newIdentity());
    this.table.set(this.#find(key), [key, value]);
  }

  delete(key: unknown): boolean {
    return this.table.delete(this.#find(key));
  }

  clear(): void {
    this.table.source.draft.replace(this.table.name, []);
    this.table.objects.clear();
  }

  iterate<T>(convert: (key: unknown) => T): IteratorObject<T> {
    return this.table.iterate((identity) => {
      if (identity[0] !== '@') return convert(this.table.source.decode(identity));
      const [key] = this.table.get(identity);
      this.#identities.set(key, identity);
      return convert(key);
    });
  }
}

const ITEMS = Symbol('items');
type View = { [ITEMS]: Items; [method: string | symbol]: any };
type Methods = Record<string | symbol, unknown> & ThisType<View>;

const COMMON: Methods = {
  get size() {
    const { source, name } = this[ITEMS].table;
    return source.draft.count(name);
  },
  has(key: unknown) {
    return this[ITEMS].has(key);
  },
  delete(key: unknown) {
    return this[ITEMS].delete(key);
  },
  clear() {
    this[ITEMS].clear();
  },
  keys() {
    return this[ITEMS].iterate((key) => key);
  },
  forEach(callback: Function, thisArgument: unknown) {
    const call = Function.prototype.bind.call(callback, thisArgument);
    for (const [key, value] of this.entries()) call(value, key, this);
  },
};

const OF_MAP: Methods = {
  get(key: unknown) {
    return this[ITEMS].get(key);
  },
  set(key: unknown, value: unknown) {
    this[ITEMS].set(key, value);
    return this;
  },
  getOrInsert(key: unknown, value: unknown) {
    return this.getOrInsertComputed(key, () => value);
  },
  getOrInsertComputed(key: unknown, compute: (key: unknown) => unknown) {
    if (!this.has(key)) this.set(key, compute(key === 0 ? 0 : key));
    return this.get(key);
  },
  values() {
    return this[ITEMS].iterate((key) => this.get(key));
  },
  entries() {
    return this[ITEMS].iterate((key) => [key, this.get(key)]);
  },
};
OF_MAP[Symbol.iterator] = OF_MAP.entries;

const OF_SET: Methods = {
  add(key: unknown) {
    this[ITEMS].set(key, null);
    return this;
  },
  values: COMMON.keys,
  entries() {
    return this[ITEMS].iterate((key) => [key, key]);
  },
  [Symbol.iterator]: COMMON.keys,
};
for (const name of Object.getOwnPropertyNames(Set.prototype)) {
  if (!/^(union|intersection|is[A-Z]\w+|\w*[dD]ifference)$/.test(name)) continue;
  OF_SET[name] = function (this: Set<unknown>, other: unknown) {
    return (new Set(this) as any)[name](other);
  };
}

function unsupported(): never {
  throw new TypeError('this container is a view of records, which cannot do that: use a copy');
}

const FIXED = { preventExtensions: unsupported, setPrototypeOf: unsupported };

/** `inspect` looks at the target of a proxy, and calls this with the proxy. */
const INSPECTED = {
  [inspect.custom](this: any) {
    if (this instanceof Map) return new Map(this);
    return this instanceof Set ? new Set(this) : { ...this };
  },
};

export function collectionView(table: Table, kind: 'Map' | 'Set'): object {
  const items = new Items(table);
  const [own, { prototype }] = kind === 'Map' ? [OF_MAP, Map] : [OF_SET, Set];
  return new Proxy(Object.create(INSPECTED), {
    ...FIXED,
    get(_, name, view) {
      if (name === ITEMS) return items;
      // `isDeepStrictEqual` reads this first. It would go on to compare a view as an empty object.
      if (name === 'constructor') unsupported();
      const holder = [own, COMMON].find((it) => Object.hasOwn(it, name)) ?? prototype;
      return Reflect.get(holder, name, view);
    },
    has: (_, name) => name in prototype,
    getPrototypeOf: () => prototype,
    defineProperty: unsupported,
    set: unsupported,
  });
}

/** How the names of properties and the identities of their records map to each other. */
export interface Naming {
  identityOf(name: string): string;
  nameOf(identity: string): string;
}

/** An object whose own properties are the records of a table. */
class Properties implements ProxyHandler<object> {
  readonly preventExtensions = unsupported;
  readonly setPrototypeOf = unsupported;
  readonly view: object = new Proxy(Object.create(INSPECTED), this);

  constructor(
    readonly table: Table,
    readonly prototype: object | null,
    readonly naming: Naming,
  ) {}

  #own(name: string | symbol): unknown {
    return typeof name === 'symbol' ? ABSENT : this.table.get(this.naming.identityOf(name), ABSENT);
  }

  #hasOwn(name: string | symbol): boolean {
    return typeof name === 'string' && this.table.has(this.naming.identityOf(name));
  }

  #inherits(name: string | symbol): boolean {
    return this.prototype !== null && name in this.prototype;
  }

  getPrototypeOf(): object | null {
    return this.prototype;
  }

  get(_: object, name: string | symbol, view: object): unknown {
    const value = this.#own(name);
    if (value !== ABSENT) return value;
    return this.#inherits(name) ? Reflect.get(this.prototype!, name, view) : undefined;
  }

  has(_: object, name: string | symbol): boolean {
    return this.#inherits(name) || this.#hasOwn(name);
  }

  set(_: object, name: string | symbol, value: unknown, receiver: object): boolean {
    // The prototype may have a setter.
    if (this.#inherits(name) && !this.#hasOwn(name)) {
      return Reflect.set(this.prototype!, name, value, receiver);
    }
    // An object that inherits from the view gets a property of its own.
    if (receiver !== this.view) return Reflect.set(Object.create(null), name, value, receiver);
    if (typeof name === 'symbol') unsupported();
    this.table.set(this.naming.identityOf(name), value);
    return true;
  }

  defineProperty(_: object, name: string | symbol, property: PropertyDescriptor): boolean {
    const { writable, enumerable, configurable } = {
      ...(this.#hasOwn(name) && PLAIN_PROPERTY),
      ...property,
    };
    const isPlain = writable && enumerable && configurable && 'value' in property;
    if (!isPlain || typeof name === 'symbol') unsupported();
    this.table.set(this.naming.identityOf(name), property.value);
    return true;
  }

  deleteProperty(_: object, name: string | symbol): boolean {
    if (typeof name === 'string') this.table.delete(this.naming.identityOf(name));
    return true;
  }

  getOwnPropertyDescriptor(_: object, name: string | symbol): PropertyDescriptor | undefined {
    const value = this.#own(name);
    return value === ABSENT ? undefined : { value, ...PLAIN_PROPERTY };
  }

  /** A real object puts the integers first. */
  ownKeys(): string[] {
    return Object.keys(Object.fromEntries(this.table.iterate((it) => [this.naming.nameOf(it), 0])));
  }
}

export function objectView(table: Table, prototype: object | null, naming: Naming): object {
  return new Properties(table, prototype, naming).view;
}
