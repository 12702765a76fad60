'use strict';

// Worker threads: each has an environment of its own, which may end at any time.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { join } = require('node:path');
const test = require('node:test');
const { Worker } = require('node:worker_threads');
const { Node, setLogger } = require('libraft');
const { TIMEOUT_MS, Recorder, alone, eventually, folder } = require('./support.js');

/** How long the end of a worker waits for its nodes to close. */
const END_TIMEOUT_MS = 4000;

/** A worker that opens a node in `directory`, starts a group, and then runs the code in `rest`. */
function worker(directory, rest) {
  const program = `
    const { parentPort } = require('node:worker_threads');
    const { Node, setLogger } = require(${JSON.stringify(join(__dirname, '..'))});
    const options = { cluster: 'tests', nodeId: 1n, directory: ${JSON.stringify(directory)}, tickMs: 20 };
    const initialMembers = [{ nodeId: 1n, address: '127.0.0.1:0' }];
    let count = 0;
    const machine = {
      apply: (entries) => entries.map(() => String(++count)),
      saveSnapshot: (writable) => void writable.write(String(count)),
      async restoreSnapshot(readable) {
        for await (const chunk of readable) count = Number(chunk);
      },
    };
    (async () => {
      const node = await Node.open(options);
      const group = node.startGroup({ groupId: 1n, initialMembers }, machine);
      await group.waitReady({ timeoutMs: ${TIMEOUT_MS} });
      ${rest}
    })();`;
  return new Worker(program, { eval: true });
}

test('nodes in workers and in the main thread live beside each other, and end on their own', async (t) => {
  const path = folder(t);
  const { group } = await alone(t, new Recorder());
  const workers = [1, 2, 3].map((number) =>
    worker(join(path, `worker-${number}`), `
      for (let i = 0; i < 200; i++) await group.propose('x');
      parentPort.postMessage(count);
      await node.close();`),
  );
  const ends = workers.map(async (each) => {
    const ended = once(each, 'exit');
    const [count] = await once(each, 'message');
    return [count, ...(await ended)];
  });
  for (let i = 0; i < 100; i++) await group.propose('x');
  assert.deepEqual(await Promise.all(ends), Array(3).fill([200, 0]));
  assert.equal((await group.propose('x')).result.toString(), '101');
});

test('what a worker leaves open when it ends, or is terminated, can be opened at once', async (t) => {
  const directory = join(folder(t), 'data');
  const opens = () =>
    Node.open({ cluster: 'tests', nodeId: 1n, directory }).then(
      (node) => node.close().then(() => true),
      (error) => (error.code === 'DIRECTORY_IN_USE' ? false : Promise.reject(error)),
    );
  const isFreeAfter = async (rest) => {
    const begun = performance.now();
    const each = worker(directory, rest);
    await once(each, 'message');
    await each.terminate();
    const tookMs = performance.now() - begun;
    if (await opens()) return true;
    // On a busy host, closing may take longer than a worker waits for it.
    assert.ok(tookMs >= END_TIMEOUT_MS, `the worker did not wait for its node after: ${rest}`);
    await eventually('the node is closed', opens);
    return false;
  };
  for (const rest of [
    `parentPort.postMessage('ready');`,
    `parentPort.postMessage('ready'); node.ref(); for (;;) await group.propose('x');`,
    `parentPort.postMessage('ready'); process.exit(0);`,
    `machine.apply = () => new Promise(() => undefined);
     group.propose('x');
     parentPort.postMessage('ready');`,
    `machine.saveSnapshot = () => new Promise(() => undefined);
     group.takeSnapshot();
     await group.readIndex();
     parentPort.postMessage('ready'); node.ref();`,
    `machine.apply = () => { parentPort.postMessage('ready'); for (;;); };
     group.propose('x');`,
  ]) {
    await eventually(`the directory is free at once after: ${rest}`, () => isFreeAfter(rest));
  }
});

test('a worker that sets a logger does not take the log from the main thread', async (t) => {
  const records = [];
  setLogger((record) => records.push(record), 'error');
  t.after(() => setLogger(null));
  const each = worker(join(folder(t), 'worker'), `
    setLogger((record) => parentPort.postMessage(record.message), 'error');
    node.ref();
    machine.apply = () => { throw new Error('in the worker'); };
    await group.propose('x').catch(() => undefined);`);
  const [message] = await once(each, 'message');
  await each.terminate();
  assert.match(message, /in the worker/);
  await eventually('the main thread has the record', () =>
    records.some((record) => record.message === message),
  );
});
