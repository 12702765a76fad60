// Connections that the program supplies.
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const net = require('node:net');
const { test } = require('node:test');
const tls = require('node:tls');

const {
  Recorder,
  STABLE,
  TIMEOUT_MS,
  cleanup,
  eventually,
  folder,
  leaderOf,
  libraryThreads,
  openNode,
} = require('./support');

const GROUP = { groupId: 1n, proposalTimeoutMs: TIMEOUT_MS };

async function listen(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanup(t, () => server.close());
  return server.address().port;
}

/** Both ends of a TCP connection. */
async function pair(t) {
  const server = net.createServer();
  const near = net.connect(await listen(t, server), '127.0.0.1').on('error', () => undefined);
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')]);
  cleanup(t, () => [near, far].forEach((socket) => socket.destroy()));
  return [near, far];
}

function neverConnecting(options) {
  return net.connect({ host: 'silent.invalid', port: 1, lookup() {}, ...options });
}

/** Forms a group of two nodes, whose addresses only the connector knows. */
async function formGroup(t, makeServer, connect) {
  const [path, ports, nodes] = [folder(t), new Map(), []];
  const connector = (nodeId, address) => connect(ports.get(address), nodeId, address);
  const initialMembers = [1n, 2n].map((nodeId) => ({ nodeId, address: `${nodeId}.invalid:1` }));
  for (const { nodeId, address } of initialMembers) {
    const node = await openNode(path, nodeId, { ...STABLE, advertisedAddress: address, connector });
    ports.set(address, await listen(t, makeServer(node)));
    nodes.push(node);
  }
  const start = (node) => node.startGroup({ ...GROUP, initialMembers }, new Recorder());
  const groups = await Promise.all(nodes.map(start));
  for (const [i, group] of groups.entries()) {
    await group.waitReady(TIMEOUT_MS);
    assert.equal((await group.propose('x')).result.toString(), String(i + 1));
  }
  return groups[await leaderOf(groups)];
}

test('a group forms through the ports of HTTP servers', async (t) => {
  const makeServer = (node) =>
    http.createServer().on('upgrade', (request, socket, head) => {
      socket.write('HTTP/1.1 101 Switching Protocols\r\n');
      socket.write('Connection: Upgrade\r\nUpgrade: libraft\r\n\r\n');
      node.accept(socket, head);
    });
  await formGroup(t, makeServer, async (port) => {
    const headers = { Connection: 'Upgrade', Upgrade: 'libraft' };
    const [, socket] = await once(http.get({ host: '127.0.0.1', port, headers }), 'upgrade');
    return socket;
  });
});

test('buffered bytes follow those already read, and a failed connector says why', async (t) => {
  const makeServer = (node) =>
    net.createServer((socket) => socket.once('readable', () => node.accept(socket, socket.read(1))));
  const leader = await formGroup(t, makeServer, (port, nodeId, address) => {
    if (nodeId === 3n) throw new Error(`no tunnel to ${address}`);
    if (nodeId === 4n) return 7;
    if (nodeId === 5n) return net.connect('/no/such/socket');
    // The system call itself fails for a multicast address.
    if (nodeId === 6n) return net.connect(1, '224.0.0.1');
    if (nodeId === 7n) return neverConnecting({ timeout: 50 });
    return net.connect(port, '127.0.0.1');
  });
  for (const [nodeId, message] of [
    [3n, /the connector failed: no tunnel to far.invalid:1/],
    [4n, /must be a net.Socket, not the number 7/],
    [5n, /ENOENT/],
    [6n, /ENETUNREACH/],
    [7n, /did not connect in time/],
  ]) {
    const change = { kind: 'add-voter', nodeId, address: 'far.invalid:1' };
    await assert.rejects(leader.changeMembership([change]), { code: 'UNREACHABLE', message });
  }
});

test('a socket that a node does not accept is closed', async (t) => {
  const node = await openNode(folder(t));
  const [near, far] = await pair(t);
  assert.throws(() => node.accept(far), { code: 'INVALID_ARGUMENT', message: /`clusterKey`/ });
  await once(near.resume(), 'end');
  assert.throws(() => node.accept({}), /must be a net.Socket/);
  assert.throws(() => node.accept(new net.Socket()), /is not connected/);
  const [, plain] = await pair(t);
  assert.throws(() => node.accept(new tls.TLSSocket(plain)), /has a TLS session/);
  await assert.rejects(openNode(folder(t), 1n, { connector: 7 }), /must be a function/);
  await assert.rejects(openNode(folder(t), 1n, { connector: net.connect }), /`clusterKey`/);
});

test('a stranger cannot make accept throw', async (t) => {
  const node = await openNode(folder(t), 1n, STABLE);
  const [resetting, reset] = await pair(t);
  resetting.resetAndDestroy();
  node.accept(reset);
  const [, flooded] = await pair(t);
  node.accept(flooded, Buffer.alloc(65 << 10));
  assert.ok(reset.destroyed && flooded.destroyed);
  node.accept(reset);
  await node.close();
  node.accept((await pair(t))[1]);
});

test('a socket that never connects is given up, in time and when its node closes', async (t) => {
  const sockets = [];
  const connector = () => sockets[sockets.push(neverConnecting()) - 1];
  const node = await openNode(folder(t), 1n, { clusterKey: STABLE.clusterKey, connector });
  const initialMembers = [1n, 2n].map((nodeId) => ({ nodeId, address: `${nodeId}.invalid:1` }));
  await node.startGroup({ ...GROUP, initialMembers }, new Recorder());
  await eventually('another dial', () => sockets.length > 1 && sockets[0].destroyed);
  await node.close();
  assert.ok(sockets.every((socket) => socket.destroyed));
});

test('a connector that hangs leaves no thread behind its node', async (t) => {
  let isCalled = false;
  const connector = () => new Promise(() => (isCalled = true));
  const node = await openNode(folder(t), 1n, { ...STABLE, connector });
  const initialMembers = [1n, 2n].map((nodeId) => ({ nodeId, address: `${nodeId}.invalid:1` }));
  await node.startGroup({ ...GROUP, initialMembers }, new Recorder());
  await eventually('the connector is called', () => isCalled);
  await node.close();
  await eventually('its threads have ended', () => libraryThreads() === 0);
});
