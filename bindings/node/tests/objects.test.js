'use strict';

// Replicated objects. tests/objects of the repository has failovers, and calls from Python.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const { Readable } = require('node:stream');
const test = require('node:test');
const { ObjectStateMachine, Refusal, connect, context, replicate } = require('libraft');
const { cleanup, folder, storeOptions, textOf } = require('./support.js');

class SoldOut extends Error {}

const FAILURES = {
  own: () => {
    throw new SoldOut('no pears');
  },
  range: () => new Array(-1),
  map: () => ({ ids: new Map() }),
  stack: () => FAILURES.stack() + 1,
  memory: () => new ArrayBuffer(2 ** 52),
  disk: () => readFileSync(`${__filename}/missing`),
};

class Shop {
  static commands = ['addItem', 'spoil', 'draw'];
  static queries = ['count', 'echo'];
  static machineVersions = { draw: 2 };
  stock = new Map();

  addItem(name, count = 1) {
    return this.stock.set(name, this.count(name) + count).get(name);
  }

  spoil(how) {
    this.addItem('spoiled');
    return FAILURES[how]();
  }

  draw() {
    return [context().timeMs, context().random(), context().random()];
  }

  count(name) {
    return this.stock.get(name) ?? 0;
  }

  echo(value = undefined) {
    return value;
  }

  unmarked() {
    this.stock.clear();
  }
}

async function member(t, instance = new Shop(), path = folder(t)) {
  const shop = await replicate(instance, { ...storeOptions(path), segmentBytes: 1 << 20 });
  cleanup(t, () => shop.close());
  return shop;
}

async function client(t) {
  const path = folder(t);
  await member(t, new Shop(), path);
  const shop = await connect(Shop, { directory: storeOptions(path).directory });
  cleanup(t, () => shop.close());
  return shop;
}

const call = (method, args = [], more = {}) => JSON.stringify({ method, args, time_ms: 5, seed: 6, ...more });
const entry = (data, machineVersion = 1) => ({ data: Buffer.from(data), index: 1n, machineVersion });

async function copy(from, to) {
  const chunks = [];
  await from.saveSnapshot({ write: (chunk) => chunks.push(Buffer.from(chunk)) });
  const bytes = [...Buffer.concat(chunks)].map((byte) => Buffer.of(byte));
  await to.restoreSnapshot(Readable.from(bytes, { objectMode: false }));
}

for (const open of [member, client]) {
  test(`a ${open.name} calls, applies a key once, and follows a query`, async (t) => {
    const shop = await open(t);
    const counts = shop.count.watch('pear');
    assert.equal((await counts.next()).value, 0);
    await shop.addItem('plum');
    const keyed = shop.addItem.options({ idempotencyKey: 'order-1', timeoutMs: 60_000 });
    assert.deepEqual([await keyed('pear', 2), await keyed('pear', 2)], [2, 2]);
    await assert.rejects(keyed('pear', 3), { code: 'IDEMPOTENCY_CONFLICT' });
    assert.equal((await counts.next()).value, 2);
    const waiting = counts.next();
    await counts.return();
    assert.ok((await waiting).done);
    assert.notEqual((await shop.draw())[1], (await shop.draw())[1]);
    assert.equal(shop.unmarked, undefined);
    await assert.rejects(shop.count.options({ signal: AbortSignal.abort() })('a'), { code: 'CANCELLED' });
  });

  test(`the values of a ${open.name} are JSON, and others are refused by name`, async (t) => {
    const shop = await open(t);
    const exact = [-(10n ** 599n), 2n ** 53n, 2 ** 53 - 1, 2 ** 60, 0.1, '\ud800\\"[12345678901234567890'.repeat(70)];
    for (const value of [exact, undefined, null, JSON.parse('{"__proto__":1}')]) {
      assert.deepEqual(await shop.echo(value), value);
    }
    const cycle = [];
    cycle.push(cycle);
    const wrong = { NaN, digits: 10n ** 600n, Date: new Date(), undefined: [undefined], nested: cycle };
    for (const [name, value] of Object.entries(wrong)) {
      await assert.rejects(shop.echo(value), { code: 'INVALID_ARGUMENT', message: RegExp(name) });
    }
  });

  test(`errors reach a ${open.name}, and undo nothing`, async (t) => {
    const shop = await open(t);
    await assert.rejects(shop.spoil('own'), { name: 'CommandError', typeName: 'SoldOut', message: 'no pears' });
    await assert.rejects(shop.spoil('range'), { typeName: 'RangeError' });
    await assert.rejects(shop.spoil('map'), { typeName: 'TypeError', message: /ids is of type Map/ });
    await assert.rejects(shop.addItem(), { code: 'ENTRY_REFUSED' });
    await assert.rejects(shop.count('a', 'b'), { code: 'ENTRY_REFUSED' });
    await assert.rejects(shop.count.watch().next(), { code: 'ENTRY_REFUSED' });
    assert.equal(await shop.count('spoiled'), 3);
  });
}

test('an error that others may not have stops the member', async (t) => {
  for (const how of ['stack', 'memory', 'disk']) {
    await assert.rejects((await member(t)).spoil(how), { code: 'APPLY_FAILED' }, how);
  }
});

test('invalid entries are refused, and change nothing', () => {
  const counts = ['NaN', '1e999', '9'.repeat(601), '9'.repeat(1e6), '0'.padEnd(20, '9'), '['.repeat(63) + ']'.repeat(63)];
  const invalid = [
    ...[[0xff], '[]', 'null', '{', '['.repeat(1e6), '"'.padEnd(4e6, '\\"')],
    ...counts.map((count) => call('addItem', ['pear', 77]).replace('77', count)),
    ...['count', 'unmarked', 'constructor', '__proto__', 'toString', '_addItem', 'stock', null].map((name) => call(name, ['a'])),
    ...['kwargs', 'args', 'seed', 'time_ms'].map((name) => call('addItem', ['pear'], { [name]: null })),
    ...[call('draw'), call('addItem'), call('spoil', ['own', 1]), call('addItem', new Array(1e6).fill(0))],
  ];
  const shop = new Shop();
  const machine = new ObjectStateMachine(shop);
  for (const data of invalid) assert.ok(machine.apply([entry(data)])[0] instanceof Refusal, `${data}`.slice(0, 99));
  assert.ok(JSON.parse(machine.query(Buffer.from(call('add_item', ['pear'])))).is_command);
  assert.equal(shop.stock.size, 0);
});

test('an older program refuses a new command as the newer one does', () => {
  class Older {
    static commands = ['other'];
    other() {}
  }
  const draw = (instance, version) => new ObjectStateMachine(instance).apply([entry(call('draw'), version)])[0];
  assert.deepEqual(draw(new Older(), 1), draw(new Shop(), 1));
  assert.equal(draw(new Shop(), 2), draw(new Shop(), 2));
  const [timeMs, first, second] = JSON.parse(draw(new Shop(), 2)).value;
  assert.ok(timeMs === 5 && first !== second && first >= 0 && first < 1);
  assert.throws(context, { code: 'INVALID_ARGUMENT' });
});

test('classes that cannot work are refused at once', () => {
  const bytes = new Uint8Array(4);
  const wrong = {
    'not async': class extends Shop { async count() {} },
    '#orders': class extends Shop { #orders = []; count() { return this.#orders.length; } },
    '#check': class extends Shop { #check() {} count() { this.#check(); } },
    'differ by': class extends Shop { static commands = ['add_item']; },
    public: class extends Shop { static queries = ['toString']; },
    'not in `commands`': class extends Shop { static machineVersions = { drew: 3 }; },
    'or neither': class extends Shop { saveSnapshot() {} },
    'a\\[0\\] is of type RegExp': class extends Shop { a = [/a/]; },
    'a.b is not a plain': class extends Shop { a = { get b() { return 1; } }; },
    'shares its bytes': class extends Shop { a = [bytes, bytes.subarray(1)]; },
  };
  for (const [text, Wrong] of Object.entries(wrong)) {
    assert.throws(() => new ObjectStateMachine(new Wrong()), { code: 'INVALID_ARGUMENT', message: RegExp(text) });
  }
});

test('the default snapshot keeps types, order, aliases and cycles', async () => {
  const machines = [new ObjectStateMachine(new Shop()), new ObjectStateMachine(new Shop())];
  const [before, after] = machines.map((machine) => machine.object);
  const shared = Object.freeze({ z: undefined, a: 'é\u2028\n\ud800' });
  before.stock.set(2, shared).set(shared, new Set([3n, -0, NaN, shared])).set('self', before);
  before.more = [-0, -Infinity, , new Date(5), Uint8Array.of(1), Buffer.from('a'), Object.create(null), ['row', 0]];
  before.more.push(JSON.parse('{"__proto__":[]}'));
  await copy(...machines);
  assert.deepEqual(after, before);
  const [[, value], [key], [, self]] = after.stock;
  assert.ok(value === key && self === after && Object.isFrozen(key));
  assert.deepEqual(Object.keys(key), ['z', 'a']);
});

test('another type is named with its path long before a snapshot', async () => {
  const warned = once(process, 'warning');
  class Queues extends Shop {
    addItem() {
      this.stock.set('a', { last: new URL('a:b') });
    }
  }
  new ObjectStateMachine(new Queues()).apply([entry(call('addItem'))]);
  assert.match((await warned)[0].message, /after addItem, Queues.stock.a.last is of type URL/);
});

test('a restore keeps what a newer constructor adds, and nothing else', async () => {
  const shops = [new Shop(), Object.assign(new Shop(), { orders: [] })];
  const machines = shops.map((shop) => new ObjectStateMachine(shop));
  const [older, newer] = machines.map((machine) => machine.object);
  delete older.stock;
  newer.late = newer.orders.push(1);
  await copy(...machines);
  assert.deepEqual({ ...newer }, { orders: [] });
});

class OwnSnapshot extends Shop {
  pattern = /not plain/;

  saveSnapshot(writable) {
    writable.write(JSON.stringify([...this.stock]));
  }

  async restoreSnapshot(readable) {
    this.stock = new Map(JSON.parse(await textOf(readable)));
  }
}

for (const Class of [Shop, OwnSnapshot]) {
  test(`a member with ${Class.name} restarts from its snapshot`, async (t) => {
    const path = folder(t);
    const name = 'é'.repeat(1e6);
    for (const count of [1, 2]) {
      const shop = await member(t, new Class(), path);
      assert.equal(await shop.addItem(name), count);
      await shop.group.takeSnapshot();
      await shop.close();
    }
  });
}

test('state that a compiler has hidden from the snapshot fails at its first use', () => {
  const hidden = new WeakMap();
  class Compiled {
    static queries = ['count'];
    constructor() { hidden.set(this, { count: 2 }); }
    count() { return hidden.get(this).count; }
  }
  const answer = new ObjectStateMachine(new Compiled()).query(Buffer.from('{"method":"count"}'));
  assert.equal(JSON.parse(answer).error.type, 'TypeError');
});
