// The cluster key, which all nodes of `three` have, and the Prometheus metrics of a cluster.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');

const { Node, generateClusterKey } = require('libraft');

const { Recorder, STABLE, eventually, folder, leaderOf, three } = require('./support');

test('the cluster key is changed while the cluster works', async (t) => {
  const { nodes, groups } = await three(t, [new Recorder(), new Recorder(), new Recorder()]);
  const [old, fresh] = [STABLE.clusterKey, generateClusterKey()];
  // Accept the new key everywhere, then use it everywhere, then refuse the old one.
  for (const clusterKey of [`${old} ${fresh}`, `${fresh} ${old}`, fresh]) {
    for (const node of nodes) {
      node.setCredentials({ clusterKey });
      await groups[0].propose('x');
    }
  }
  assert.equal(nodes[0].status().certificateExpiresSeconds, 0);
  for (const [credentials, message] of [
    [{ clusterKey: 'a password' }, /`clusterKey` cannot be used: a key begins with/],
    [{ certificate: 'no-such.pem', privateKey: 'x', authorities: 'x' }, /no-such.pem/],
    [{ key: fresh }, /there is no `key`/],
  ]) {
    assert.throws(() => nodes[0].setCredentials(credentials), { code: 'INVALID_ARGUMENT', message });
  }
});

test('metrics report the leader and the calls', async (t) => {
  const { nodes, groups } = await three(t, [new Recorder(), new Recorder(), new Recorder()]);
  const leader = await leaderOf(groups);
  await groups[leader].propose('x');
  const lines = nodes[leader].metrics().split('\n');
  assert.ok(lines.includes('libraft_group_is_leader{group="1"} 1'));
  assert.ok(lines.includes('libraft_group_call_seconds_count{group="1"} 1'));
});

test('health reports whether a node serves, and why not', async (t) => {
  const { nodes, groups } = await three(t, [new Recorder(), new Recorder(), new Recorder()]);
  const isWell = ({ healthy, canStop }) => healthy && canStop;
  await eventually('it serves', () => isWell(nodes[0].health()));
  await groups[0].stop();
  const problems = ['no group runs on this node'];
  assert.deepEqual(nodes[0].health(), { healthy: false, canStop: true, problems });
});

test('a node with a cluster key may listen on every address', async (t) => {
  const options = { cluster: 'c', nodeId: 1n, listenAddress: '0.0.0.0:0', advertisedAddress: 'a:1' };
  const open = (more) => Node.open({ ...options, directory: folder(t), ...more });
  await assert.rejects(open({}), { code: 'INSECURE_ADDRESS', message: /set `clusterKey`/ });
  await (await open({ clusterKey: generateClusterKey() })).close();
});

test('a node takes a list of cluster keys, and no error shows one', async (t) => {
  const key = generateClusterKey();
  const open = (more) => Node.open({ cluster: 'c', nodeId: 1n, directory: folder(t), ...more });
  for (const [options, message] of [
    [{ clusterKeys: [key], clusterKey: key }, /both `clusterKeys` and `clusterKey` are set/],
    [{ clusterKeys: [key, key.slice(0, -1)] }, /key 2 of 2 in `clusterKeys` cannot be used/],
    [{ clusterKeys: [key, undefined] }, /item 2 of 2 in `clusterKeys` must be a string/],
    [{ clusterKeys: key }, /`clusterKeys` must be an array/],
    [{ clusterKey: [key] }, /`clusterKey` must be a string/],
  ]) {
    await assert.rejects(open(options), (error) => {
      assert.match(error.message, message);
      return error.code === 'INVALID_ARGUMENT' && !error.message.includes(key.slice(14, 22));
    });
  }
  const node = await open({ clusterKeys: [key, generateClusterKey()] });
  // A node with plain connections would refuse this.
  node.setCredentials({ clusterKey: key });
  await node.close();
});
