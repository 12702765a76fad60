'use strict';

// The test cluster of `libraft/testing`.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { appendFileSync, readFileSync, readdirSync } = require('node:fs');
const { createServer } = require('node:net');
const { join } = require('node:path');
const test = require('node:test');
const { Cluster } = require('libraft/testing');
const { Recorder, TIMEOUT_MS, cleanup, errorOf, folder } = require('./support.js');

const GROUP = { groupId: 1, proposalTimeoutMs: TIMEOUT_MS };

async function startRecorder(node) {
  const machine = new Recorder();
  return { machine, group: await node.startGroup(GROUP, machine) };
}

async function open(t, start = startRecorder, options = {}) {
  const cluster = await Cluster.open(start, { directory: folder(t), ...options });
  cleanup(t, () => cluster.close());
  return cluster;
}

test('another node leads when the leader is stopped, which catches up at its start', async (t) => {
  const cluster = await open(t);
  const first = await cluster.leader();
  await cluster.get(first).group.propose('before');
  await cluster.stop(first);
  const second = await cluster.leader();
  assert.notEqual(second, first);
  assert.deepEqual(cluster.running, cluster.nodeIds.filter((id) => id !== first));
  await cluster.get(second).group.propose('after');
  await cluster.start(first);
  assert.deepEqual(cluster.get(first).machine.texts, ['before', 'after']);
});

test('each node in turn can be emptied, and votes again when its start resolves', async (t) => {
  const cluster = await open(t);
  await cluster.get(1).group.propose('kept');
  for (const id of cluster.nodeIds) {
    const before = cluster.node(id).node.status().incarnation;
    await cluster.empty(id);
    await cluster.start(id);
    const { incarnation } = cluster.node(id).node.status();
    assert.notEqual(incarnation, before);
    const own = cluster.get(id).group.members().filter(({ nodeId }) => nodeId === id);
    const roles = own.map((member) => [member.incarnation, member.role]);
    assert.deepEqual(roles, [[incarnation, 'voter']]);
    assert.deepEqual(cluster.get(id).machine.texts, ['kept']);
  }
});

test('all nodes can be stopped, and started one by one', async (t) => {
  const cluster = await open(t);
  await cluster.get(2).group.propose('kept');
  await cluster.stop(cluster.nodeIds);
  for (const id of cluster.nodeIds) await cluster.start(id);
  assert.deepEqual(cluster.get(1).machine.texts, ['kept']);
});

test("the program's files survive a restart, but not the emptying of the node", async (t) => {
  const stops = [];
  const start = (node) => {
    appendFileSync(join(node.directory, 'starts'), '+');
    node.onStop(() => stops.push('older'));
    // A closed node would refuse to start a group.
    node.onStop(async () => stops.push((await startRecorder(node)).group.groupId));
    return readFileSync(join(node.directory, 'starts'), 'utf8');
  };
  const cluster = await open(t, start, { size: 1 });
  await cluster.restart(1);
  assert.deepEqual([cluster.get(1), stops], ['++', [1n, 'older']]);
  await cluster.empty(1);
  await cluster.start(1);
  assert.equal(cluster.get(1), '+');
});

test('every cleanup has a quorum when the cluster closes', async (t) => {
  const counts = [];
  const start = async (node) => {
    const store = await node.startStore();
    node.onStop(async () => counts.push(Number(await store.increment('stops'))));
  };
  await (await Cluster.open(start, { directory: folder(t) })).close();
  assert.deepEqual(counts, [1, 2, 3]);
});

test('the port of a stopped node stays reserved, and close leaves no file', async (t) => {
  const directory = folder(t);
  const cluster = await Cluster.open(startRecorder, { directory, size: 1 });
  const port = Number(cluster.node(1).node.status().address.split(':')[1]);
  await cluster.stop(1);
  const hex = port.toString(16).toUpperCase().padStart(4, '0');
  const established = new RegExp(`^ *\\d+: 0100007F:${hex} \\S+ 01 `, 'm');
  assert.match(readFileSync('/proc/net/tcp', 'utf8'), established);
  await cluster.close();
  await cluster.close();
  assert.deepEqual(readdirSync(directory), []);
  const server = createServer().listen(port, '127.0.0.1');
  await once(server, 'listening');
  server.close();
});

test('the leader of a registered group is found among several groups', async (t) => {
  const cluster = await open(t, async (node) => {
    await node.startGroup(GROUP, new Recorder());
    if (node.nodeId !== 2n) return;
    const alone = { groupId: 7, initialMembers: [node.initialMembers[1]] };
    node.register(await node.node.startGroup(alone, new Recorder()));
  });
  assert.equal(await cluster.leader(7), 2n);
  assert.match((await errorOf(cluster.leader())).message, /groupId.*\[1, 7\]/);
});

test('a wait that cannot end says what it waits for, and which nodes run', async (t) => {
  const start = (node) => (node.nodeId === 3n ? undefined : startRecorder(node));
  const error = await errorOf(Cluster.open(start, { directory: folder(t), timeoutMs: 200 }));
  assert.deepEqual([error.code, error.outcome], ['TIMEOUT', 'unknown']);
  assert.match(error.message, /for group 1 on node 1; the running nodes are \[1, 2, 3\]\nnode 1: /);
});

test('if the start function throws, open rejects with that and closes the nodes', async (t) => {
  const directory = folder(t);
  const machines = [];
  const start = async (node) => {
    machines.push((await startRecorder(node)).machine);
    if (node.nodeId === 2n) throw new RangeError('not today');
  };
  assert.equal((await errorOf(Cluster.open(start, { directory }))).message, 'not today');
  assert.deepEqual(machines.map(({ destroyed }) => destroyed), [1, 1]);
  assert.deepEqual(readdirSync(directory), []);
});

test('a mistake gets a clear error, and changes nothing', async (t) => {
  const cluster = await open(t, startRecorder, { size: 1 });
  const refuses = (call, message) => assert.rejects(call, { code: 'INVALID_ARGUMENT', message });
  await refuses(cluster.stop([1, 4]), /there is no node 4/);
  await refuses(cluster.start(1), /node 1 is running already/);
  await refuses(Cluster.open(startRecorder, { size: 0 }), /at least one node/);
  await refuses(Cluster.open(startRecorder, { nodeId: 1 }), /`nodeId` differs/);
  await refuses(Cluster.open(startRecorder, { directory: folder(t), tikMs: 1 }), /tikMs/);
  await cluster.stop(1);
  assert.throws(() => cluster.get(1), /node 1 is stopped/);
});

test('a cluster of stores keeps its keys when the leader is emptied', async (t) => {
  const cluster = await open(t, (node) => node.startStore({ proposalTimeoutMs: TIMEOUT_MS }));
  const leader = await cluster.leader();
  const before = cluster.get(leader);
  await before.put('k', 'v', { idempotencyKey: 'first' });
  await cluster.empty(leader);
  await assert.rejects(before.get('k'), { code: 'CLOSED' });
  await cluster.start(leader);
  const { items } = await cluster.get(leader).range({ key: 'k', local: true });
  assert.equal(String(items[0].value), 'v');
});
