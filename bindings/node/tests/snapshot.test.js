'use strict';

const assert = require('node:assert/strict');
const { createHash, randomBytes } = require('node:crypto');
const { Readable } = require('node:stream');
const { pipeline } = require('node:stream/promises');
const test = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { Change, generateClusterKey } = require('libraft');
const { Recorder, alone, errorOf, eventually, textOf } = require('./support.js');
const { folder, libraryThreads, openNode, startAlone } = require('./support.js');

const MEBIBYTE = 1 << 20;

/** A state machine with a large state, which it streams. */
class Large {
  constructor(bytes) {
    this.bytes = bytes;
  }

  apply() {}

  async saveSnapshot(writable) {
    // A pipeline ends the stream by itself, and waits for the disk.
    const pieces = function* (bytes) {
      for (let at = 0; at < bytes.length; at += 100_000) yield bytes.subarray(at, at + 100_000);
    };
    await pipeline(Readable.from(pieces(this.bytes)), writable);
  }

  async restoreSnapshot(readable) {
    const hash = createHash('sha256');
    this.restored = 0;
    for await (const chunk of readable) {
      hash.update(chunk);
      this.restored += chunk.length;
    }
    this.hash = hash.digest('hex');
  }
}

test('a large state is streamed into a snapshot and out of it again', async (t) => {
  const path = folder(t);
  const bytes = randomBytes(3 * MEBIBYTE);
  const node = await openNode(path);
  const group = await startAlone(node, new Large(bytes));
  const { index } = await group.propose('x');
  assert.equal(await group.takeSnapshot(), index);
  assert.equal(group.status().snapshotIndex, index);
  await node.close();

  const machine = new Large();
  await startAlone(await openNode(path), machine);
  assert.equal(machine.restored, bytes.length);
  assert.equal(machine.hash, createHash('sha256').update(bytes).digest('hex'));
});

/** Saves a snapshot while `apply` continues. The test decides when the save may continue. */
class Concurrent extends Recorder {
  kind = 'concurrent';
  released = [];

  constructor() {
    super();
    this.saving = new Promise((resolve) => (this.onSaving = resolve));
    this.let = new Promise((resolve) => (this.go = resolve));
  }

  prepareSnapshot() {
    return [...this.texts];
  }

  async saveSnapshot(writable, prepared) {
    this.onSaving();
    await this.let;
    writable.write(JSON.stringify(prepared));
  }

  releaseSnapshot(prepared) {
    this.released.push(prepared);
  }
}

test('a concurrent machine applies while it saves, and its view is released once', async (t) => {
  const path = folder(t);
  const machine = new Concurrent();
  const node = await openNode(path);
  const group = await startAlone(node, machine);
  await group.propose('in the view');
  const taken = group.takeSnapshot();
  await machine.saving;
  await group.propose('beside it');
  assert.deepEqual(machine.released, []);
  machine.go();
  await taken;
  await eventually('the view is released', () => machine.released.length === 1);
  assert.deepEqual(machine.released, [['in the view']]);
  await node.close();
  assert.equal(machine.destroyed, 1);
});

for (const kind of ['in-memory', 'concurrent']) {
  test(`closing does not wait for a save of an ${kind} machine that does not end`, async (t) => {
    const machine = new Concurrent();
    machine.kind = kind;
    if (kind === 'in-memory') {
      Object.assign(machine, { prepareSnapshot: undefined, releaseSnapshot: undefined });
    }
    const { node, group } = await alone(t, machine);
    await group.propose('x');
    const taken = errorOf(group.takeSnapshot());
    await machine.saving;
    await node.close();
    // The save of a prepared view ends first, so its error may come before that of the close.
    const codes = kind === 'concurrent' ? ['CLOSED', 'SAVE_FAILED'] : ['CLOSED'];
    assert.ok(codes.includes((await taken).code));
    assert.equal(machine.destroyed, 0, 'its callback is still running');
    machine.go();
    await eventually('it is destroyed', () => machine.destroyed === 1);
    await eventually('no thread is left', () => libraryThreads() === 0);
  });
}

test('an abandoned callback sees its cancellation', async (t) => {
  const found = [];
  let asked;
  const saving = new Promise((resolve) => (asked = resolve));
  const machine = Object.assign(new Recorder(), {
    async saveSnapshot(writable) {
      found.push(writable.cancelled);
      asked();
      await eventually('the save is cancelled', () => writable.cancelled);
      found.push(writable.cancelled);
    },
  });
  const { node, group } = await alone(t, machine);
  await group.propose('x');
  const taken = errorOf(group.takeSnapshot());
  await saving;
  await node.close();
  await taken;
  await eventually('the callback has ended', () => found.length === 2);
  assert.deepEqual(found, [false, true]);
});

test('a save that fails fails the snapshot, and the group continues', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  await group.propose('x');
  machine.saveSnapshot = async (writable) => {
    writable.write('half of it');
    await nextTurn();
    throw new RangeError('planned');
  };
  const error = await errorOf(group.takeSnapshot());
  assert.equal(error.code, 'SAVE_FAILED');
  assert.match(error.message, /RangeError: planned\n\s+at .*snapshot\.test\.js/);
  assert.equal(error.cause.constructor, RangeError);

  machine.saveSnapshot = (writable) => void writable.write(42);
  const wrongType = await errorOf(group.takeSnapshot());
  assert.match(wrongType.message, /ERR_INVALID_ARG_TYPE/);

  machine.saveSnapshot = (writable) => void writable.destroy(new Error('broken by its user'));
  assert.match((await errorOf(group.takeSnapshot())).message, /broken by its user/);

  delete machine.saveSnapshot;
  assert.equal((await group.propose('y')).result.toString(), '2');
  await group.takeSnapshot();
});

test('a restore cancels the save of a view, and waits for the promise of its release', async (t) => {
  const path = folder(t);
  const clusterKey = generateClusterKey();
  const options = { groupId: 1n, retainedEntries: 0 };
  let leaderNode = await openNode(path, 1n, { clusterKey });
  await startAlone(leaderNode, new Recorder());
  const reopenLeader = async (key) => {
    await leaderNode.close();
    leaderNode = await openNode(path, 1n, { clusterKey: key });
    const group = leaderNode.startGroup(options, new Recorder());
    await group.waitReady();
    return group;
  };
  let leader = await reopenLeader(clusterKey);

  const steps = [];
  const machine = Object.assign(new Concurrent(), {
    async saveSnapshot(writable) {
      if (steps.includes('restored')) return;
      this.onSaving();
      await eventually('the save is cancelled', () => writable.cancelled);
    },
    async releaseSnapshot() {
      steps.push('releasing');
      await this.let;
      steps.push('released');
    },
    async restoreSnapshot(readable) {
      steps.push('restored');
      await textOf(readable);
    },
  });
  const node = await openNode(path, 2n, { clusterKey });
  const learner = node.startGroup(options, machine);
  await leader.changeMembership([Change.addLearner(2n, node.status().address)]);
  await learner.waitReady();
  steps.length = 0;
  const taken = learner.takeSnapshot();
  await machine.saving;

  // With another key, the leader cannot reach the learner.
  leader = await reopenLeader(generateClusterKey());
  const missed = (await leader.propose('missed')).index;
  await leader.takeSnapshot();
  await eventually('the log is compacted', () => leader.status().firstIndex > missed);
  leader = await reopenLeader(clusterKey);
  await eventually('the view is being released', () => steps.length > 0);
  const { index } = await leader.propose('meanwhile');
  await eventually('the learner keeps its log', () => learner.status().lastIndex >= index);
  assert.deepEqual(steps, ['releasing']);
  machine.go();
  await taken;
  assert.deepEqual(steps.slice(0, 3), ['releasing', 'released', 'restored']);
});
