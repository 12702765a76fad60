'use strict';

// Groups that a catalog creates, moves and deletes.

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { once } = require('node:events');
const { existsSync } = require('node:fs');
const test = require('node:test');
const { Cluster } = require('libraft/testing');
const {
  TIMEOUT_MS,
  Recorder,
  collectGarbage,
  errorOf,
  eventually,
  folder,
  openNode,
  startAlone,
} = require('./support.js');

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
  const catalog = await startCatalog(node, factory);
  return { node, catalog, create: () => catalog.createGroup({ groupId: ROOM, members: [1] }) };
}

const roomOn = (node) => eventually('the group runs', () => node.group(ROOM));
const problemOn = (node, text) =>
  eventually(text, () => node.health().problems.some((problem) => problem.includes(text)));

/** A promise with its `resolve` as `open`. */
function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open });
}

test('a group is created while a node is down, and then moved and deleted', async (t) => {
  const path = folder(t);
  const nodes = await Promise.all([1n, 2n, 3n].map((nodeId) => openNode(path, nodeId)));
  const voters = nodes.map((node) => node.status());
  const rooms = nodes.map(() => new Rooms());
  const catalogs = await Promise.all(nodes.map((node, i) => startCatalog(node, rooms[i], voters)));
  await Promise.all(catalogs.map((catalog) => catalog.waitReady(TIMEOUT_MS)));
  await nodes[2].drain(TIMEOUT_MS);
  assert.deepEqual([nodes[2].status().drained, nodes[2].status().ledGroups], [true, 0]);
  nodes[2].undrain();
  await eventually('it may lead again', () => !nodes[2].status().drained);
  await nodes[2].close();

  const created = await catalogs[0].createGroup({ groupId: 7, members: [3, 1, 2], data: 'lobby' });
  assert.deepEqual([created.members, `${created.data}`], [[1n, 2n, 3n], 'lobby']);
  assert.deepEqual(JSON.parse(JSON.stringify(created)).members, [1, 2, 3]);
  const [first, second, ...more] = nodes[0].groups();
  assert.ok(first === catalogs[0].group && second === nodes[0].group(7) && more.length === 0);
  await second.propose('x');
  nodes[2] = await openNode(path, 3n, { listenAddress: voters[2].address });
  catalogs[2] = await startCatalog(nodes[2], rooms[2], voters);
  await (await roomOn(nodes[2])).readIndex();
  assert.deepEqual(rooms[2].machines.get(ROOM).texts, ['x']);

  assert.deepEqual((await catalogs[1].setMembers(ROOM, [1, 3])).members, [1n, 3n]);
  const moved = await catalogs[1].moveReplica(ROOM, 1, 2);
  assert.deepEqual([moved.members, moved.leaving, moved.settled], [[2n, 3n], [], true]);
  assert.deepEqual(await catalogs[2].listGroups(), [moved]);
  await nodes[1].group(ROOM).readIndex();
  assert.deepEqual(rooms[1].machines.get(ROOM).texts, ['x']);
  await eventually('node 1 deletes its replica', () => rooms[0].deleted.length > 0);
  assert.equal(nodes[0].group(ROOM), undefined);

  const room = nodes[2].group(ROOM);
  const events = room.events();
  await catalogs[2].deleteGroup(ROOM);
  const { generation, data } = created;
  const empty = { members: [], leaving: [], settled: false, problem: '' };
  assert.deepEqual(rooms[2].deleted, [{ groupId: ROOM, generation, data, ...empty, destroyed: 1 }]);
  while (!(await events.next()).done);
  await assert.rejects(room.propose('x'), { code: 'STOPPED' });
  await assert.rejects(catalogs[0].deleteGroup(ROOM), { code: 'GROUP_NOT_FOUND' });
});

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
  assert.ok(refused.destroyed > 0);
  rooms.start = () => new Recorder();
  await created;

  rooms.delete = () => assert.fail('the volume is read-only');
  const deleted = catalog.deleteGroup(ROOM);
  await problemOn(node, 'the volume is read-only');
  delete rooms.delete;
  await deleted;
  await eventually('the node is healthy', () => node.health().healthy);
});

test('close reports the failure of a group that was never looked up, unless it is deleted', async (t) => {
  for (const isDeleted of [false, true]) {
    const rooms = new Rooms();
    const cause = new Error('the database is damaged');
    const methods = { sync() {}, prepareSnapshot() {}, open: () => Promise.reject(cause) };
    rooms.make = () => Object.assign(new Recorder(), { kind: 'on-disk', ...methods });
    const { node, catalog, create } = await aloneWith(t, rooms);
    create().catch(() => undefined);
    await problemOn(node, cause.message);
    if (isDeleted) await catalog.deleteGroup(ROOM).then(() => node.close());
    else await assert.rejects(node.close(), { code: 'OPEN_FAILED', cause });
  }
});

test('delete waits for a callback of the state machine that outlives its group', async (t) => {
  const [rooms, applying, mayApply] = [new Rooms(), gate(), gate()];
  rooms.make = () => Object.assign(new Recorder(), { apply: () => (applying.open(), mayApply) });
  const { node, catalog, create } = await aloneWith(t, rooms);
  await create();
  const failed = errorOf(node.group(ROOM).propose('x'));
  await applying;
  const deleted = catalog.deleteGroup(ROOM);
  await problemOn(node, 'still runs');
  assert.deepEqual(rooms.deleted, []);
  mayApply.open();
  await Promise.all([deleted, failed]);
  assert.equal(rooms.deleted[0].destroyed, 1);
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
  const next = await startCatalog(node, rooms);
  await assert.rejects(node.forgetGroup(ROOM), { code: 'BUSY' });
  await next.listGroups();
  mayClose.open();
  await next.waitReady(TIMEOUT_MS);
  await node.group(ROOM).waitReady(TIMEOUT_MS);
  mayClose = gate();
  const deleted = next.deleteGroup(ROOM);
  await problemOn(node, 'still runs');
  mayClose.open();
  await deleted;
  assert.deepEqual(events, ['open', 'destroy', 'open', 'destroy', 'delete']);
});

test('a delete that outlives its node ends before it is repeated', async (t) => {
  const [directory, deleting, mayDelete] = [folder(t), gate(), gate()];
  const slow = Object.assign(new Rooms(), { delete: () => (deleting.open(), mayDelete) });
  const first = await openNode(directory);
  const catalog = await startCatalog(first, slow);
  await catalog.createGroup({ groupId: ROOM, members: [1] });
  const failed = errorOf(catalog.deleteGroup(ROOM));
  await deleting;
  await Promise.all([first.close(), failed]);
  const options = JSON.stringify({ cluster: 'tests', nodeId: 1, directory: `${directory}/node-1` });
  const program = `require(process.argv[1]).Node.open(${options})
    .then((node) => node.close(), (error) => console.log(error.code))`;
  const other = spawnSync(process.execPath, ['-e', program, require.resolve('libraft')]);
  assert.equal(String(other.stdout).trim(), 'DIRECTORY_IN_USE');
  const [node, rooms] = [await openNode(directory), new Rooms()];
  await startCatalog(node, rooms);
  await problemOn(node, 'an earlier `delete`');
  assert.deepEqual(rooms.deleted, []);
  mayDelete.open();
  await eventually('it is repeated', () => rooms.deleted.length === 1);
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

test('a callback may await close, which aborts it and destroys what it returns', async (t) => {
  const [machine, closed] = [new Recorder(), gate()];
  const { node, create } = await aloneWith(t, {
    async start(_, signal) {
      await node.close();
      closed.open(signal.reason);
      return machine;
    },
    delete() {},
  });
  await errorOf(create());
  assert.equal((await closed).code, 'CLOSED');
  await eventually('the state machine is destroyed', () => machine.destroyed === 1);
});

test('a node has the groups of the program and of its stores', async (t) => {
  const node = await openNode(folder(t));
  const store = await node.startStore({ groupId: 3, initialMembers: ALONE });
  const group = await startAlone(node, new Recorder());
  assert.deepEqual(node.groups().map((it) => [group, store.group].indexOf(it)), [0, 1]);
  await Promise.all([group.stop(), store.close()]);
  assert.deepEqual([node.group(1), node.groups()], [undefined, []]);
  await node.forgetGroup(1);
});

test('wrong arguments are explained', async (t) => {
  const { node, catalog } = await aloneWith(t, new Rooms());
  await assert.rejects(node.startCatalog({ groupId: 2 }, { start() {} }), /`delete` of the factory/);
  await assert.rejects(node.startCatalog({ groupId: 2 }, new Rooms()), { code: 'GROUP_EXISTS' });
  await assert.rejects(catalog.createGroup({ groupId: 7, members: 1 }), /must be an array/);
  await assert.rejects(catalog.createGroup({ groupId: 7, members: [9] }), { code: 'UNKNOWN_MEMBER' });
});

test('the test cluster stops a node only when its state machine has closed its files', async (t) => {
  const mayClose = gate();
  const methods = { kind: 'on-disk', sync() {}, prepareSnapshot() {}, open: () => 0 };
  const start = (node) => {
    const destroy = () => (Number(node.nodeId) === 1 ? mayClose : undefined);
    return node.startGroup({ groupId: 1 }, Object.assign(new Recorder(), methods, { destroy }));
  };
  const cluster = await Cluster.open(start, { directory: folder(t) });
  try {
    const { node } = cluster.node(1);
    const first = cluster.stop(1).then(() => 'stopped');
    await node.close();
    await cluster.stop(2);
    assert.equal(await Promise.race([first, 'waits']), 'waits');
    mayClose.open();
    await first;
  } finally {
    mayClose.open();
    await cluster.close();
  }
});

test('the test cluster waits for the groups of a catalog', async (t) => {
  const start = (node) => node.startCatalog({ groupId: 1, ...PATIENT }, new Rooms());
  const cluster = await Cluster.open(start, { directory: folder(t) });
  try {
    await cluster.get(1).createGroup({ groupId: ROOM, members: [1, 2, 3] });
    for (const nodeId of [2, 3]) {
      const { directory } = cluster.node(nodeId);
      await cluster.empty(nodeId);
      await cluster.start(nodeId);
      assert.ok(!existsSync(directory), 'a late callback could change the new files');
    }
    await cluster.node(await cluster.leader(ROOM)).node.group(ROOM).propose('entry');
  } finally {
    await cluster.close();
  }
});
