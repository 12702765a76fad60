// The store in strict TypeScript: the compiler must take what is right and refuse what is not.

import { Compare, Operation, Store, type Node, type WatchEvent } from 'libraft';

export async function right(node: Node, signal: AbortSignal): Promise<void> {
  const members = { 1: '127.0.0.1:0' };
  await using store = await Store.open({ cluster: 'c', nodeId: 1, directory: 'd', members });
  await using beside = node.startStore({ groupId: 2 });
  await using lease = await store.lease(5000, { autoRenew: false });
  await using lock = await beside.lock('l', { ttlMs: 5000, signal });
  await using watch = await store.watch({ start: 'a' }, { after: lock.token, signal });

  const revision: bigint = await store.put('k', Uint8Array.of(1), { lease, idempotencyKey: 'i' });
  await store.compareAndSet('k', (await store.get('k'))?.value, 'v');
  const { results } = await store.txn({
    compares: [lock.guard, Compare.modRevision('k', '==', revision)],
    then: [Operation.get({ prefix: 'a/' }, { limit: 1 }), Operation.put('k', 'v', lock)],
  });
  for (const result of results) if (result.kind === 'get') result.page.items[0].value.toString();
  for await (const event of watch) event.previous?.value.toString();
  for await (const event of await store.watch('k')) event satisfies WatchEvent;
  (await store.withLock('l', async ({ token }) => token)) satisfies bigint;
  (await store.withLock('l', { timeoutMs: 5 }, () => 'done')) satisfies string;
}

export async function wrong(store: Store): Promise<void> {
  // @ts-expect-error: a value is text or bytes
  await store.put('k', 5);
  // @ts-expect-error: a range has one form
  await store.range({ key: 'k', prefix: 'p' });
  // @ts-expect-error: and needs one
  await store.deleteRange({});
  // @ts-expect-error: an operation is no comparison
  await store.txn({ compares: [Operation.get('k')] });
  // @ts-expect-error: there are four relations
  Compare.version('k', '>=', 1);
  // @ts-expect-error: the key may be missing
  (await store.get('k')).value;
  // @ts-expect-error: a time has its unit
  await store.tryLock('l', { ttl: 5 });
}
