'use strict';

// A replicated object through releases: of its class, and of libraft since 1.0.0-rc.2.

const assert = require('node:assert/strict');
const test = require('node:test');
const { ObjectStateMachine, Refusal, context, proxy } = require('libraft');
const { Members, Scripted, restore, script, scripted, snapshotOf, withScripts } = require('./records.js');
const { alone, textOf } = require('./support.js');

async function release(members, fields, statics = {}, methods = {}) {
  const Class = Object.assign(class extends Scripted {}, statics);
  Object.assign(Class.prototype, methods);
  return withScripts(await members.release(Object.assign(new Class(), fields)));
}

test("a release keeps what it does not know, and gets its constructor's new values once", async () => {
  const first = scripted(() => ({ kept: { old: 1 }, deleted: 1 }));
  await first.run((it) => delete it.deleted);
  const second = await release(first, { kept: { other: 0 }, deleted: 2, added: new Map([[1, 2]]) });
  assert.deepEqual(await second.ask((it) => ({ ...it })), { kept: { old: 1 }, added: new Map([[1, 2]]) });
  await second.run((it) => it.added.delete(1));
  const back = await release(second, { kept: {}, deleted: 1 });
  await back.run((it) => it.kept.old++);
  assert.deepEqual(await back.ask((it) => ({ ...it })), { kept: { old: 2 }, added: new Map() });
});

test('a rename is refused without a migration, which runs once', async () => {
  const first = scripted(() => ({ stock: new Map() }));
  await first.run((it) => void it.stock.set('pear', 1));
  const renamed = await release(first, { items: new Map() });
  await assert.rejects(renamed.run(() => 1), { code: 'ENTRY_REFUSED', message: /`stock`.*`items`/ });
  await assert.rejects(renamed.ask(() => 1), { code: 'ENTRY_REFUSED' });

  const methods = {
    rename() {
      this.items = this.stock.set('runs', (this.items.get('runs') ?? 0) + 1);
      delete this.stock;
    },
  };
  let migrated = first;
  for (let i = 0; i < 2; i++) {
    migrated = await release(migrated, { items: new Map() }, { migrations: { 1: 'rename' } }, methods);
    assert.deepEqual(await migrated.ask((it) => ({ ...it })), { items: new Map([['pear', 1], ['runs', 1]]) });
  }
  await assert.rejects((await release(migrated, { items: new Map() })).run(() => 1), /has had migration 1/);
  const later = await release(first, { items: new Map() }, { migrations: { 2: 'rename' } }, methods);
  await assert.rejects(later.run(() => 1), /needs migration 1/);
});

for (const oneRecord of [false, true]) {
  test(`another migration hides no rename, with oneRecord ${oneRecord}`, async () => {
    const first = scripted(() => ({ paid: 0 }), { oneRecord });
    await first.run((it) => it.paid++);
    const statics = { oneRecord, migrations: { 1: 'other' } };
    const renamed = await release(first, { revenue: 0 }, statics, { other() {} });
    await assert.rejects(renamed.run(() => 1), { message: /`paid`.*`revenue`/ });
  });
}

test('a migration that throws changes nothing', async () => {
  const first = scripted(() => ({ count: 0 }));
  await first.run((it) => it.count++);
  const spoil = function () {
    throw new Error(`planned at ${this.count++}`);
  };
  const broken = await release(first, { count: 0 }, { migrations: { 1: 'spoil' } }, { spoil });
  await assert.rejects(broken.run(() => 1), { code: 'ENTRY_REFUSED', message: /planned at 1/ });
  assert.equal(await (await release(broken, { count: 0 })).run((it) => it.count), 1);
});

test('a record can name only a class that the program allows', async () => {
  class Hold {}
  const first = scripted(() => ({ hold: null }), { types: [Hold] });
  await first.run((it) => void (it.hold = new Hold()));
  await assert.rejects((await release(first, { hold: null })).ask((it) => it.hold), /the state holds a Hold/);
});

test('a call that cannot read a record is refused whatever it catches, and its timer waits', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const OPEN = Object.freeze({});
  const statics = { types: [Account], constants: { OPEN } };
  for (const value of [new Account(), OPEN]) {
    const first = scripted(() => ({ value: null, fired: 0 }), statics);
    const fire = script((it) => it.value && it.fired++);
    await first.run((it) => (it.value = value) && context().callLater(0, 'command', fire));
    const lacking = await release(first, { value: null, fired: 0 });
    const swallow = (it) => assert.throws(() => it.value);
    for (const call of [lacking.run, lacking.ask]) {
      await assert.rejects(call(swallow), { code: 'ENTRY_REFUSED', message: /the state holds/ });
    }
    assert.match(mock.calls.at(-1).arguments[0], /a timer is postponed/);
    const back = Object.assign(await release(lacking, { value: null, fired: 0 }, statics), { timeMs: 60_000 });
    assert.equal(await back.run((it) => it.fired), 1);
  }
});

test('a member passes on a query that it refuses, and its answer stands if the leader refuses', async () => {
  const leader = withScripts(new Members(new (class extends Shop { static types = [Account]; static queries = ['size']; size() { return 1; } })()));
  await leader.run((it) => void it.stock.set('a', new Account()));
  leader.machines.push((await leader.release(new Shop())).machines[0]);
  assert.equal(await leader.ask((it) => it.stock.get('a').balance), 0);
  assert.equal(await leader.proxy.size(), 1);
  leader.group.propose = () => Promise.reject(Object.assign(new Error('read only'), { code: 'PERMISSION_DENIED' }));
  await assert.rejects(leader.proxy.size(), { code: 'ENTRY_REFUSED', message: /no method "size"/ });
});

class Account {
  balance = 0;
}

/** The static fields of a release whose `Account` has these fields. */
const accountWith = (create) => ({ types: [class Account { constructor() { Object.assign(this, create()); } }] });

async function withAccount(oneRecord) {
  const first = scripted(() => ({ account: null }), { oneRecord, types: [Account] });
  await first.run((it) => void (it.account = Object.assign(new Account(), { balance: 100 })));
  return (create, statics = {}, methods = {}) => release(first, { account: null }, { ...accountWith(create), ...statics }, methods);
}

for (const oneRecord of [false, true]) {
  test(`a stored instance gets the defaults of new fields, with oneRecord ${oneRecord}`, async () => {
    const next = await withAccount(oneRecord);
    assert.deepEqual(await (await next(() => ({ balance: 0, tags: [] }))).ask((it) => ({ ...it.account })), { balance: 100, tags: [] });
    assert.equal(await (await next(() => ({}))).run((it) => it.account.balance), 100);
    await assert.rejects((await next(() => ({ balance: 0, fee: NaN }))).run((it) => it.account), /`fee`, whose default is NaN/);
    const varying = await next(() => ({ balance: 0, id: Math.random() }));
    const id = (it) => it.account.id;
    await assert.rejects(varying.ask(id), { code: 'ENTRY_REFUSED', message: /`id`, whose default varies/ });
    assert.equal(await varying.run(id), await varying.ask(id));
  });

  test(`a renamed field is refused until a migration moves it, with oneRecord ${oneRecord}`, async () => {
    const next = await withAccount(oneRecord);
    const renamed = () => ({ cents: 0 });
    const add = (it) => (it.account.cents += 5);
    const refusal = { code: 'ENTRY_REFUSED', message: /Account has lost the field `balance` and gained `cents`/ };
    await assert.rejects((await next(renamed)).run(add), refusal);
    const migrated = (migrate) => next(renamed, { migrations: { 1: 'migrate' } }, { migrate });
    await assert.rejects((await migrated(function () { this.account.note = 1; })).run(add), refusal);
    const moved = await migrated(function () {
      this.account.cents = this.account.balance;
      delete this.account.balance;
    });
    assert.equal(await moved.run(add), 105);
  });
}

test('without a release, an instance keeps just the fields that the program has given it', async () => {
  class Needy { constructor({ name }) { this.name = name; } }
  const state = scripted(() => ({ list: [] }), { types: [Account, Needy] });
  const odd = Object.assign(new Account(), { closed: true });
  delete odd.balance;
  const list = [odd, new Needy({ name: 'a' })];
  await state.run((it) => it.list.push(...list));
  for (const call of [state.run, state.ask]) assert.deepEqual(await call((it) => it.list), list);
});

test("a timer's argument gets the defaults of new fields", async () => {
  const statics = { commands: ['keep'] };
  const methods = { keep(account) { this.kept = { ...account }; } };
  const first = await release(scripted(() => ({})), {}, { ...statics, types: [Account] }, methods);
  await first.run(() => context().callLater(0, 'keep', new Account()));
  const second = await release(first, {}, { ...statics, ...accountWith(() => ({ balance: 0, fee: 2 })) }, methods);
  assert.deepEqual(await second.run((it) => it.kept), { balance: 0, fee: 2 });
});

test('a release may declare itself one record', async () => {
  const first = scripted(() => ({ jobs: new Map([[1, { n: 1 }]]) }));
  await first.run(() => 1);
  const whole = await release(first, { jobs: new Map() }, { oneRecord: true });
  await whole.run((it) => void (it.current = it.jobs.get(1)));
  assert.equal(await whole.ask((it) => it.current === it.jobs.get(1) && it.current.n), 1);
});

test("a query of a new object gets the leader's initial values", async () => {
  let id = 0;
  const state = scripted(() => ({ id: ++id }));
  assert.equal(await state.ask((it) => it.id++), 1);
  assert.equal(await state.ask((it) => it.id), 1);
});

class Shop extends Scripted {
  static commands = ['addItem', 'draw'];
  static machineVersions = { draw: 2 };
  stock = new Map();

  addItem(name, count = 1) {
    return this.stock.set(name, (this.stock.get(name) ?? 0) + count).get(name);
  }

  draw() {
    return [context().timeMs, context().random()];
  }
}

class OwnSnapshot extends Shop {
  #pattern = /not plain/;

  saveSnapshot(writable) {
    writable.write(JSON.stringify([this.#pattern.source, ...this.stock]));
  }

  async restoreSnapshot(readable) {
    this.stock = new Map(JSON.parse(await textOf(readable)).slice(1));
  }
}

const call = (method, args = [], more = {}) => JSON.stringify({ method, args, time_ms: 5, seed: 6, ...more });

/** Applies a command, as a member below feature level 3 does. */
async function apply(machine, data, machineVersion = 1) {
  return (await machine.apply([{ data: Buffer.from(data), index: 1n, machineVersion }]))[0];
}

/** As 1.0.0-rc.2 writes them. */
const SNAPSHOTS = new Map([
  [Shop, '["libraft javascript object 1",["stock"]]\n["Object",false,false,"stock",["row",1]]\n["Map",false,false,"é",2]\n'],
  [OwnSnapshot, '["not plain",["é",2]]'],
]);

for (const [Class, snapshot] of SNAPSHOTS) {
  test(`below level 3, ${Class.name} writes the snapshot of 1.0.0-rc.2`, async () => {
    const machine = new ObjectStateMachine(new Class());
    await apply(machine, call('addItem', ['é', 2]));
    assert.equal(`${await snapshotOf(machine)}`, snapshot);
  });

  test(`an old snapshot and old commands of ${Class.name} are converted`, async (t) => {
    const older = { apply() {}, saveSnapshot: (writable) => void writable.write(snapshot), restoreSnapshot() {} };
    const { path, node, group } = await alone(t, older);
    await group.propose('before the snapshot');
    await group.takeSnapshot();
    await group.propose(call('addItem', ['é', 3]));
    await node.close();
    for (const count of [6, 7]) {
      const newer = await alone(t, new ObjectStateMachine(new Class()), { path });
      const shop = proxy(Class, newer.group);
      await assert.rejects(shop.command(script((it) => it.addItem('é').missing.name)), TypeError);
      await shop.query(script((it) => it.addItem('é')));
      assert.equal(await shop.addItem('é'), count);
      await newer.node.close();
    }
  });
}

test('a class can neither gain nor lose its own snapshot', async () => {
  for (const [One, Other] of [[Shop, OwnSnapshot], [OwnSnapshot, Shop]]) {
    const members = new Members(new One());
    await members.proxy.addItem('pear');
    await assert.rejects((await members.release(new Other())).proxy.addItem('pear'), /saveSnapshot/);
  }
});

test('an old state with shared objects becomes one record', async (t) => {
  const members = withScripts(new Members(new Shop()));
  await apply(members.machines[0], call('command', [script((it) => void it.stock.set('a', (it.last = { n: 0 })))]));
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  await members.run((it) => it.last.n++);
  assert.equal(await members.ask((it) => it.stock.get('a').n), 1);
  assert.match(mock.calls[0].arguments[0], /one record/);
});

test('an old state has no snapshot while its conversion has arrived in part', async () => {
  const members = new Members(new Shop());
  await apply(members.machines[0], call('addItem', ['x'.repeat(1 << 20)]));
  assert.deepEqual(await members.evaluate(''), []);
  await assert.rejects(snapshotOf(members.machines[0]), /being converted/);
});

test('below level 3, invalid entries are refused, and change nothing', async () => {
  const counts = ['NaN', '1e999', '9'.repeat(601), '9'.repeat(1e6), '0'.padEnd(20, '9'), '['.repeat(63) + ']'.repeat(63)];
  const invalid = [
    ...[[0xff], '[]', 'null', '{', '['.repeat(1e6), '"'.padEnd(4e6, '\\"')],
    ...counts.map((count) => call('addItem', ['pear', 77]).replace('77', count)),
    ...['constructor', '__proto__', 'toString', '_addItem', 'stock', null].map((name) => call(name, ['a'])),
    ...['kwargs', 'args'].map((name) => call('addItem', ['pear'], { [name]: null })),
    ...[call('command', [0, 1]), call('addItem', new Array(1e6).fill(0))],
  ];
  const onlyThere = [call('draw'), call('addItem'), call('query', [0])];
  onlyThere.push(...['seed', 'time_ms'].map((name) => call('addItem', ['pear'], { [name]: null })));
  const members = withScripts(new Members(new Shop()));
  for (const data of [...invalid, ...onlyThere]) {
    assert.ok((await apply(members.machines[0], data)) instanceof Refusal, `${data}`.slice(0, 99));
  }
  for (const data of invalid) await assert.rejects(members.propose(data), { code: 'ENTRY_REFUSED' });
  assert.ok(JSON.parse(await members.machines[0].query(Buffer.from(call('add_item', ['pear'])))).is_command);
  assert.equal(await members.ask((it) => it.stock.size), 0);
});

test('below level 3, a command has the context and the failures of 1.0.0-rc.2', async () => {
  const machine = new ObjectStateMachine(new Shop());
  assert.deepEqual(await apply(machine, call('draw')), await apply(new ObjectStateMachine(new Scripted()), call('draw')));
  assert.equal(await apply(machine, call('draw'), 2), '{"value":[5,0.5517811841737519]}');
  const spoil = script((it) => it.addItem('pear') && new Map());
  assert.match(JSON.parse(await apply(machine, call('command', [spoil]))).error.message, /is of type Map/);
  assert.equal(await apply(machine, call('addItem', ['pear'])), '{"value":2}');
  const recurse = () => recurse() + 1;
  await assert.rejects(apply(machine, call('command', [script(recurse)])), RangeError);
  assert.throws(context, { code: 'INVALID_ARGUMENT' });
});

test('below level 3, a bigint arrives as a number, in commands and queries alike', async () => {
  const members = new Members(new (class extends Shop { static queries = ['has']; has(key) { return this.stock.has(key); } })());
  members.group.propose = async (data) => {
    const result = await apply(members.machines[0], data);
    if (result instanceof Refusal) throw Object.assign(new Error(result.message), { code: 'ENTRY_REFUSED' });
    return { result: Buffer.from(result) };
  };
  assert.equal(await members.proxy.addItem(5n, 2n), 2);
  assert.equal(await members.proxy.has(5n), true);
});

test('an old state with frozen objects opens whole', async () => {
  const OPEN = Object.freeze({ name: 'open' });
  const members = withScripts(new Members(Object.assign(new Shop(), { status: OPEN })));
  await apply(members.machines[0], call('command', [script((it) => void it.stock.set('a', [OPEN]))]));
  assert.deepEqual(await members.run((it) => [it.status, it.stock.get('a')]), [OPEN, [OPEN]]);
});

test('an old snapshot keeps aliases, and what a newer constructor adds', async () => {
  const older = new ObjectStateMachine(new Shop());
  const fill = (it) => {
    const shared = Object.freeze({ z: undefined, a: 'é\u2028\n\ud800' });
    it.more = [-0, new Date(5), Uint8Array.of(1), Object.create(null), new Map([[shared, new Set([3n, shared])]])];
    delete it.stock;
  };
  await apply(older, call('command', [script(fill)]));
  const newer = withScripts(new Members(Object.assign(new Shop(), { orders: [] })));
  await restore(newer.machines[0], await snapshotOf(older));
  const expected = { orders: [] };
  fill(expected);
  for (const check of [newer.ask, newer.run]) await check((it) => assert.deepEqual({ ...it }, expected));
});

test('a new field that the constructor makes from its arguments needs a migration', async () => {
  const first = scripted(() => ({ user: null }), { types: [class User { constructor(name) { this.name = name; } }] });
  const [{ User: Plain }, { User: Derived }] = [
    { User: class User { constructor(name) { this.name = name; this.tags = []; } } },
    { User: class User { constructor(name) { this.name = name; this.isAda = name === 'Ada'; } } },
  ];
  await first.run((it) => void (it.user = new it.constructor.types[0]('Ada')));
  const next = (User) => release(first, { user: null }, { types: [User] });
  assert.deepEqual(await (await next(Plain)).run((it) => ({ ...it.user })), { name: 'Ada', tags: [] });
  await assert.rejects((await next(Derived)).run((it) => it.user.isAda), /lacks the field `isAda`/);
});

test('a field that reads the context hides no rename', async () => {
  const next = await withAccount(false);
  const renamed = await next(() => ({ at: context().timeMs, cents: 0 }));
  await assert.rejects(renamed.run((it) => it.account.cents), /lost the field `balance`/);
});

test('a constant has one name, and a constructor may make frozen values', async () => {
  const Status = { OPEN: Object.freeze({}) };
  assert.throws(() => scripted(() => ({}), { constants: { Status, DEFAULT: Status.OPEN } }), /same constant/);
  class Money { constructor() { Object.freeze(this); } }
  const state = scripted(() => ({ total: new Money(), items: Object.freeze([]) }));
  assert.equal(await state.run((it) => it.items.length), 0);
});
