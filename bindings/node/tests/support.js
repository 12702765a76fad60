'use strict';

// What the tests share: folders below target/, nodes in one process, and a simple state machine.

const { mkdirSync, readFileSync, readdirSync, rmSync } = require('node:fs');
const { join, resolve } = require('node:path');
const { setImmediate: nextTurn, setTimeout: sleep } = require('node:timers/promises');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { Node, Store, generateClusterKey } = require('libraft');

const ROOT = resolve(__dirname, '../../..');
/** The time limit of a test. It is generous, because the computer may be busy. */
const TIMEOUT_MS = 60_000;

/**
 * Options for a cluster whose leader must not change. With an election timeout of 20 s, a busy host
 * or a slow sync does not move the leadership. Its nodes share a cluster key.
 */
const STABLE = { electionTicks: 1000, clusterKey: generateClusterKey() };

/** What the groups of all tests begin with. */
const GROUP = { groupId: 1n, proposalTimeoutMs: TIMEOUT_MS };

/** Tasks for the end of a test, of which the newest runs first. `t.after` runs the oldest first. */
const cleanups = new WeakMap();

function cleanup(t, task) {
  let tasks = cleanups.get(t);
  if (tasks === undefined) {
    cleanups.set(t, (tasks = []));
    t.after(async () => {
      while (tasks.length > 0) await tasks.pop()();
    });
  }
  tasks.push(task);
}

let folders = 0;
/** The nodes that were opened in a folder. */
const opened = new Map();

/** A fresh folder; at the end of the test `t` its nodes are closed, and it is removed. */
function folder(t) {
  const path = join(ROOT, 'target/node/tests', `${process.pid}-${++folders}`);
  rmSync(path, { recursive: true, force: true });
  mkdirSync(path, { recursive: true });
  opened.set(path, []);
  cleanup(t, async () => {
    // Ignore errors that stopped a group. Tests check them where they expect them.
    for (const node of opened.get(path)) await node.close().catch(() => undefined);
    opened.delete(path);
    rmSync(path, { recursive: true, force: true });
  });
  return path;
}

/** Opens a node in a folder of `folder`. */
async function openNode(path, nodeId = 1n, options = {}) {
  const node = await Node.open({
    cluster: 'tests',
    nodeId,
    directory: join(path, `node-${nodeId}`),
    tickMs: 20,
    segmentBytes: 1 << 20,
    ...options,
  });
  opened.get(path).push(node);
  return node;
}

/** The options of a store whose only member has its data in a folder of `folder`. */
function storeOptions(path) {
  const directory = join(path, 'store');
  const timing = { tickMs: 20, proposalTimeoutMs: TIMEOUT_MS };
  return { cluster: 'tests', nodeId: 1, directory, members: { 1: '127.0.0.1:0' }, ...timing };
}

/** Opens a store with a single member, which is closed at the end of the test `t`. */
async function openStore(t, path = folder(t), options = {}) {
  const store = await Store.open({ ...storeOptions(path), segmentBytes: 1 << 20, ...options });
  cleanup(t, () => store.close());
  return store;
}

/** Runs the garbage collector, and the finalizers of what it has collected. */
async function collectGarbage() {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  await nextTurn();
}

/** A node with a group of which it is the only member, ready. */
async function alone(t, machine, options = {}) {
  const path = options.path ?? folder(t);
  const node = await openNode(path, 1n);
  const group = await startAlone(node, machine, options.group);
  return { path, node, group };
}

async function startAlone(node, machine, options = {}) {
  const initialMembers = [{ nodeId: 1n, address: '127.0.0.1:0' }];
  const group = node.startGroup({ ...GROUP, initialMembers, ...options }, machine);
  await group.waitReady({ timeoutMs: TIMEOUT_MS });
  return group;
}

/** Records the texts of all entries. The result of an entry is the number of entries so far. */
class Recorder {
  texts = [];
  destroyed = 0;

  apply(entries) {
    return entries.map(({ data }) => String(this.texts.push(data.toString())));
  }

  saveSnapshot(writable) {
    writable.write(JSON.stringify(this.texts));
  }

  async restoreSnapshot(readable) {
    this.texts = JSON.parse(await textOf(readable));
  }

  destroy() {
    this.destroyed++;
  }
}

/** A storage in memory. Tests replace its methods to make it fail. */
class MemoryStorage {
  objects = new Map();

  async put(name, data) {
    await nextTurn();
    this.objects.set(name, data);
  }

  get(name) {
    return this.objects.get(name);
  }

  remove(name) {
    this.objects.delete(name);
  }

  async list(prefix) {
    return [...this.objects.keys()].filter((name) => name.startsWith(prefix));
  }
}

/** The number of the library's threads in this process, without those of sled, which never end. */
function libraryThreads() {
  const names = readdirSync('/proc/self/task').map((id) => {
    try {
      return readFileSync(`/proc/self/task/${id}/comm`, 'utf8');
    } catch {
      return ''; // it has just ended
    }
  });
  return names.filter((name) => name.startsWith('libraft-')).length;
}

async function textOf(readable) {
  const chunks = [];
  for await (const chunk of readable) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

/** Waits until `attempt` returns something that is neither undefined nor false. */
async function eventually(what, attempt) {
  for (const deadline = Date.now() + TIMEOUT_MS; ; ) {
    const result = await attempt();
    if (result !== undefined && result !== false) return result;
    if (Date.now() > deadline) throw new Error(`it did not happen in time: ${what}`);
    await sleep(5);
  }
}

/** Blocks the event loop. */
function block(milliseconds) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

/** The error that a promise rejects with. */
function errorOf(promise) {
  return promise.then(
    () => assertFails(),
    (error) => error,
  );
}

function assertFails() {
  throw new Error('this should have failed');
}

module.exports = {
  TIMEOUT_MS,
  ROOT,
  MemoryStorage,
  Recorder,
  STABLE,
  alone,
  block,
  cleanup,
  collectGarbage,
  errorOf,
  eventually,
  folder,
  libraryThreads,
  openNode,
  openStore,
  startAlone,
  storeOptions,
  textOf,
};
