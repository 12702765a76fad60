'use strict';

// What differs between platforms.

const assert = require('node:assert/strict');
const { Socket } = require('node:net');
const test = require('node:test');
const { folder, openNode } = require('./support.js');

test('on Windows, supplied connections are refused', async (t) => {
  const path = folder(t);
  const node = await openNode(path);
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  try {
    const refusal = { code: 'UNSUPPORTED', message: /not supported on Windows/ };
    assert.throws(() => node.accept(new Socket()), refusal);
    await assert.rejects(openNode(path, 2n, { connector: () => new Socket() }), refusal);
  } finally {
    Object.defineProperty(process, 'platform', { value: platform });
  }
});
