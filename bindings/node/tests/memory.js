'use strict';

// Run by memory.slow.js with `--expose-gc`: node memory.js DIRECTORY PROPOSALS ALLOCATED. The last
// argument is tests/rig/allocated.c, compiled as a module. Prints the least memory, in bytes, that
// was in use in each tenth of the run.

const { LibraftError, Node } = require('libraft');

const BATCH = 100;
const CALLS = 5;
const VALUE = Buffer.alloc(64, 'v');

async function main([directory, proposals, allocated]) {
  const allocatedBytes = require(allocated);
  const node = await Node.open({ cluster: 'memory', nodeId: 1n, directory, tickMs: 20 });
  let count = 0n;
  const machine = {
    kind: 'concurrent',
    apply: (entries) => entries.map(() => String(++count)),
    prepareSnapshot: () => Buffer.alloc(1 << 16, 's'),
    saveSnapshot: (writable, prepared) => void writable.write(prepared),
    async restoreSnapshot() {},
  };
  const group = node.startGroup(
    {
      groupId: 1n,
      initialMembers: [{ nodeId: 1n, address: '127.0.0.1:0' }],
      snapshotEntries: 20_000,
      retainedEntries: 1_000,
      entryCacheBytes: 1 << 20,
    },
    machine,
  );
  await group.waitReady({ timeoutMs: 60_000 });
  const events = group.events();
  void (async () => {
    for await (const event of events) void event;
  })();

  const total = Number(proposals);
  let made = 0;
  const work = async (until) => {
    while (made < until) {
      made += 2 * BATCH;
      // Single proposals, a batch, and one that is refused: none of them may leave memory behind.
      const singles = Array.from({ length: BATCH }, () => group.propose(VALUE));
      const batch = group.proposeBatch(new Array(BATCH).fill(VALUE));
      const refused = group.propose('').catch((error) => error);
      if (!((await refused) instanceof LibraftError)) throw new Error('an empty one was accepted');
      await Promise.all([...singles, batch]);
      group.status();
    }
  };
  const workers = (until) => Promise.all(Array.from({ length: CALLS }, () => work(until)));
  for (let tenth = 1; tenth <= 10; tenth++) {
    let least = Infinity;
    for (let part = 0.2; part < 1.1; part += 0.2) {
      await workers((total * (tenth - 1 + part)) / 10);
      global.gc();
      least = Math.min(least, allocatedBytes() + process.memoryUsage().heapUsed);
    }
    console.log(least);
  }
  if (count < total) throw new Error(`only ${count} entries were applied`);
  await node.close();
}

main(process.argv.slice(2));
