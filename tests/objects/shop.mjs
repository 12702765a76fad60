// A member, given its id, or a client of the same object as in shop.py. See test_pair.py.

import assert from 'node:assert/strict';
import { connect, replicate } from '../../bindings/node/dist/index.js';

class LookupError extends Error {}

class Shop {
  static commands = ['addItem'];
  static queries = ['countOf', 'echo'];
  stock = new Map();

  addItem(name, count = 1, { dryRun = false } = {}) {
    if (count < 0) throw new LookupError('sold out');
    const total = this.countOf(name) + count;
    if (!dryRun) this.stock.set(name, total);
    return total;
  }

  countOf(name) {
    return this.stock.get(name) ?? 0;
  }

  echo(value) {
    return value;
  }
}

async function runClient(shop) {
  const values = [2n ** 64n + 1n, -(2n ** 53n), 0.5, 1e20, 'é\u{1f600}', null, { aB: [true] }];
  assert.deepEqual(await shop.echo(values), values);
  assert.equal(await shop.addItem('plum', 1, { dryRun: true }), 1);
  assert.equal(await shop.addItem.options({ idempotencyKey: 'trial' })('é', 2, { dryRun: true }), 2);
  const counts = shop.countOf.watch('plum');
  const next = async () => (await counts.next()).value;
  assert.deepEqual([await next(), await shop.addItem('plum', 2), await next()], [0, 2, 2]);
  await shop.addItem('plum', -1).catch((error) => console.log(`${error.typeName}: ${error.message}`));

  let isStopped = false;
  process.stdin.once('data', () => (isStopped = true));
  const add = async (_, n) => {
    let count = 0;
    while (!isStopped) assert.equal(await shop.addItem.options({ timeoutMs: 60_000 })(`item-${n}`), ++count);
    return count;
  };
  console.log(`${(await Promise.all(Array.from({ length: 8 }, add))).reduce((a, b) => a + b)}`);
  assert.deepEqual([await shop.addItem('plum'), await next()], [3, 3]);
  console.log('done');
}

const [role, key, ...addresses] = process.argv.slice(2);
if (role === 'client') {
  await runClient(await connect(Shop, { addresses, clientKey: key, timeoutMs: 60_000 }));
} else {
  const options = { clusterKey: key, clientsMax: 8, tickMs: 50, snapshotEntries: 100 };
  const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
  const directory = `member-${role}`;
  const shop = await replicate(new Shop(), { cluster: 'shop', nodeId: Number(role), directory, members, ...options });
  shop.node.ref();
}
