'use strict';

// The state of a replicated object: its records, their views, and what they can hold.

const assert = require('node:assert/strict');
const { randomInt } = require('node:crypto');
const test = require('node:test');
const { inspect, isDeepStrictEqual } = require('node:util');
const { scripted } = require('./records.js');

class Hold {
  paid = false;

  pay() {
    return (this.paid = true);
  }
}

test('a command that throws changes nothing, and neither does a query', async () => {
  for (const statics of [{}, { oneRecord: true }]) {
    const state = scripted(() => ({ count: 0, list: [], items: new Map([['a', { n: 1 }]]) }), statics);
    const change = (it) => it.list.push(it.count++, it.items.get('a').n++, it.items.set('b', 2).size);
    await assert.rejects(state.run((it) => change(it) && it.missing.name), TypeError);
    await assert.rejects(state.run((it) => change(it) && Symbol('unsendable')), /the result of command/);
    await state.ask(change);
    assert.deepEqual(await state.ask((it) => ({ ...it })), { count: 0, list: [], items: new Map([['a', { n: 1 }]]) });
  }
});

test('a record keeps types, order, aliases, cycles and locks', async () => {
  const create = () => {
    const shared = Object.freeze({ z: undefined, a: 'é\u2028\n\ud800' });
    const sparse = Object.assign(new Array(3), { 1: 'b', extra: 1 });
    const all = [-0, NaN, -Infinity, 3n, undefined, new Date(5), Uint8Array.of(1), Buffer.from('a'), sparse];
    all.push(Object.create(null), ['seen', 0], [], '#', 'Map', JSON.parse('{"__proto__":[]}'), new Hold());
    all.push(new Map([[shared, new Set([shared, all])]]), Object.seal({ a: 1 }));
    return all;
  };
  const state = scripted(() => ({}), { types: [Hold] });
  await state.run((it) => void Object.assign(it, { all: create(), owner: { it }, word: 'Map' }));
  await state.ask((it) => {
    assert.deepEqual(it.all, create());
    const [[key, [first, second]]] = it.all.at(-2);
    assert.ok(key === first && second === it.all && it.owner.it === it && it.word === 'Map');
    assert.ok(Object.isFrozen(key) && Object.isSealed(it.all.at(-1)) && it.all.at(-3).pay());
    assert.deepEqual(Object.keys(key), ['z', 'a']);
  });
});

test('a record may be nested deeper than the stack', async () => {
  const state = scripted(() => ({ head: null }));
  await state.run((it) => {
    for (let i = 0; i < 50_000; i++) it.head = { next: it.head };
  });
  const length = await state.ask((it) => {
    let count = 0;
    for (let link = it.head; link; link = link.next) count++;
    return count;
  });
  assert.equal(length, 50_000);
});

test('what cannot be stored fails its command, with its path', async () => {
  const state = scripted(() => ({ items: new Map() }));
  const wrong = {
    'this.items["a"].last is of type Hold': { last: new Hold() },
    'this.items["a"][1] is of type Function': [0, () => 1],
    'this.items["a"] is of type Symbol': Symbol('a'),
    'this.items["a"].b is not a plain property': { get b() { return 1; } },
    'this.items["a"].size is not a plain property': Object.defineProperty(new Set(), 'size', { value: 1 }),
  };
  for (const [text, value] of Object.entries(wrong)) {
    await assert.rejects(state.run((it) => void it.items.set('a', value)), (error) => error.message.startsWith(text), text);
  }
  assert.equal(await state.ask((it) => it.items.size), 0);
});

test("the classes of the constructor's values are allowed", async () => {
  const state = scripted(() => ({ first: new Hold(), holds: new Map() }));
  await state.run((it) => void it.holds.set('a', new Hold()));
  assert.equal(await state.run((it) => it.holds.get('a').pay()), true);
});

test('one object in two records fails the command, unless the class is one record', async () => {
  const create = () => ({ jobs: new Map([[1, { n: 0 }]]), current: null });
  const share = (it) => void (it.current = it.jobs.get(1));
  const state = scripted(create);
  await assert.rejects(state.run(share), /this.jobs\[1\] and this.current hold the same object/);
  await assert.rejects(state.run((it) => void (it.current = it.jobs)), /this.jobs and this.current/);
  await assert.rejects(state.run((it) => void (it.current = [it.jobs])), /this.jobs and this.current/);
  await assert.rejects(state.run((it) => void (it.one = it.other = Object.freeze({ n: 1 }))), /this.one/);

  const whole = scripted(create, { oneRecord: true });
  await whole.run(share);
  await whole.run((it) => it.current.n++);
  assert.equal(await whole.ask((it) => it.jobs.get(1).n), 1);
});

const Status = { OPEN: Object.freeze({ name: 'open' }) };

class Color {
  static RED = Object.freeze(new Color());
  static LOOSE = new Color();
}

test('a constant keeps its identity: as a value, a key, an initial value and a result', async () => {
  for (const oneRecord of [false, true]) {
    const create = () => ({ color: Color.RED, counts: new Map([[Color.RED, 0]]), list: [] });
    const state = scripted(create, { oneRecord, constants: { Status } });
    const count = (it) => {
      for (const key of [it.color, Status.OPEN]) it.counts.set(key, (it.counts.get(key) ?? 0) + 1);
      it.list.push({ status: Status.OPEN });
    };
    for (let i = 0; i < 2; i++) await state.run(count);
    assert.deepEqual(await state.ask((it) => [...it.counts.values()]), [2, 2]);
    assert.ok(await state.ask((it) => it.list[0].status === Status.OPEN && it.counts.keys().next().value === Color.RED));
    assert.equal(await state.ask((it) => it.list[1].status), Status.OPEN);
  }
});

test('an object that would lose its identity is refused, unlike a new frozen one', async () => {
  const { freeze } = Object;
  for (const oneRecord of [false, true]) {
    const state = scripted(() => ({ list: [] }), { oneRecord, types: [Color] });
    await assert.rejects(state.run((it) => it.list.push(Status.OPEN)), /list\[0\] was frozen before.*`static constants`/);
    await assert.rejects(state.run((it) => it.list.push(Object.freeze(Status.OPEN))), /was frozen before/);
    await assert.rejects(state.run((it) => it.list.push(Color.LOOSE)), /Color.LOOSE is not frozen/);
    for (const length of [1, 2]) assert.equal(await state.run((it) => it.list.push(Object.freeze({}))), length);
    await assert.rejects(scripted(() => ({ status: Status.OPEN }), { oneRecord }).run(() => 1), /status was frozen before/);
  }
  assert.equal(Object.freeze, freeze);
});

test('an effect holds little more than what has changed', async () => {
  const rows = () => Array.from({ length: 2000 }, (_, n) => [`key-${n}`, { n, at: new Date(n) }]);
  const state = scripted(() => ({ list: rows(), items: new Map(rows()), names: {} }));
  await state.run((it) => void Object.assign(it.names, Object.fromEntries(rows())));
  await state.run((it) => it.list.push(['last', { at: new Date(0) }]) + it.items.get('key-7').n++ + it.names['key-9'].n++);
  assert.ok(state.effectSizes.at(-1) < 300, `${state.effectSizes}`);
});

test('a change that exceeds an entry takes effect with its last part', async () => {
  const state = scripted(() => ({ items: new Map() }));
  await state.run((it) => {
    for (let n = 0; n < 200; n++) it.items.set(n, 'x'.repeat(10_000));
  });
  assert.equal(state.effectSizes.length, 4);
  assert.equal(await state.ask((it) => it.items.size), 200);
});

test('a view throws where it cannot be the real container', async () => {
  const state = scripted(() => ({ map: new Map([[1, 2]]), set: new Set([1]), names: {} }));
  const uses = [
    (it) => structuredClone(it.map),
    (it) => structuredClone(it.names),
    (it) => Map.prototype.get.call(it.map, 1),
    (it) => Set.prototype.add.call(it.set, 2),
    (it) => isDeepStrictEqual(it.map, new Map([[1, 2]])),
    (it) => isDeepStrictEqual(new Set([1]), it.set),
    (it) => (it.map.note = 1),
    (it) => Object.freeze(it.names),
    (it) => (it.names['__proto__'] = {}),
    (it) => Object.defineProperty(it.names, 'a', { value: 1 }),
    (it) => (it[Symbol('a')] = 1),
  ];
  for (const use of uses) await assert.rejects(state.run((it) => void use(it)), { name: 'CommandError' }, `${use}`);
  let kept;
  await state.run((it) => void (kept = it.map));
  await assert.rejects(state.run(() => void kept.set(3, 4)), /after its method has returned/);
});

const KEYS = ['a', 'b', '1', '0', 1, 0, -0, NaN, 1n, null, undefined, true, '\ud800', '\ud801', '@1.0', '', 'constructor'];
const VALUES = [() => 1, () => 'x', () => undefined, () => [1], () => ({ n: [new Date(1)] }), () => new Hold()];

/** Each gets the object, a key, and a function that makes a value. */
const STEPS = [
  (it, key, value) => it.map.set(key, value()).size,
  (it, key, value) => it.map.set({ key }, value()).size,
  (it, key, value) => it.map.getOrInsertComputed(key, value),
  (it, key) => [it.map.get(key), it.map.has(key), it.set.has(key), it.names[key], key in it.names],
  (it, key) => [it.map.delete(key), it.set.delete(key), delete it.names[key]],
  (it, key) => it.map.get(key)?.push?.(key),
  (it, key) => it.set.add(key).add([key]).size,
  (it, key, value) => (it.names[key] = value()),
  (it, key, value) => (it[`${key}`.toWellFormed().replace('constructor', 'c')] = value()),
  (it, key) => delete it[`${key}`.toWellFormed()],
  (it, key) => it.list.push(key),
  (it) => it.map.values().find((one) => one instanceof Hold)?.pay(),
  (it) => [...it.set].map((one) => Array.isArray(one) && one.push(it.set.has(one))),
  (it) => [it.map.delete(it.map.keys().next().value), it.set.delete([...it.set].at(-1))],
  (it) => [it.map instanceof Map, `${it.set}`, { ...it.names }, new Map(it.map)],
  (it) => [inspect(it.map), inspect(it.set), Object.keys(it), Object.entries(it.names), Object.keys(it.map)],
  (it) => [it.set.union(new Set([9])), new Set([1, 'a']).intersection(it.set), it.set.isSubsetOf(it.map)],
  (it) => ([it.map, it.other] = [it.other, it.map]).length,
  (it) => void (it.map = new Map([...it.map].reverse())),
  (it) => void (it.names = { ...it.names, last: 1 }),
  (it) => void (it.set = new Set(it.set.values().drop(1))),
  (it) => it.other.clear(),
  (it, key) => [Object.assign(Object.create(it.names), { [key]: 1 })[key], isDeepStrictEqual(it.names, { ...it.names })],
  (it, key) => {
    const old = it.other;
    it.other = new Map([[key, 1]]);
    it.list = [old.set(key, 2)];
  },
  (it) => {
    const { map } = it;
    delete it.map;
    it.map = map;
  },
  (it, key) => {
    const seen = [];
    it.map.forEach((_, one, map) => {
      if (seen.push(one) > 3) return;
      if (map.delete(key)) map.set(key, 0);
      else map.set(seen.length, 0).delete(one);
    });
    return seen;
  },
  (it, key) => {
    const entries = it.set.entries();
    const [first] = entries;
    it.set.clear();
    it.set.add(key);
    return [first, ...entries];
  },
  (it, key) => {
    const seen = [];
    for (const name in it.names) seen.push(name, delete it.names[key]);
    return seen;
  },
];

test('random commands give the same results on a replicated object and on a plain one', async (t) => {
  let seed = Number(process.env.SEED ?? randomInt(1, 2 ** 31 - 1));
  t.diagnostic(`SEED=${seed}`);
  const pick = (list) => list[(seed = (seed * 48271) % (2 ** 31 - 1)) % list.length];
  const show = (value) => inspect(value, { depth: null, maxArrayLength: null });
  const create = () => ({ map: new Map(), other: new Map(), set: new Set(), names: {}, list: [] });
  const plain = create();
  const state = scripted(create, { types: [Hold] });
  for (let i = 0; i < 1500; i++) {
    const steps = Array.from({ length: pick([1, 2, 5]) }, () => [pick(STEPS), pick(KEYS), pick(VALUES)]);
    const command = (it) => steps.map(([step, key, value]) => show(step(it, key, value)));
    if (pick([false, false, false, true])) {
      await assert.rejects(state.run((it) => command(it) && assert.fail('planned')), /planned/);
    } else {
      assert.deepEqual(await state.run(command), command(plain), show(steps.map(String)));
    }
    assert.equal(await state.ask((it) => show({ ...it })), show(plain), show(steps.map(String)));
    state.machines.reverse();
  }
});
