'use strict';

// The callbacks of a catalog's factory.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const test = require('node:test');
const { TIMEOUT_MS, Recorder, collectGarbage } = require('./support.js');
const { errorOf, eventually, folder, openNode } = require('./support.js');

const PATIENT = { proposalTimeoutMs: TIMEOUT_MS };
const ALONE = [{ nodeId: 1, address: '127.0.0.1:0' }];
const ROOM = 7n;

class Rooms {
  machines = new Map();
  /** Each deleted group, with how often its state machine had been destroyed by then. */
  deleted = [];
  make = () => new Recorder();

  async start({ groupId }) {
    this.machines.set(groupId, this.make());
    return { machine: this.machines.get(groupId), options: PATIENT };
  }

  delete(group) {
    this.deleted.push({ ...group, destroyed: this.machines.get(group.groupId)?.destroyed });
    this.machines.delete(group.groupId);
  }
}

function startCatalog(node, factory, initialMembers = ALONE) {
  return node.startCatalog({ groupId: 1, initialMembers, ...PATIENT }, factory);
}

async function aloneWith(t, factory) {
  const node = await openNode(folder(t));
  const catalog = startCatalog(node, factory);
  return { node, catalog, create: () => catalog.createGroup({ groupId: ROOM, members: [1] }) };
}

const problemOn = (node, text) =>
  eventually(text, () => node.health().problems.some((it) => it.message.includes(text)));

/** A promise with its `resolve` as `open`. */
function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open });
}

test('a deleted group is released, and its id starts empty', async (t) => {
  const rooms = new Rooms();
  const { node, catalog, create } = await aloneWith(t, rooms);
  for (let i = 0; i < 2; i++) {
    await create();
    node.group(ROOM).events();
    assert.equal(`${(await node.group(ROOM).propose('x')).result}`, '1');
    const references = [node.group(ROOM), rooms.machines.get(ROOM)].map((it) => new WeakRef(it));
    await catalog.deleteGroup(ROOM);
    await eventually('the group and its state machine are collected', async () => {
      await collectGarbage();
      return references.every((reference) => reference.deref() === undefined);
    });
  }
});

test('a callback that fails is reported by the health, and repeated', async (t) => {
  const rooms = new Rooms();
  const { node, catalog, create } = await aloneWith(t, rooms);
  rooms.start = () => Promise.reject(new Error('the volume is missing'));
  const created = create();
  await problemOn(node, 'the volume is missing');
  const refused = new Recorder();
  rooms.start = () => ({ machine: refused, options: { noSuchOption: 1 } });
  await problemOn(node, 'noSuchOption');
  await eventually('it is destroyed', () => refused.destroyed > 0);
  rooms.start = () => new Recorder();
  await created;

  rooms.delete = () => assert.fail('the volume is read-only');
  const deleted = catalog.deleteGroup(ROOM);
  await problemOn(node, 'the volume is read-only');
  delete rooms.delete;
  await deleted;
  await eventually('the node is healthy', () => node.health().healthy);
});

test('the next open and a deletion wait for the promise of destroy', async (t) => {
  const [rooms, events] = [new Rooms(), []];
  let mayClose = gate();
  rooms.make = () =>
    Object.assign(new Recorder(), {
      kind: 'on-disk',
      sync() {},
      prepareSnapshot() {},
      open: () => (events.push('open'), 0),
      destroy: () => mayClose.then(() => events.push('destroy')),
    });
  rooms.delete = () => void events.push('delete');
  const { node, catalog, create } = await aloneWith(t, rooms);
  await create();
  await Promise.all([catalog.group.stop(), node.group(ROOM).stop()]);
  const next = startCatalog(node, rooms);
  await assert.rejects(node.forgetGroup(ROOM), { code: 'BUSY' });
  await next.listGroups();
  mayClose.open();
  await next.waitReady({ timeoutMs: TIMEOUT_MS });
  await node.group(ROOM).waitReady({ timeoutMs: TIMEOUT_MS });
  mayClose = gate();
  const deleted = next.deleteGroup(ROOM);
  await problemOn(node, 'still runs');
  mayClose.open();
  await deleted;
  assert.deepEqual(events, ['open', 'destroy', 'open', 'destroy', 'delete']);
});

test('a group is deleted while its snapshot is being saved', async (t) => {
  const [rooms, saving] = [new Rooms(), gate()];
  const saveSnapshot = (writable) => (saving.open(), once(writable, 'close'));
  const methods = { kind: 'concurrent', prepareSnapshot() {}, saveSnapshot };
  rooms.make = () => Object.assign(new Recorder(), methods);
  const { node, catalog, create } = await aloneWith(t, rooms);
  await create();
  await node.group(ROOM).propose('x');
  const failed = errorOf(node.group(ROOM).takeSnapshot());
  await saving;
  await Promise.all([catalog.deleteGroup(ROOM), failed]);
  assert.equal(rooms.deleted[0].destroyed, 1);
});

test('a callback may await close, and what it then returns is destroyed', async (t) => {
  const [machine, closed] = [new Recorder(), gate()];
  const { node, create } = await aloneWith(t, {
    async start() {
      await node.close();
      closed.open();
      return machine;
    },
    delete() {},
  });
  await errorOf(create());
  await closed;
  await eventually('the state machine is destroyed', () => machine.destroyed === 1);
});
