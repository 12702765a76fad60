// Reads a range, changes it under a lock, and sees that change. Each run adds a report.

import { Operation, Store } from 'libraft';

const members = { 1: '127.0.0.1:0' };
const store = await Store.open({ cluster: 'reports', nodeId: 1, directory: 'reports', members });

const page = await store.range({ prefix: 'reports/' });
const changes = await store.watch({ prefix: 'reports/' }, { after: page.revision });

const write = Operation.put(`reports/${page.items.length + 1}`, 'done');
const { succeeded } = await store.withLock('reporter', (lock) =>
  store.txn({ compares: [lock.guard], then: [write] }),
);

if (succeeded) {
  for await (const { item } of changes) {
    console.log(`new: ${item.key}`);
    break;
  }
}
await store.close();
