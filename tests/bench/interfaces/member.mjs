// The member in Node.js: see run.py.

import libraft from '../../../bindings/node/dist/index.js';
import { nextKey, rateOf, serve } from './load.mjs';

const WATCHERS = 2000;
const [feature, nodeId, directory, ...addresses] = process.argv.slice(2);
const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
const ofNode = { cluster: 'bench', nodeId: Number(nodeId), directory: `${directory}/raft` };

class Counter {
  count = 0;

  apply(entries) {
    return entries.map(() => String(++this.count));
  }

  query() {
    return String(this.count);
  }

  saveSnapshot(writable) {
    writable.write(String(this.count));
  }

  async restoreSnapshot(readable) {
    this.count = Number(Buffer.concat(await readable.toArray()));
  }
}

class Table {
  static commands = ['set'];
  static queries = ['get'];
  values = new Map();

  set(key, value) {
    this.values.set(key, value);
  }

  get(key) {
    return this.values.get(key);
  }
}

async function callbacks() {
  const node = await libraft.Node.open({ ...ofNode, listenAddress: members[nodeId] });
  const own = node.startGroup({ groupId: 1, initialMembers: members }, new Counter());
  return [own, {
    propose: (data) => own.propose(data),
    keyed: (data) => own.propose(data, { idempotent: true }),
    batch: (data) => own.proposeBatch(Array.from({ length: 64 }, () => data)),
    query: (data) => own.query(data),
  }];
}

async function object() {
  // Each write changes its record.
  let writes = 0;
  const table = await libraft.replicate(new Table(), { ...ofNode, members });
  return [table.group, {
    propose: (text) => table.set(nextKey(), String(++writes).padStart(8, '0') + text.slice(8)),
    query: () => table.get(nextKey()),
  }];
}

async function store() {
  const storeDirectory = feature === 'store-on-disk' ? `${directory}/keys` : undefined;
  const own = await libraft.Store.open({ ...ofNode, members, clientsMax: 8, storeDirectory });
  const client = await libraft.Store.connect([members[nodeId]]);
  return [own.group, {
    put: (data) => own.put(nextKey(), data),
    get: () => own.get(nextKey()),
    range: () => own.range({ prefix: 'k/' }, { limit: 10_000 }),
    'client-put': (data) => client.put(nextKey(), data),
  }];
}

const [group, calls] = await ({ callbacks, object }[feature] ?? store)();

async function watched(data, seconds) {
  const watch = () => group.watch('count')[Symbol.asyncIterator]();
  const watches = Array.from({ length: WATCHERS }, watch);
  const answers = () => watches.map((it) => it.next());
  await Promise.all(answers());
  const rate = await rateOf(() => Promise.all([...answers(), group.propose(data)]), 1, seconds);
  await Promise.all(watches.map((it) => it.return()));
  return rate;
}

await serve(
  () => group.status().role === 'leader',
  (call, sizeBytes, inFlight, seconds) => {
    const data = feature === 'object' ? 'x'.repeat(sizeBytes) : Buffer.alloc(sizeBytes, 'x');
    if (call === 'watched') return watched(data, seconds);
    return rateOf(() => calls[call](data), inFlight, seconds);
  },
);
