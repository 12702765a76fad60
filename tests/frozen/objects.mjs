// Checks that the replicated objects of 1.0.0-rc.2 open whole, and survive a change of class.
//   objects.mjs check PACKAGE    converts what is in 1.0.0-rc.2/objects-node.tar.gz
//   objects.mjs write PACKAGE    writes that file; give it the package of that release

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { inspect } from 'node:util';

const [command, folder] = process.argv.slice(2);
const libraft = createRequire(import.meta.url)(resolve(folder));
const PACKED = `${import.meta.dirname}/1.0.0-rc.2/objects-node.tar.gz`;
const WORK = resolve(import.meta.dirname, '../../target/frozen/objects-node');

class Plain {
  static commands = ['add'];
  static queries = ['show'];
  count = 0;
  items = new Map([[1n, [new Date(5), Buffer.from('a'), -0, undefined]]]);
  tags = new Set(['new']);
  byName = {};
  log = [];

  add(name) {
    this.count++;
    this.items.set(name, [libraft.context().random(), libraft.context().index]);
    this.tags.add(name);
    this.byName[name] = Object.freeze({ name });
    this.log.push(name[0].toUpperCase());
  }

  show() {
    const parts = [this.count, [...this.items], [...this.tags], { ...this.byName }, this.log];
    return inspect(parts, { depth: 9 });
  }
}

class Shared extends Plain {
  constructor() {
    super();
    this.items.set('z', this.log);
  }
}

class OwnSnapshot {
  static commands = ['add'];
  static queries = ['show'];
  #log = [];

  add(name) {
    this.#log.push(name, name[0].toUpperCase());
  }

  show() {
    return inspect(this.#log);
  }

  saveSnapshot(writable) {
    writable.write(JSON.stringify(this.#log));
  }

  async restoreSnapshot(readable) {
    this.#log = await json(readable);
  }
}

const CLASSES = [Plain, Shared, OwnSnapshot];

async function running(name, classes, options, use) {
  const directory = `${WORK}/${name}`;
  const ofNode = { cluster: 'frozen', nodeId: 1, directory, segmentBytes: 1 << 20 };
  await using node = await libraft.Node.open(ofNode);
  const shown = [];
  for (const [at, type] of classes.entries()) {
    const ofGroup = { groupId: at + 1, initialMembers: { 1: '127.0.0.1:0' }, ...options };
    const group = node.startGroup(ofGroup, new libraft.ObjectStateMachine(new type()));
    const proxy = libraft.proxy(type, group);
    await use(group, proxy, at);
    shown.push({ text: await proxy.show(), lastIndex: Number(group.status().lastIndex) });
  }
  return shown;
}

async function write(archive) {
  const shown = await running('node', CLASSES, {}, async (group, proxy) => {
    await proxy.add('in the snapshot');
    await group.takeSnapshot();
    await group.backup(archive);
    await proxy.add('log');
    await assert.rejects(proxy.add('')); // the first half stays
    await assert.rejects(proxy.add('too', 'many'));
    await group.backup(archive);
  });
  writeFileSync(`${WORK}/shown`, JSON.stringify(shown));
  rmSync(`${WORK}/node/log/reserve`);
  const anonymous = ['--owner=0', '--group=0', '--numeric-owner'];
  execFileSync('tar', ['-czf', PACKED, '-C', WORK, ...anonymous, 'node', 'archive', 'shown']);
}

function nextRelease(type) {
  return class extends type {
    add() {
      throw Object.assign(new Error('history has run again'), { errno: 5 });
    }
  };
}

async function check(archive) {
  execFileSync('tar', ['-xzf', PACKED, '-C', WORK]);
  const before = JSON.parse(readFileSync(`${WORK}/shown`));
  for (const [name, options] of Object.entries({ node: {}, restored: { restoreFrom: archive } })) {
    const after = await running(name, CLASSES, options, async (group, proxy, at) => {
      assert.equal(await proxy.show(), before[at].text);
      await assert.rejects(proxy.add(''));
      assert.equal(await proxy.show(), before[at].text);
      await proxy.add('quite new');
      const deadline = Date.now() + 60_000;
      while (group.status().snapshotIndex <= before[at].lastIndex) {
        assert.ok(Date.now() < deadline, 'no snapshot follows the conversion');
        await setTimeout(10);
      }
    });
    assert.equal(after[1].text.match(/'Q'/g).length, 2, 'the shared array is two arrays');
    await running(name, CLASSES.map(nextRelease), {}, async (_, proxy, at) => {
      assert.equal(await proxy.show(), after[at].text);
    });
  }
  console.log(`${2 * CLASSES.length} passed`);
}

rmSync(WORK, { recursive: true, force: true });
mkdirSync(`${WORK}/archive`, { recursive: true });
await { check, write }[command](new libraft.DirectoryStorage(`${WORK}/archive`));
