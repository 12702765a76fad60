'use strict';

// What is particular to `evaluate` and the alarm in JavaScript. Conformance scenarios do the rest.

const assert = require('node:assert/strict');
const { Alarm, HostFaultError, Refusal } = require('libraft');
const { Cluster } = require('libraft/testing');
const test = require('node:test');
const { Recorder, TIMEOUT_MS, alone, cleanup, errorOf } = require('./support.js');
const { eventually, folder, openNode } = require('./support.js');

/** Records its effects: a request in capitals, or `woken`. */
class Shouter extends Recorder {
  evaluatesFrom = 0;
  alarm = new Alarm();

  evaluate({ requests: [first] }) {
    return { results: ['done'], effect: String(first).toUpperCase() || 'woken' };
  }
}

const shouterWith = (evaluate) => Object.assign(new Shouter(), { evaluate });
const withCode = (code) => Object.assign(new Error('planned'), { code });

void test('a batch and its effect have the same index, term, version and time', async (t) => {
  const batches = [];
  const entries = [];
  const machine = shouterWith(async (batch) => {
    batches.push(batch);
    const results = batch.requests.map((it) => (it.length > 1 ? it : new Refusal('too short')));
    return { results, effect: Uint8Array.of(7) };
  });
  machine.apply = (applied) => void entries.push(...applied);
  const { group } = await alone(t, machine, { group: { machineVersion: 3 } });
  const before = Date.now();
  const [first, refused, last] = await group.proposeBatch(['ab', 'c', 'def']);
  assert.deepEqual([String(first.result), String(last.result)], ['ab', 'def']);
  assert.equal(refused.code, 'ENTRY_REFUSED');
  assert.deepEqual(batches.flatMap((it) => it.requests.map(String)), ['ab', 'c', 'def']);
  const { index, term, machineVersion, timeMs } = batches[0];
  const effect = { index, term, machineVersion, timeMs, isEffect: true, data: Buffer.of(7) };
  assert.deepEqual({ ...entries[0] }, effect);
  assert.ok(Math.abs(timeMs - before) < TIMEOUT_MS, `${timeMs} is near ${before}`);
  assert.equal(JSON.parse(JSON.stringify(batches[0])).index, Number(first.index));
});

void test('members named evaluate, alarm and wakeAt turn nothing on', async (t) => {
  const own = { evaluate: assert.fail, wakeAt: assert.fail, alarm: { external: 'bell' } };
  const machine = Object.assign(new Recorder(), own);
  const { group } = await alone(t, machine);
  await group.propose('command');
  assert.deepEqual(machine.texts, ['command']);
});

void test('a wrong evaluatesFrom, or one without evaluate, is refused at the start', async (t) => {
  const node = await openNode(folder(t));
  const wrong = [true, -1, 0.5, '0', 2 ** 32].map((evaluatesFrom) => ({ evaluatesFrom }));
  for (const members of [...wrong, { evaluate: undefined }]) {
    const start = () => node.startGroup({ groupId: 1 }, Object.assign(new Shouter(), members));
    assert.throws(start, { code: 'INVALID_ARGUMENT', message: /evaluatesFrom/ });
  }
});

void test('an error or an invalid answer fails only its request, without a stack', async (t) => {
  const cycle = new Error('cycle');
  cycle.cause = cycle;
  const failures = [
    [() => JSON.parse('{'), /SyntaxError/],
    [() => Promise.reject(withCode('ENOENT')), /Error: planned/],
    [() => Promise.reject(cycle), /cycle/],
    [() => Promise.reject(null), /null/],
    [() => undefined, /evaluate returned undefined/],
    [() => ['result'], /return \{ results, effect \}/],
    [() => ({ results: [5] }), /evaluate returned the number 5 for request 0/],
    [() => ({ results: [] }), /0 results for 1 requests/],
    [() => ({ results: ['a', 'b'] }), /2 results for 1 requests/],
    [() => ({ results: ['a'], effect: 5 }), /effect/],
    [() => ({ results: ['a'], effect: Promise.resolve('a') }), /effect/],
  ];
  const machine = new Shouter();
  const { group } = await alone(t, machine);
  for (const [evaluate, message] of failures) {
    machine.evaluate = evaluate;
    const error = await errorOf(group.propose('bad'));
    assert.equal(error.code, 'EVALUATE_FAILED', error.message);
    assert.match(error.message, message);
    assert.doesNotMatch(error.message, /\.js:/);
  }
  delete machine.evaluate;
  await group.propose('good');
  assert.deepEqual(machine.texts, ['GOOD']);
});

void test('a fault of the host stops the group, and is the cause of its error', async (t) => {
  const faults = [
    new HostFaultError('the volume is gone'),
    new RangeError('Array buffer allocation failed'),
    new Error('wrapped', { cause: withCode('ENOSPC') }),
    ...['ENOMEM', 'EDQUOT', 'EIO', 'EROFS'].map(withCode),
  ];
  for (const fault of faults) {
    const { group } = await alone(t, shouterWith(() => Promise.reject(fault)));
    const error = await errorOf(group.propose('x'));
    assert.equal(error.code, 'APPLY_FAILED', error.message);
    assert.equal(error.cause, fault);
  }
});

void test('an alarm works without a node, and refuses what is no time', () => {
  const alarm = new Alarm();
  alarm.wakeAt(2 ** 50);
  for (const wrong of [-1, 0.5, NaN, new Date()]) {
    assert.throws(() => alarm.wakeAt(wrong), { code: 'INVALID_ARGUMENT' });
  }
  assert.equal(alarm.timeMs, 2 ** 50);
  alarm.wakeAt(undefined);
  assert.equal(alarm.timeMs, undefined);
});

void test("a factory's state machine evaluates, and is woken as it has asked before", async (t) => {
  const machine = new Shouter();
  machine.alarm.wakeAt(1);
  const factory = { start: () => machine, delete: () => undefined };
  const start = (node) => node.startCatalog({ groupId: 1 }, factory);
  const cluster = await Cluster.open(start, { size: 1, directory: folder(t) });
  cleanup(t, () => cluster.close());
  await cluster.get(1).createGroup({ groupId: 7, members: [1] }, { timeoutMs: TIMEOUT_MS });
  await eventually('it is woken', () => machine.texts.length > 0);
  assert.deepEqual(machine.texts, ['woken']);
  cluster.node(1).node.group(7).wakeAt(2 ** 50);
  assert.equal(machine.alarm.timeMs, 2 ** 50);
});
