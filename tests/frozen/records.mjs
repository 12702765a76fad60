// Checks that the records of the replicated objects of earlier releases open, and are restored.
//   records.mjs check            each tests/frozen/*/records-node.tar.gz
//   records.mjs write VERSION    writes that file with this build, when a release is frozen

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';

import libraft from '../../bindings/node/dist/index.js';

const WORK = resolve(import.meta.dirname, '../../target/frozen/records-node');
const NAMES = ['in the snapshot', 'in the log'];

class Order {
  constructor(name) {
    this.parts = [name, Buffer.from('a'), -0, undefined, 1n << 70n, new Date(5), new Set([2])];
  }
}

class Shop {
  static commands = ['add', 'check'];
  static types = [Order];
  orders = new Map();
  names = new Set();
  byName = {};
  timers = [];

  add(name) {
    this.orders.set(name, new Order(name));
    this.names.add(name);
    this.byName[name] = { name };
    return this.timers.push(libraft.context().callLater(3e12, 'add', 'late'));
  }

  check() {
    assert.deepEqual([...this.orders], NAMES.map((name) => [name, new Order(name)]));
    assert.deepEqual([...this.names], NAMES);
    assert.deepEqual(Object.entries(this.byName), NAMES.map((name) => [name, { name }]));
    assert.ok(this.timers.every((timer) => libraft.context().cancel(timer)));
  }
}

async function running(name, options, use) {
  const directory = `${WORK}/${name}`;
  const ofNode = { cluster: 'frozen', nodeId: 1, directory, segmentBytes: 1 << 20 };
  await using node = await libraft.Node.open(ofNode);
  const ofGroup = { groupId: 1, initialMembers: { 1: '127.0.0.1:0' }, ...options };
  const group = node.startGroup(ofGroup, new libraft.ObjectStateMachine(new Shop()));
  await use(libraft.proxy(Shop, group), group);
}

function freshArchive() {
  rmSync(WORK, { recursive: true, force: true });
  mkdirSync(`${WORK}/archive`, { recursive: true });
  return new libraft.DirectoryStorage(`${WORK}/archive`);
}

async function write(version) {
  const archive = freshArchive();
  await running('node', {}, async (shop, group) => {
    await group.waitReady();
    for (const name of NAMES) {
      await group.takeSnapshot();
      await shop.add(name);
      await group.backup(archive);
    }
  });
  rmSync(`${WORK}/node/log/reserve`);
  const packed = `${import.meta.dirname}/${version}/records-node.tar.gz`;
  const anonymous = ['--owner=0', '--group=0', '--numeric-owner'];
  execFileSync('tar', ['-czf', packed, '-C', WORK, ...anonymous, 'node', 'archive']);
}

async function check() {
  const releases = globSync(`${import.meta.dirname}/*/records-node.tar.gz`);
  for (const packed of releases) {
    const restoreFrom = freshArchive();
    execFileSync('tar', ['-xzf', packed, '-C', WORK]);
    await running('node', {}, (shop) => shop.check());
    await running('restored', { restoreFrom }, (shop) => shop.check());
  }
  console.log(`${2 * releases.length} passed`);
}

await { check, write }[process.argv[2]](process.argv[3]);
