'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { inspect } = require('node:util');
const { MessageChannel, receiveMessageOnPort } = require('node:worker_threads');
const { LibraftError, Operation, listBackups } = require('libraft');
const { MemoryStorage, Recorder, alone } = require('./support.js');
const { eventually, folder, openNode, openStore } = require('./support.js');

/** The value as it is in a log or an HTTP answer: a part of a larger JSON text. */
const written = (value) => JSON.parse(JSON.stringify({ time: 'now', value })).value;

test('statuses, members and completions can be written as JSON', async (t) => {
  const { node, group } = await alone(t, new Recorder());
  const done = await group.propose('x');
  const status = written(group.status());
  assert.deepEqual([status.groupId, status.role, status.leader.nodeId], [1, 'leader', 1]);
  assert.equal(status.appliedIndex, Number(done.index));
  assert.deepEqual([written(node.status()).nodeId, written(group.members())[0].raftId], [1, 1]);
  assert.deepEqual(written(done), {
    index: Number(done.index),
    term: Number(done.term),
    result: written(Buffer.from('1')),
  });
});

test('an id that no number can hold is written as its digits', async (t) => {
  const nodeId = 2n ** 60n + 1n;
  const node = await openNode(folder(t), nodeId);
  assert.equal(written(node.status()).nodeId, String(nodeId));
  const initialMembers = [{ nodeId, address: '127.0.0.1:0' }];
  const group = node.startGroup({ groupId: 2 ** 53 - 1, initialMembers }, new Recorder());
  const { leader } = await eventually('it leads', () => group.status().leader && group.status());
  assert.deepEqual(written(leader), { nodeId: String(nodeId), address: leader.address });
  assert.equal(written(group.status()).groupId, 2 ** 53 - 1);
});

/** The value after spreading, after `structuredClone`, and after `postMessage`. */
function copiesOf(value) {
  const { port1, port2 } = new MessageChannel();
  port1.postMessage(value);
  const posted = receiveMessageOnPort(port2).message;
  port1.close();
  return [{ ...value }, structuredClone(value), posted];
}

/** Asserts that `copy` has all that a program can read from `value`, also through getters. */
function assertSameData(copy, value) {
  if (value instanceof Uint8Array) return assert.deepEqual([...copy], [...value]);
  if (typeof value !== 'object' || value === null) return assert.equal(copy, value);
  const inherited = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value)));
  const getters = inherited.filter(([name, { get }]) => get && name !== '__proto__');
  for (const name of [...Object.keys(value), ...getters.map(([name]) => name)]) {
    assertSameData(copy[name], value[name]);
  }
}

test('results survive spreading, structuredClone and postMessage', async (t) => {
  const entries = [];
  const batches = [];
  const apply = (batch, columns) => batches.push(columns) && batch.map((entry) => String(entries.push(entry)));
  const { node, group } = await alone(t, Object.assign(new Recorder(), { apply }));
  const [store, archive] = [await openStore(t), new MemoryStorage()];
  const lease = await store.lease(60_000);
  await store.put('k', 'v', { lease });
  const results = [
    await group.propose('x'),
    await group.proposeBatch(['y', 'z']),
    ...entries,
    ...batches,
    ...[group.status(), group.members(), node.status(), node.health()],
    await group.backup(archive),
    await listBackups(archive),
    await store.get('k'),
    await store.txn({ then: [Operation.get({ prefix: '' }), Operation.increment('n')] }),
    await store.changes('k', 1),
    await store.leaseInfo(lease),
    await store.status(),
  ];
  for (const result of results) for (const copy of copiesOf(result)) assertSameData(copy, result);
  for (const result of [group.status(), await store.range({ prefix: '' })]) {
    assert.doesNotThrow(() => JSON.stringify(structuredClone(result.toJSON())));
  }
  assert.deepEqual({ ...results[0] }.result, Buffer.from('1'));
});

test('a clone of a completion does not copy the results of other calls', async (t) => {
  const apply = (batch) => batch.map((entry) => entry.data);
  const { group } = await alone(t, Object.assign(new Recorder(), { apply }));
  const completions = await Promise.all(Array.from({ length: 200 }, () => group.propose('x'.repeat(1000))));
  for (const { result } of completions.map((it) => structuredClone(it))) {
    assert.equal(result.buffer.byteLength, 1000);
  }
});

test('an error within a result keeps its code and outcome in a copy, whatever its cause', async (t) => {
  const thrown = Object.assign(new Error('planned'), { cannotBeCloned() {} });
  const apply = () => Promise.reject(thrown);
  const { group } = await alone(t, Object.assign(new Recorder(), { apply }));
  const [failed] = await group.proposeBatch(['x']);
  const { failure } = group.status();
  assert.ok(failed instanceof LibraftError && failure.cause === thrown);
  assert.match(inspect(failure), /^LibraftError: [^]*APPLY_FAILED/);
  for (const copy of copiesOf({ failed, status: group.status() })) {
    assert.deepEqual([copy.failed.code, copy.failed.outcome], ['APPLY_FAILED', 'unknown']);
    const { code, message } = copy.status.failure;
    assert.deepEqual([code, message], ['APPLY_FAILED', failure.message]);
  }
});
