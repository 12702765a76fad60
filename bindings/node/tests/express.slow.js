'use strict';

// The Express server of docs/guides/web-servers.md.

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { join } = require('node:path');
const test = require('node:test');
const { TIMEOUT_MS, ROOT, cleanup, eventually, folder } = require('./support.js');

async function start(t, cwd) {
  const child = spawn(process.execPath, [join(ROOT, 'examples/web/express/server.mjs')], {
    cwd,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, PORT: '0' },
  });
  const exited = once(child, 'exit');
  const stop = (signal) => {
    child.kill(signal);
    return exited;
  };
  cleanup(t, () => stop('SIGKILL'));
  let output = '';
  child.stdout.on('data', (data) => (output += data));
  const port = await eventually('it listens', () => /port (\d+)\n/.exec(output)?.[1]);
  const request = async (query, options) => {
    const response = await fetch(`http://127.0.0.1:${port}/counters/visits${query}`, options);
    return `${response.status} ${await response.text()}`;
  };
  return {
    stop,
    get: () => request(''),
    add: (by, key) => request(`?by=${by}`, { method: 'POST', headers: { 'Idempotency-Key': key } }),
  };
}

test('a request counts once, also through a kill', { timeout: 2 * TIMEOUT_MS }, async (t) => {
  const path = folder(t);
  let server = await start(t, path);
  assert.equal(await server.add(-1, 'refused'), '409 visits would be negative');
  assert.deepEqual([await server.add(5, 'a'), await server.add(5, 'a')], ['200 5', '200 5']);
  assert.match(await server.add(6, 'a'), /^422 /);
  assert.equal(await server.add(1, ''), '400 Bad Request');

  const keys = Array.from({ length: 50 }, (_, number) => `key-${number}`);
  const interrupted = keys.map((key) => server.add(1, key).catch(() => undefined));
  await Promise.race(interrupted);
  await server.stop('SIGKILL');
  const first = await Promise.all(interrupted);

  server = await start(t, path);
  const repeated = await Promise.all(keys.map((key) => server.add(1, key)));
  assert.deepEqual(new Set(repeated), new Set(keys.map((_, number) => `200 ${6 + number}`)));
  first.forEach((answer, number) => assert.equal(answer ?? repeated[number], repeated[number]));
  assert.equal(await server.add(-1, 'refused'), '409 visits would be negative');
  assert.equal(await server.get(), '200 55');
  assert.deepEqual(await server.stop('SIGTERM'), [0, null]);
});
