'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { inspect } = require('node:util');
const { LibraftError } = require('libraft');
const { Recorder, alone, errorOf, eventually, folder, openNode } = require('./support.js');

/** The value as it is in a log or an HTTP answer: a part of a larger JSON text. */
const written = (value) => JSON.parse(JSON.stringify({ time: 'now', value })).value;

test('statuses, members, completions and groups can be written as JSON', async (t) => {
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
  assert.deepEqual(written(group), { groupId: 1 });
});

test('events can be written as JSON', async (t) => {
  const { node, group } = await alone(t, new Recorder());
  // Waiting for an event does not keep the process alive, but `ref` does.
  node.ref();
  const events = group.events();
  const index = await group.takeSnapshot();
  const { value } = await events.next();
  assert.deepEqual(written(value), { kind: 'snapshot-taken', index: Number(index), bytes: value.bytes });
});

test('an id that no number can hold is written as its digits', async (t) => {
  const nodeId = 2n ** 60n + 1n;
  const node = await openNode(folder(t), nodeId);
  assert.equal(written(node.status()).nodeId, String(nodeId));
  const initialMembers = [{ nodeId, address: '127.0.0.1:0' }];
  const group = await node.startGroup({ groupId: 2 ** 53 - 1, initialMembers }, new Recorder());
  const { leader } = await eventually('it leads', () => group.status().leader && group.status());
  assert.deepEqual(written(leader), { nodeId: String(nodeId), address: leader.address });
  assert.equal(written(group.status()).groupId, 2 ** 53 - 1);
});

test('an error can be written as JSON, with its message and the leader', async (t) => {
  const { group } = await alone(t, Object.assign(new Recorder(), { apply: () => [] }));
  const error = await errorOf(group.propose('x'));
  const { code, message, outcome } = written(error);
  assert.deepEqual([code, message, outcome], ['APPLY_FAILED', error.message, 'unknown']);
  assert.equal(written(group.status()).failure.message, error.message);
});

test('the warning in a status is an error like all others', async (t) => {
  const stuck = Object.assign(new Recorder(), { apply: () => new Promise(() => {}) });
  const { group } = await alone(t, stuck);
  group.propose('x').catch(() => undefined);
  const isAboutApply = ({ warning }) => warning?.code === 'BUSY' && warning;
  const warning = await eventually('it warns', () => isAboutApply(group.status()));
  assert.ok(warning instanceof LibraftError);
  assert.equal(written(warning).message, warning.message);
});

test('to print, compare, copy and clone a status shows its data alone', async (t) => {
  const { group } = await alone(t, new Recorder());
  const [member] = group.members();
  const plain = Object.fromEntries(Object.entries(member));
  assert.deepEqual([plain.raftId, plain.nodeId, plain.role], [1n, 1n, 'voter']);
  assert.deepStrictEqual(member, plain);
  assert.equal(inspect(member), inspect(plain));
  assert.deepStrictEqual({ ...member }, plain);
  assert.deepStrictEqual(structuredClone(member), plain);
});
