'use strict';

const assert = require('node:assert/strict');
const test = require('node:test');
const { Node, version } = require('libraft');
const { Recorder, alone, startAlone } = require('./support.js');

test('ten thousand proposals of one turn are applied in order, each with its own result', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  const texts = Array.from({ length: 10_000 }, (_, i) => `entry ${i}`);
  const completions = await Promise.all(texts.map((text) => group.propose(text)));
  assert.deepEqual(machine.texts, texts);
  completions.forEach((done, i) => assert.equal(done.result.toString(), String(i + 1)));
});

test('what is proposed is copied: its buffer may be used again at once', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  const buffer = Buffer.from('first');
  const one = group.propose(buffer);
  buffer.write('other');
  const batch = group.proposeBatch([buffer]);
  buffer.write('third');
  await Promise.all([one, batch]);
  assert.deepEqual(machine.texts, ['first', 'other']);
});

test('calls take effect in the order in which they were made, large or small', async (t) => {
  const machine = new Recorder();
  const { group } = await alone(t, machine);
  const large = 'large '.repeat(50_000);
  await Promise.all([
    group.propose('a'),
    group.propose(large),
    group.propose('b'),
    group.proposeBatch(['c', 'd']),
    group.propose('e'),
  ]);
  assert.deepEqual(machine.texts, ['a', large, 'b', 'c', 'd', 'e']);
});

test('the version is that of the package', () => {
  assert.equal(version, require('../package.json').version);
  assert.equal(typeof Node.open, 'function');
});

test('the proposals of one turn reach their own groups, in order', async (t) => {
  const machines = [new Recorder(), new Recorder()];
  const { node, group } = await alone(t, machines[0]);
  const [other, same] = [await startAlone(node, machines[1], { groupId: 2 }), node.group(1)];
  assert.ok(same.equals(group) && !other.equals(group));
  await Promise.all([group, same, other, group, other].map((it, i) => it.propose(String(i))));
  assert.deepEqual(machines.map(({ texts }) => texts.join('')), ['013', '24']);
});
