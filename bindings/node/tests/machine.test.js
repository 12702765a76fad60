'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { inspect } = require('node:util');
const { TIMEOUT_MS, MemoryStorage, Recorder, alone, block } = require('./support.js');
const { errorOf, eventually, folder, openNode, startAlone } = require('./support.js');

/** A recorder with another `apply`. */
function applying(apply) {
  return Object.assign(new Recorder(), { apply });
}

test('an entry knows its index, its term and its bytes, also long after apply', async (t) => {
  const kept = [];
  const { group } = await alone(t, applying((entries) => void kept.push(...entries)));
  const done = await Promise.all(['a', 'bc', 'def'].map((text) => group.propose(text)));
  assert.deepEqual(kept.map(({ index }) => index), done.map(({ index }) => index));
  assert.deepEqual(kept.map(({ data }) => data.toString()), ['a', 'bc', 'def']);
  assert.ok(kept.every(({ term }) => term === done[0].term));
  assert.match(inspect(kept[0]), /index: 3n,\s+term: 2n,\s+data: <Buffer 61>/);
  assert.equal(done[0].result.length, 0);
});

test('a machine may take all entries in one piece, and returns its results in one', async (t) => {
  const machine = applying((entries, batch) => {
    assert.equal(batch.count, entries.length);
    assert.equal(batch.indexes[0], entries[0].index);
    assert.equal(batch.terms[batch.count - 1], entries.at(-1).term);
    return { data: batch.data, offsets: batch.offsets };
  });
  const { group } = await alone(t, machine);
  const texts = ['one', 'three', '', 'seventeen'].map((text) => text || 'x');
  const results = await group.proposeBatch(texts);
  assert.deepEqual(results.map(({ result }) => result.toString()), texts);
});

test('results may be bytes, text, or nothing', async (t) => {
  const all = [Buffer.from('bytes'), new Uint8Array([7]), 'täxt', undefined, Buffer.alloc(100, 'b')];
  let next = 0;
  const { group } = await alone(t, applying((entries) => entries.map(() => all[next++])));
  const done = await group.proposeBatch(['1', '2', '3', '4', '5']);
  assert.deepEqual(
    done.map(({ result }) => result.toString()),
    ['bytes', '\x07', 'täxt', '', 'b'.repeat(100)],
  );
});

for (const [what, results, message] of [
  ['too few results', () => [], /returned 0 results for 1 entries/],
  ['a result that is no bytes', () => [5], /returned the number 5 for entry 0: return text for it, such as String\(result\)/],
  ['something that is no array', () => 'text', /returned the string 'text'/],
  ['offsets that do not fit', () => ({ data: Buffer.alloc(1), offsets: Uint32Array.of(0, 9) }), /offsets/],
]) {
  test(`${what} from apply stops the group with a sentence`, async (t) => {
    const { group } = await alone(t, applying(results));
    const error = await errorOf(group.propose('x'));
    assert.equal(error.code, 'APPLY_FAILED');
    assert.match(error.message, message);
  });
}

async function assertFailure(node, group, call) {
  const error = await errorOf(call);
  assert.equal(error.code, 'APPLY_FAILED');
  assert.equal(error.outcome, 'unknown');
  assert.match(error.message, /RangeError: planned\n\s+at whereItHappened \(.*machine\.test\.js/);
  assert.equal(error.cause.constructor, RangeError);
  const { failure, role } = group.status();
  assert.equal(role, 'stopped');
  assert.deepEqual([failure.code, failure.message], [error.code, error.message]);
  assert.equal(failure.cause, error.cause);
  assert.equal((await errorOf(group.propose('after'))).message, error.message);
  assert.equal((await errorOf(group.readIndex())).message, error.message);

  // Calls have reported the failure, so close does not report it again.
  await node.close();
}

function whereItHappened() {
  throw new RangeError('planned');
}

test('what apply throws stops the group, and is seen with its stack from everywhere', async (t) => {
  const { node, group } = await alone(t, applying(() => whereItHappened()));
  await assertFailure(node, group, group.propose('x'));
});

test('what an asynchronous apply throws is no different', async (t) => {
  const machine = applying(async () => {
    await nextTurn();
    whereItHappened();
  });
  const { node, group } = await alone(t, machine);
  await assertFailure(node, group, group.propose('x'));
});

test('a machine is destroyed once: after stop, after close, and if its group cannot start', async (t) => {
  const [stopped, closed, refused] = [new Recorder(), new Recorder(), new Recorder()];
  const { node, group } = await alone(t, stopped);
  await startAlone(node, closed, { groupId: 2n });
  assert.throws(() => node.startGroup({ groupId: 2n }, refused), { code: 'GROUP_EXISTS' });
  await group.stop();
  await group.stop();
  assert.deepEqual([stopped.destroyed, closed.destroyed], [1, 0]);
  await node.close();
  await node.close();
  await eventually('the refused machine is destroyed', () => refused.destroyed === 1);
  assert.deepEqual([stopped.destroyed, closed.destroyed], [1, 1]);
});

/** An on-disk state machine whose disk is new. */
class Disk extends Recorder {
  kind = 'on-disk';

  open() {
    return 0;
  }

  sync() {}

  prepareSnapshot() {
    return [...this.texts];
  }

  async saveSnapshot(writable, prepared) {
    writable.write(JSON.stringify(prepared));
  }
}

test('an on-disk machine is opened again only after its last restore has ended', async (t) => {
  const { group: source } = await alone(t, new Disk());
  await source.propose('saved');
  const archive = new MemoryStorage();
  await source.backup(archive);

  const path = folder(t);
  const initialMembers = [{ nodeId: 1n, address: '127.0.0.1:0' }];
  const options = { groupId: 1n, initialMembers, restoreFrom: archive };
  const calls = [];
  let asked;
  const restoring = new Promise((resolve) => (asked = resolve));
  const slow = Object.assign(new Disk(), {
    async restoreSnapshot() {
      await new Promise((resolve) => asked(resolve));
      calls.push('restored');
    },
  });
  const first = await openNode(path);
  const ready = errorOf(first.startGroup(options, slow).waitReady({ timeoutMs: TIMEOUT_MS }));
  const endRestore = await restoring;
  await first.close();
  assert.equal((await ready).code, 'CLOSED');

  const node = await openNode(path);
  const next = Object.assign(new Disk(), { open: () => (calls.push('open'), 0) });
  node.startGroup(options, next);
  // Groups start in order, so the first one would have been opened before this one is ready.
  await node.startGroup({ groupId: 2n, initialMembers }, new Disk()).waitReady({ timeoutMs: TIMEOUT_MS });
  endRestore();
  await eventually('it is opened', () => calls.length === 2);
  assert.deepEqual(calls, ['restored', 'open']);
});

test('a throw bars no id, but a rejected promise and an array of promises do', async (t) => {
  const node = await openNode(folder(t));
  for (const [groupId, apply, isBarred] of [
    [1, () => whereItHappened(), false],
    [2, async () => whereItHappened(), true],
    [3, (entries) => entries.map(async () => 'not awaited'), true],
  ]) {
    const group = await startAlone(node, Object.assign(new Disk(), { apply }), { groupId });
    await assert.rejects(group.propose('x'), { code: 'APPLY_FAILED' });
    await group.stop();
    const again = startAlone(node, new Disk(), { groupId });
    await (isBarred ? assert.rejects(again, /restart the process/) : again);
  }
});

test('a request that waits for the event loop at a stop bars no id', async (t) => {
  const { node, group } = await alone(t, new Disk());
  const { commitIndex } = group.status();
  const proposed = errorOf(group.propose('x', {}));
  while (group.status().commitIndex === commitIndex) block(1);
  const stopped = group.stop();
  while (node.group(1) !== undefined) block(1);
  await Promise.all([proposed, stopped]);
  const machine = new Disk();
  await startAlone(node, machine);
  assert.deepEqual(machine.texts, ['x']);
});

test('close inside of a callback can be awaited there, for it does not wait for the callback', async (t) => {
  const machine = new Recorder();
  const { node, group } = await alone(t, machine);
  let closed = false;
  machine.apply = async (entries) => {
    await node.close();
    closed = true;
    return entries.map(() => 'too late');
  };
  assert.equal((await errorOf(group.propose('x'))).code, 'CLOSED');
  await node.close();
  await eventually('the callback has ended, too', () => closed && machine.destroyed === 1);
});
