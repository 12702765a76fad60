'use strict';

// Replicated objects. tests/objects of the repository has failovers, and calls from Python.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const test = require('node:test');
const { CommandError, NotYet, ObjectStateMachine, connect, context, replicate } = require('libraft');
const { advanceClock } = require('libraft/testing');
const { Members, Scripted, script, scripted } = require('./records.js');
const { cleanup, eventually, folder, storeOptions, textOf } = require('./support.js');

class SoldOut extends Error {}

class Order {
  placed = new Date(5);
}

const FAILURES = {
  own: () => {
    throw Object.assign(new (class Late extends SoldOut {})('no pears'), { item: 'pear', id: 7n, retry() {} });
  },
  range: () => new Array(-1),
  result: () => ({ ids: new WeakMap() }),
  stack: () => FAILURES.stack() + 1,
  memory: () => new ArrayBuffer(2 ** 52),
  disk: () => readFileSync(`${__filename}/missing`),
};

class Shop extends Scripted {
  static types = [SoldOut, Order];
  static commands = ['addItem', 'take', 'spoil', 'draw'];
  static queries = ['count', 'echo'];
  static machineVersions = { draw: 2 };
  stock = new Map();

  addItem(name, count = 1) {
    return this.stock.set(name, this.count(name) + count).get(name);
  }

  take(name) {
    this.addItem('attempts');
    if (!this.stock.delete(name)) throw new NotYet();
    return name;
  }

  spoil(how) {
    this.addItem('spoiled');
    return FAILURES[how]();
  }

  draw() {
    return [context().timeMs, context().random(), context().index];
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

  test(`the values of a ${open.name} arrive as they are, and others are refused by name`, async (t) => {
    const shop = await open(t);
    const exact = [5n, new Map([[1n, { id: 0n }]]), -(10n ** 599n), 2n ** 53n, 2 ** 53 - 1, 2 ** 60, 0.1, '\ud800\\"[12345678901234567890'.repeat(70)];
    const typed = [undefined, new Set([new Order()]), new Map([['a', Buffer.of(1)]]), new Map([[[1], Uint8Array.of(2)]])];
    for (const value of [exact, typed, undefined, null, JSON.parse('{"__proto__":1}')]) {
      assert.deepEqual(await shop.echo(value), value);
    }
    assert.deepEqual([...(await shop.echo(new Map([['b', 1], ['1', 2]]))).keys()], ['b', '1']);
    assert.equal(await shop.addItem('pear', undefined, 'ignored'), 1);
    const cycle = [];
    cycle.push(cycle);
    const wrong = { NaN, digits: 10n ** 600n, RegExp: /a/, Shop: new Shop(), Function: () => 1, nested: cycle };
    for (const [name, value] of Object.entries(wrong)) {
      await assert.rejects(shop.echo(value), { code: 'INVALID_ARGUMENT', message: RegExp(name) });
    }
  });

  test(`errors reach a ${open.name} with their class and stack, and undo their command`, async (t) => {
    const shop = await open(t);
    const own = { name: 'CommandError', typeName: 'Late', message: 'no pears', item: 'pear', id: 7n, stack: /at Object.own/ };
    for (const expected of [own, SoldOut, CommandError]) await assert.rejects(shop.spoil('own'), expected);
    for (const how of ['range', 'stack', 'memory']) await assert.rejects(shop.spoil(how), RangeError);
    await assert.rejects(shop.spoil('disk'), { name: 'CommandError', code: 'ENOTDIR' });
    await assert.rejects(shop.spoil('result'), { typeName: 'TypeError', message: /ids is of type WeakMap/ });
    await assert.rejects(shop.command(script(() => void shop.addItem('spoiled'))), /cannot call a proxy/);
    await assert.rejects(shop.count('a', 'b'), { code: 'ENTRY_REFUSED' });
    await assert.rejects(shop.count.watch('a', 'b').next(), { code: 'ENTRY_REFUSED' });
    assert.equal(await shop.count('spoiled'), 0);
  });

  test(`a command of a ${open.name} waits for a change, until its timeout or its signal`, async (t) => {
    const shop = await open(t);
    const keyed = shop.take.options({ idempotencyKey: 'take-1' });
    await assert.rejects(keyed.options({ timeoutMs: 1500 })('pear'), { code: 'TIMEOUT', outcome: 'rejected' });
    await assert.rejects(shop.take.options({ signal: AbortSignal.timeout(200) })('pear'), { code: 'CANCELLED' });
    const taken = keyed.options({ timeoutMs: Infinity })('pear');
    for (const name of ['plum', 'pear']) await shop.addItem(name);
    assert.deepEqual([await taken, await shop.count('attempts')], ['pear', 1]);
  });
}

test("each command has the leader's time and an index of its own", async () => {
  const members = new Members(new Shop());
  const results = await members.evaluate(...new Array(2).fill('{"method":"draw","time_ms":9}'));
  const [first, second] = results.map((result) => JSON.parse(result).value);
  assert.ok(first[0] === members.timeMs && first[1] !== second[1] && first[2] < second[2]);
});

test('a call can revive only allowed classes, and only its own values', async () => {
  const members = new Members(new Shop());
  const hints = [[['args', 0], 'Instance', 'Shop'], [['args', 0], 'Instance', 'SoldOut'], [['args', 0], 'Array']];
  for (const hint of [...hints, [['args', 0, '__proto__', 'x'], 'undefined'], [['args', 0, '__proto__'], 'Set'], 5]) {
    const call = JSON.stringify({ method: 'addItem', args: [{}], types: [hint] });
    await assert.rejects(members.propose(call), { code: 'ENTRY_REFUSED' }, call);
  }
});

test('a timer survives a restart and fires once, unless it is cancelled or its command fails', async (t) => {
  const path = folder(t);
  const before = await member(t, new Shop(), path);
  const set = (name) => (it) => context().callLater(3_600_000, it.addItem, name, 2);
  await before.command(script(set('pear')));
  const cancelled = await before.command(script(set('plum')));
  assert.deepEqual(await before.command(script(() => [cancelled, cancelled].map(context().cancel))), [true, false]);
  await assert.rejects(before.command(script((it) => set('fig')(it).missing.name)), TypeError);
  await assert.rejects(before.command(script(() => context().callAt(0, 'unmarked'))), /a timer needs a command/);
  await before.group.takeSnapshot();
  await before.close();
  const shop = await member(t, new Shop(), path);
  for (const expected of [[], [['pear', 2]], [['pear', 2]]]) {
    await advanceClock(shop, 2_000_000);
    assert.deepEqual(await shop.query(script((it) => [...it.stock])), expected);
  }
});

test('a timer fires without a caller, and its exception is a warning', async (t) => {
  const shop = await member(t);
  const warned = once(process, 'warning');
  await shop.command(script((it) => [context().callLater(20, 'spoil', 'own'), context().callLater(40, it.addItem, 'a')]));
  await eventually('the timer has fired', async () => (await shop.count('a')) === 1);
  assert.match((await warned)[0].message, /the timer of spoil has thrown .*no pears/);
  assert.equal(await shop.count('spoiled'), 0);
});

test('a timer gets a bigint and a constant as they are', async () => {
  const KEY = Object.freeze({});
  const members = new Members(new (class extends Shop { static constants = { KEY }; })());
  await members.proxy.command(script(() => [5n, KEY].map((key) => context().callLater(0, 'addItem', key))));
  await members.evaluate('');
  assert.deepEqual(await Promise.all([5n, KEY, 5].map((key) => members.proxy.count(key))), [1, 1, 0]);
});

test('a context is of no use after its command', async () => {
  const state = scripted(() => ({}));
  let kept;
  await state.run(() => void (kept = context()));
  await assert.rejects(state.ask(() => kept.callAt(0, 'command')), /has ended/);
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
    'a\\[0\\] is of type Function': class extends Shop { a = [() => 1]; },
    '#paid': class extends Shop { static types = [class Hold { #paid; pay() { this.#paid = true; } }]; },
    'two classes': class extends Shop { static types = [class Order {}]; },
    consecutive: class extends Shop { static migrations = { 1: 'unmarked', 3: 'unmarked' }; },
    'a.b is not a plain': class extends Shop { a = { get b() { return 1; } }; },
    'shares its bytes': class extends Shop { a = [bytes, bytes.subarray(1)]; },
  };
  for (const [text, Wrong] of Object.entries(wrong)) {
    assert.throws(() => new ObjectStateMachine(new Wrong()), { code: 'INVALID_ARGUMENT', message: RegExp(text) });
  }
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

test('state that a compiler has hidden from the snapshot fails at its first use', async () => {
  const hidden = new WeakMap();
  class Compiled {
    static queries = ['count'];
    constructor() { hidden.set(this, { count: 2 }); }
    count() { return hidden.get(this).count; }
  }
  const answer = await new ObjectStateMachine(new Compiled()).query(Buffer.from('{"method":"count"}'));
  assert.equal(JSON.parse(answer).error.type, 'TypeError');
});
