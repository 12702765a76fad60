// One of three nodes, of which one counts: node job.mjs NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]

import { setTimeout as sleep } from 'node:timers/promises';
import { LibraftError, Store } from 'libraft';

const [me, ...given] = process.argv.slice(2);
const addresses = given.length ? given : ['127.0.0.1:7001', '127.0.0.1:7002', '127.0.0.1:7003'];
const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
const directory = `store-${me}`;
const store = await Store.open({ cluster: 'job', nodeId: Number(me), directory, members });

async function count(store) {
  try {
    console.log(`the counter is ${await store.increment('counter')}`);
  } catch (error) {
    if (!(error instanceof LibraftError)) throw error;
    console.error(error.message); // for example, two nodes are down
  }
  await sleep(1000);
}

for (;;) {
  console.log('waiting for the lock');
  await store.withLock('job', { ttlMs: 5000 }, async (lock) => {
    while (lock.validForMs) await count(store);
  });
}
