/**
 * How an object is kept as records. A method gets the object as the draft has it, and the objects
 * that it has touched are encoded again when it returns.
 *
 * The table "" has the properties. A property that is a container has its kind as its value, and
 * its items in the table ".name". An object that is one record is in the table "whole" instead.
 *
 * @internal
 */

import type { Awaitable } from '../callback';
import { plainKind } from '../plain';
import type { Draft } from './native';
import { Codec, decode, decodeWhole, Encoder, encodeWhole, isPrimitive } from './record';
import { propertiesOf, SharingError, type Purpose } from './record';
import { define, type Types } from './types';
import { collectionView, identityOf, objectView, Table, type Naming, type Source } from './views';

/** Where the state of an object is between its methods. */
export interface Layout {
  /** An object as the constructor has left it. */
  create(): Awaitable<any>;
  /** Writes the first state. */
  store(object: object, purpose: Purpose, index: number): Awaitable<void>;
  /** Gives properties their initial values, unless they have a value. */
  initialise(object: object, names: string[]): void;
  /** Calls `work` with the stored object. The changes of a query are not stored. */
  run(work: (object: any) => string, purpose: Purpose, index?: number): Awaitable<string>;
}

export const WHOLE = 'whole';
const FIELDS = 'fields';
const CONTAINERS = new Set(['Map', 'Set', 'Object', 'Dictionary']);
const OF_DICTIONARY: Naming = { identityOf, nameOf: (identity) => JSON.parse(identity) };
const OF_OBJECT: Naming = {
  identityOf(name) {
    if (!name.isWellFormed()) throw new TypeError('the name of a property is not valid Unicode');
    return name;
  },
  nameOf: (identity) => identity,
};

export class RecordLayout implements Layout {
  readonly prototype: object;
  /** The properties that the constructor leaves as empty objects. Others are not dictionaries. */
  readonly dictionaries = new Set<string>();
  readonly #initial: string;
  readonly #isOneRecord: boolean;

  /** Allows the classes of the instance's values. Throws a TypeError if it cannot be stored. */
  constructor(
    readonly draft: Draft,
    readonly types: Types,
    instance: any,
  ) {
    // The first pass allows the classes, and with them the constants that the second one names.
    encodeWhole(instance, new Codec(types, 'constructor'));
    this.#initial = encodeWhole(instance, new Codec(types, 'constructor'));
    this.prototype = Object.getPrototypeOf(instance);
    this.#isOneRecord = Boolean(instance.constructor.oneRecord);
    for (const [name, value] of Object.entries<any>(instance)) {
      if (!isPrimitive(value) && Object.keys(value).length === 0) this.dictionaries.add(name);
    }
  }

  create(): object {
    return decodeWhole(this.#initial, this.prototype, new Codec(this.types, 'constructor'));
  }

  store(object: object, purpose: Purpose, index: number): void {
    const codec = new Codec(this.types, purpose);
    if (!this.#isOneRecord) {
      try {
        return new Transaction(this, codec, index).adopt(object);
      } catch (error) {
        if (!(error instanceof SharingError)) throw error;
        const warning = `the object is one record, which is slow if it is large: ${error.message}`;
        process.emitWarning(warning, 'LibraftWarning');
      }
    }
    this.#putWhole(object, codec);
  }

  #putWhole(object: object, codec: Codec): void {
    this.draft.put(WHOLE, FIELDS, encodeWhole(object, codec));
    // The records without values tell which properties a migration has left.
    this.draft.replace('', Object.keys(object).map((name) => [name, '']));
  }

  initialise(object: object, names: string[]): void {
    const lacking = names.filter((name) => !Object.hasOwn(object, name));
    if (lacking.length === 0) return;
    const initial = decode(this.#initial, object, new Codec(this.types, 'constructor'));
    for (const name of lacking) define(object, name, initial[name]);
  }

  run(work: (object: any) => string, purpose: Purpose, index = 0): string {
    const codec = new Codec(this.types, purpose);
    return codec.run(() => {
      const isWhole = this.#isOneRecord || this.draft.count(WHOLE) > 0;
      if (!isWhole) return this.#transact(work, codec, index);
      const object = decodeWhole(this.#whole(codec), this.prototype, codec);
      const result = work(object);
      if (purpose !== 'query') this.#putWhole(object, codec);
      return result;
    });
  }

  #whole(codec: Codec): string {
    const text = this.draft.get(WHOLE, FIELDS);
    if (text !== null) return text;
    if (this.draft.count(WHOLE) > 0) {
      codec.refuse('saveSnapshot() has written the state, and this class lacks it');
    }
    // The class has declared `oneRecord` since the state was stored.
    const join = (object: any) => {
      const joined = encodeWhole(object, codec);
      for (const name of Object.keys(object)) delete object[name];
      return joined;
    };
    return this.#transact(join, codec, 0);
  }

  #transact(work: (object: any) => string, codec: Codec, index: number): string {
    const transaction = new Transaction(this, codec, index);
    try {
      const result = work(transaction.object);
      if (codec.purpose !== 'query') transaction.commit();
      return result;
    } finally {
      transaction.hasEnded = true;
    }
  }
}

/** The table "". */
class Attributes extends Table {
  readonly assigned = new Set<string>();
  readonly views = new Map<string, { view: object; kind: string; table: Table }>();

  protected override decode(kind: string, name: string): unknown {
    if (kind.length > 'Dictionary'.length || !CONTAINERS.has(kind)) return super.decode(kind, name);
    const table = new Table(this.source, `.${name}`);
    const view =
      kind === 'Map' || kind === 'Set'
        ? collectionView(table, kind)
        : objectView(table, kind === 'Object' ? Object.prototype : null, OF_DICTIONARY);
    this.views.set(name, { view, kind, table });
    return view;
  }

  override set(name: string, value: unknown): void {
    super.set(name, value);
    this.assigned.add(name);
  }

  override delete(name: string): boolean {
    this.assigned.add(name);
    return super.delete(name);
  }
}

/** A view that has left its property still reads its table. So all is encoded before any write. */
class Transaction implements Source {
  readonly object: object;
  hasEnded = false;
  readonly #layout: RecordLayout;
  readonly #codec: Codec;
  readonly #index: number;
  readonly #attributes = new Attributes(this, '');
  readonly #records: [table: string, identity: string, value: string][] = [];
  readonly #tables = new Map<string, [identity: string, value: string][]>();
  #identities = 0;

  constructor(layout: RecordLayout, codec: Codec, index: number) {
    this.#layout = layout;
    this.#codec = codec;
    this.#index = index;
    this.object = objectView(this.#attributes, layout.prototype, OF_OBJECT);
  }

  get draft(): Draft {
    if (this.hasEnded) throw new TypeError('the state is used after its method has returned');
    return this.#layout.draft;
  }

  decode(text: string): unknown {
    return decode(text, this.object, this.#codec);
  }

  identityOf(key: unknown): string | undefined {
    if (isPrimitive(key)) return identityOf(key);
    const path = this.#codec.types.pathOf(key);
    return path === undefined ? undefined : `#${JSON.stringify([['constant', path]])}`;
  }

  newIdentity(): string {
    return `@${this.#index}.${this.#identities++}`;
  }

  /** Stores a real object exactly, or throws before it has written anything. */
  adopt(object: object): void {
    const encoder = new Encoder(object, this.#codec);
    const contents = propertiesOf(object, (why) => new TypeError(`this${why}`));
    for (let i = 0; i < contents.length; i += 2) {
      this.#encode(encoder, OF_OBJECT.identityOf(contents[i] as string), contents[i + 1]);
    }
    this.#write();
  }

  commit(): void {
    const { objects, views, assigned } = this.#attributes;
    const encoder = new Encoder(this.object, this.#codec);
    for (const name of assigned) this.#tables.set(`.${name}`, []);
    for (const [name, value] of objects) {
      const home = views.get(name);
      if (!home || home.view !== value) {
        this.#encode(encoder, name, value);
        continue;
      }
      encoder.claim(home.view, `this.${name}`);
      if (this.#tables.delete(home.table.name)) this.#records.push(['', name, home.kind]);
      for (const [identity, item] of home.table.objects) {
        const text = encoder.encode(item, `this.${name}[${identity}]`);
        this.#records.push([home.table.name, identity, text]);
      }
    }
    this.#write();
  }

  #encode(encoder: Encoder, name: string, value: any): void {
    const label = `this.${name}`;
    const kind = isPrimitive(value) || !Object.isExtensible(value) ? undefined : plainKind(value);
    const isCollection = kind === 'Map' || kind === 'Set';
    if (!isCollection && !(CONTAINERS.has(kind!) && this.#layout.dictionaries.has(name))) {
      this.#records.push(['', name, encoder.encode(value, label)]);
      return;
    }
    encoder.claim(value, label);
    propertiesOf(value, (why) => new TypeError(label + why));
    const records: [string, string][] = [];
    for (const [key, item] of isCollection ? value.entries() : Object.entries(value)) {
      const identity = this.identityOf(key) ?? this.newIdentity();
      const held = kind === 'Set' ? null : item;
      const stored = identity[0] === '@' ? [key, held] : held;
      records.push([identity, encoder.encode(stored, `${label}[${identity}]`)]);
    }
    this.#records.push(['', name, kind!]);
    this.#tables.set(`.${name}`, records);
  }

  #write(): void {
    for (const [table, records] of this.#tables) this.draft.replace(table, records);
    for (const record of this.#records) this.draft.put(...record);
  }
}
