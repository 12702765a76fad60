import { Operation, Store } from 'libraft';

const members = { 1: '127.0.0.1:0' };
const store = await Store.open({ cluster: 'shop', nodeId: 1, directory: 'shop-data', members });
const flags = await store.watch({ prefix: 'flags/' });

await store.withLock('release', { timeoutMs: 60_000 }, async (lock) => {
  // A holder can lose its lock at any time. The guard makes the write depend on it.
  await store.txn({ compares: [lock.guard], then: [Operation.put('flags/dark-mode', 'on')] });
});

for await (const { kind, item } of flags) {
  console.log(`${kind} ${item.key} ${item.value}`); // put flags/dark-mode on
  break;
}
await store.close();
