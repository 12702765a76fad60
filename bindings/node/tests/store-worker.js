'use strict';

// A worker of `node:cluster` for store-workers.slow.js: node store-worker.js OPTIONS_AS_JSON. It
// answers each message `{ id, command, argument }` with `{ id, result }`. Any error ends it.

const { Operation, Store } = require('libraft');

const WRITERS = 4;

async function main(options) {
  const store = await Store.open(options);
  const locks = new Map();
  const watched = [];
  let onWatched = () => undefined;
  let writers = [];
  let writes = 0;

  const watch = async () => {
    for await (const { value } of store.watch({ key: 'total', after: 0 })) {
      watched.push(Number(value));
      onWatched();
    }
  };

  const commands = {
    runsNode() {
      try {
        return store.group.status().role === 'leader';
      } catch (error) {
        if (error.code === 'NOT_FOUND') return false;
        throw error;
      }
    },
    /** Counts in `total`, and in a key of its own that shows if it is applied twice. */
    async write(name) {
      const then = [Operation.increment('total'), Operation.increment(`writes/${name}`)];
      return Number((await store.txn({ then, idempotencyKey: name })).results[0].value);
    },
    startWriting() {
      writers = new Array(WRITERS);
      for (let i = 0; i < WRITERS; i++) writers[i] = keepWriting();
    },
    async stopWriting() {
      await Promise.all(writers.splice(0));
    },
    async lock({ name, ttlMs }) {
      locks.set(name, await store.lock(name, { ttlMs }));
      return Number(locks.get(name).token);
    },
    unlock: (name) => locks.get(name).unlock(),
    /** The values of `total` that the watch has seen, once it has seen this one. */
    async watched(total) {
      while (!watched.includes(total)) await new Promise((resolve) => (onWatched = resolve));
      return watched;
    },
  };

  async function keepWriting() {
    while (writers.length > 0) {
      const name = `${process.pid}-${++writes}`;
      process.send({ acknowledged: name, total: await commands.write(name) });
    }
  }

  void watch();
  process.on('message', async ({ id, command, argument }) => {
    process.send({ id, result: await commands[command](argument) });
  });
  process.send({ id: 0 });
}

void main(JSON.parse(process.argv[2]));
