'use strict';

// The test cluster of `libraft/testing`.

const assert = require('node:assert/strict');
const { appendFileSync, readFileSync, readdirSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { Cluster } = require('libraft/testing');
const { TIMEOUT_MS, Recorder, cleanup, errorOf, folder } = require('./support.js');

const GROUP = { groupId: 1, proposalTimeoutMs: TIMEOUT_MS };

async function startRecorder(node) {
  const machine = new Recorder();
  return { machine, group: node.startGroup(GROUP, machine) };
}

async function open(t, start = startRecorder, options = {}) {
  const cluster = await Cluster.open(start, { directory: folder(t), ...options });
  cleanup(t, () => cluster.close());
  return cluster;
}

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
    const store = node.startStore();
    node.onStop(async () => counts.push(Number(await store.increment('stops'))));
  };
  await (await Cluster.open(start, { directory: folder(t) })).close();
  assert.deepEqual(counts, [1, 2, 3]);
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
  await refuses(Cluster.open(startRecorder, { nodeId: 1 }), /chooses `nodeId`/);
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
  const { items } = await cluster.get(leader).range({ key: 'k' }, { local: true });
  assert.equal(String(items[0].value), 'v');
});
