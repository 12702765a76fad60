// The calls of docs/tutorials/store.md, on one node.

import { Compare, Operation, Store } from 'libraft';

const members = { 1: '127.0.0.1:0' };
const store = await Store.open({ cluster: 'shop', nodeId: 1, directory: 'shop-data', members });

await store.put('apples', '10');
const apples = await store.get('apples');
console.log(`apples: ${apples.value}`);

const unchanged = Compare.modRevision('apples', '==', apples.modRevision);
const sell = [Operation.put('apples', '9'), Operation.put('orders/17', 'apple')];
for (let attempt = 0; attempt < 2; attempt++) {
  const { succeeded } = await store.txn({ compares: [unchanged], then: sell });
  console.log(succeeded ? 'sold' : 'not sold');
}

for (let attempt = 0; attempt < 2; attempt++) {
  const total = await store.increment('revenue', 30, { idempotencyKey: 'order-17' });
  console.log(`revenue: ${total}`);
}

const changes = await store.watch({ prefix: 'tills/' });
const lease = await store.lease(10_000);
await store.put('tills/1', 'open', { lease });
await lease.revoke();
for await (const { kind, item } of changes) {
  console.log(`${kind} ${item.key}`);
  if (kind === 'delete') break;
}
await store.close();
