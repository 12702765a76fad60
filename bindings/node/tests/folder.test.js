'use strict';

// Folders in the stream of a snapshot.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const test = require('node:test');
const { Change } = require('libraft');
const { Recorder, alone, errorOf, folder, openNode, startAlone, textOf } = require('./support.js');

const MEBIBYTE = 1 << 20;

/**
 * Fills a folder: a file that is longer than the stream's chunks, a short one, and an empty folder.
 */
function fill(path) {
  mkdirSync(join(path, 'sub/empty'), { recursive: true });
  writeFileSync(join(path, 'large'), Buffer.alloc(3 * MEBIBYTE + 1, 'large '));
  writeFileSync(join(path, 'sub/small'), 'small');
}

function assertFilled(path) {
  assert.ok(readFileSync(join(path, 'large')).equals(Buffer.alloc(3 * MEBIBYTE + 1, 'large ')));
  assert.equal(readFileSync(join(path, 'sub/small'), 'utf8'), 'small');
  assert.ok(existsSync(join(path, 'sub/empty')));
}

/** Reads exactly `length` bytes. */
async function read(readable, length) {
  for (;;) {
    const bytes = readable.read(length);
    if (bytes !== null) return bytes.toString();
    await once(readable, 'readable');
  }
}

/** Saves a snapshot with `save`, and restores it with `restore` on a node that is opened again. */
async function roundTrip(t, save, restore) {
  const path = folder(t);
  const node = await openNode(path);
  const group = await startAlone(node, Object.assign(new Recorder(), { saveSnapshot: save }));
  await group.propose('x');
  await group.takeSnapshot();
  await node.close();
  await startAlone(await openNode(path), Object.assign(new Recorder(), { restoreSnapshot: restore }));
}

test('folders come back as they were, with what is written around them', async (t) => {
  const path = folder(t);
  fill(join(path, 'from'));
  mkdirSync(join(path, 'none'));
  let rest;
  await roundTrip(
    t,
    async (writable) => {
      writable.write('head');
      // The first calls are not awaited, but they keep their order.
      writable.writeFolder(join(path, 'none'));
      writable.writeFolder(join(path, 'from'));
      writable.write('between');
      await writable.writeFolder(join(path, 'from/sub'));
      writable.write('tail');
    },
    async (readable) => {
      assert.equal(await read(readable, 4), 'head');
      await readable.readFolder(join(path, 'empty'));
      await readable.readFolder(join(path, 'to'));
      assert.equal(await read(readable, 7), 'between');
      await readable.readFolder(join(path, 'sub'));
      rest = await textOf(readable);
    },
  );
  assertFilled(join(path, 'to'));
  assert.equal(readFileSync(join(path, 'sub/small'), 'utf8'), 'small');
  assert.equal(rest, 'tail');
});

test('a new member links the files of a state on disk, even those that were read ahead', async (t) => {
  const path = folder(t);
  fill(join(path, 'from'));
  const short = Buffer.alloc(20_000, 'short ');
  writeFileSync(join(path, 'from/ahead'), short);
  const restored = [];
  const machine = () => ({
    kind: 'on-disk',
    open: () => 0,
    apply() {},
    sync() {},
    prepareSnapshot() {},
    async saveSnapshot(writable) {
      writable.write('head');
      await writable.writeFolder(join(path, 'from'));
      writable.write('tail');
    },
    async restoreSnapshot(readable) {
      restored.push(await read(readable, 4));
      await readable.readFolder(join(path, 'to'));
      for (const name of ['ahead', 'large']) restored.push(statSync(join(path, 'to', name)).nlink);
      restored.push(await textOf(readable));
    },
  });
  const founder = await alone(t, machine(), { path });
  // A group of one grows only after a start without its initial member.
  await founder.group.stop();
  const group = founder.node.startGroup({ groupId: 1n, retainedEntries: 0 }, machine());
  await group.waitReady({ timeoutMs: 60_000 });
  await group.propose('x');
  await group.takeSnapshot();
  const joiner = await openNode(path, 2n);
  const joining = joiner.startGroup({ groupId: 1n }, machine());
  await group.changeMembership([Change.addLearner(2n, joiner.status().address)]);
  await joining.waitReady({ timeoutMs: 60_000 });
  assert.deepEqual(restored, ['head', 2, 2, 'tail']);
  assertFilled(join(path, 'to'));
  assert.ok(readFileSync(join(path, 'to/ahead')).equals(short));
});

test('a restore ends only when its folder is complete, even if it is not awaited', async (t) => {
  const path = folder(t);
  fill(join(path, 'from'));
  await roundTrip(
    t,
    (writable) => void writable.writeFolder(join(path, 'from')),
    (readable) => void readable.readFolder(join(path, 'to')),
  );
  assertFilled(join(path, 'to'));
});

test('a folder that cannot be written fails the snapshot, by name, and not the process', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  await group.propose('x');
  machine.saveSnapshot = (writable) => void writable.writeFolder('/nowhere/at/all');
  const error = await errorOf(group.takeSnapshot());
  assert.equal(error.code, 'SAVE_FAILED');
  assert.match(error.message, /cannot write the folder \/nowhere\/at\/all to the snapshot: .*No such file/);
  machine.saveSnapshot = (writable) => void writable.writeFolder(undefined);
  assert.match((await errorOf(group.takeSnapshot())).message, /path of the folder must be a string/);
  delete machine.saveSnapshot;
  await group.takeSnapshot();
});

test('a folder that cannot be created fails the restore, by name', async (t) => {
  const path = folder(t);
  fill(join(path, 'from'));
  const restored = roundTrip(
    t,
    (writable) => writable.writeFolder(join(path, 'from')),
    // It is not empty.
    (readable) => readable.readFolder(join(path, 'from')),
  );
  const error = await errorOf(restored);
  assert.equal(error.code, 'RESTORE_FAILED');
  assert.match(error.message, /from is not empty/);
});
