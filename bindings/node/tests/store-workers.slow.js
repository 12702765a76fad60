'use strict';

// Four workers of `node:cluster` open the same directory, and the one that runs the node is killed.

const assert = require('node:assert/strict');
const cluster = require('node:cluster');
const { once } = require('node:events');
const { join } = require('node:path');
const test = require('node:test');
const { Store } = require('libraft');
const { TIMEOUT_MS, cleanup, eventually, folder, storeOptions } = require('./support.js');

const MEBIBYTE = 1 << 20;

/** A process that runs store-worker.js. */
class Worker {
  /** The result of each write that it has acknowledged, by the write's idempotency key. */
  acknowledged = new Map();
  #worker = cluster.fork();
  #exited = once(this.#worker, 'exit');
  #calls = [];
  opened = this.#answer();

  constructor() {
    this.#worker.on('message', ({ id, result, acknowledged, total }) => {
      if (id === undefined) this.acknowledged.set(acknowledged, total);
      else this.#calls[id](result);
    });
  }

  call(command, argument) {
    this.#worker.send({ id: this.#calls.length, command, argument });
    return this.#answer();
  }

  /** Waits until it has acknowledged `count` more writes. */
  async writes(count) {
    const goal = this.acknowledged.size + count;
    await this.#whileAlive(eventually('it writes', () => this.acknowledged.size >= goal));
  }

  async kill() {
    this.#worker.process.kill('SIGKILL');
    await this.#exited;
  }

  #answer() {
    return this.#whileAlive(new Promise((resolve) => this.#calls.push(resolve)));
  }

  #whileAlive(promise) {
    const died = this.#exited.then(([code, signal]) => assert.fail(`exit: ${code ?? signal}`));
    return Promise.race([promise, died]);
  }
}

async function onlyRunner(workers) {
  const runs = await Promise.all(workers.map((worker) => worker.call('runsNode')));
  assert.equal(runs.filter(Boolean).length, 1);
  return workers[runs.indexOf(true)];
}

const title = 'workers share a store, and lose nothing when the one that runs its node is killed';

test(title, { timeout: 3 * TIMEOUT_MS }, async (t) => {
  const options = storeOptions(folder(t));
  const exec = join(__dirname, 'store-worker.js');
  cluster.setupPrimary({ exec, args: [JSON.stringify(options)], execArgv: [] });
  const all = [1, 2, 3, 4].map(() => new Worker());
  cleanup(t, () => Promise.all(all.map((worker) => worker.kill())));
  await Promise.all(all.map((worker) => worker.opened));
  const store = await Store.attach(options.directory);
  cleanup(t, () => store.close());
  for (let i = 0; i < 10; i++) await store.put(`state/${i}`, Buffer.alloc(MEBIBYTE, i));
  await Promise.all(all.map((worker) => worker.call('startWriting')));
  await Promise.all(all.map((worker) => worker.writes(20)));

  let alive = all;
  while (alive.length > 2) {
    const victim = await onlyRunner(alive);
    alive = alive.filter((worker) => worker !== victim);
    const [waiter, keeper] = alive;
    const job = { name: `job-${alive.length}`, ttlMs: 3000 };
    const token = await victim.call('lock', job);
    const successor = waiter.call('lock', job);
    const keptToken = await keeper.call('lock', { name: 'kept', ttlMs: 60_000 });
    const isQueued = async () => (await store.range({ prefix: `${job.name}/` })).count === 2;
    await eventually('the waiter is in the queue', isQueued);

    const killedAt = performance.now();
    await victim.kill();
    await store.put('probe', '', { idempotencyKey: job.name });
    t.diagnostic(`a write succeeded ${Math.round(performance.now() - killedAt)} ms after the kill`);
    await Promise.all(alive.map((worker) => worker.writes(20)));

    assert.ok((await successor) > token, "the dead worker's lock expires");
    assert.equal(Number((await store.holder('kept')).createRevision), keptToken);
    assert.equal(await keeper.call('unlock', 'kept'), true);
    // Whoever repeats a request of the dead worker gets its first result.
    const [name, total] = [...victim.acknowledged].at(-1);
    assert.equal(await waiter.call('write', name), total);
  }
  await onlyRunner(alive);
  await Promise.all(alive.map((worker) => worker.call('stopWriting')));

  const { items } = await store.range({ prefix: 'writes/' });
  const applied = new Map(items.map(({ key, value }) => [`${key}`, Number(value)]));
  const acknowledged = all.flatMap((worker) => [...worker.acknowledged]);
  assert.deepEqual(acknowledged.filter(([name]) => !applied.has(`writes/${name}`)), [], 'lost');
  assert.deepEqual([...applied].filter(([, times]) => times !== 1), [], 'doubled');
  assert.equal(new Set(acknowledged.map(([, total]) => total)).size, acknowledged.length);
  assert.equal(Number((await store.get('total')).value), applied.size);
  const totals = Array.from({ length: applied.size }, (_, i) => i + 1);
  for (const worker of alive) assert.deepEqual(await worker.call('watched', applied.size), totals);
  t.diagnostic(`${acknowledged.length} writes were acknowledged, and ${applied.size} applied`);
});
