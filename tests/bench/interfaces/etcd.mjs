// A client of one member of etcd: see run.py. It speaks gRPC itself and decodes no answer, so that
// it takes little of the processors that etcd needs.

import { connect } from 'node:http2';
import { nextKey, rateOf, serve } from './load.mjs';

const url = process.argv[2];
let session;

function varint(number) {
  return number < 128 ? [number] : [(number % 128) + 128, ...varint(number >> 7)];
}

function field(number, bytes) {
  return Buffer.concat([Buffer.from([8 * number + 2, ...varint(bytes.length)]), Buffer.from(bytes)]);
}

function call(method, ...fields) {
  const frame = Buffer.concat([Buffer.alloc(5), ...fields]);
  frame.writeUInt32BE(frame.length - 5, 1);
  session ??= connect(url, { settings: { initialWindowSize: 1 << 24 }, maxSessionMemory: 256 });
  const stream = session.request({
    ':method': 'POST',
    ':path': `/etcdserverpb.KV/${method}`,
    'content-type': 'application/grpc',
  });
  return new Promise((resolve, reject) => {
    let status;
    stream.on('trailers', (trailers) => (status = trailers['grpc-status']));
    stream.on('close', () => (status === '0' ? resolve() : reject(new Error(`${method} failed`))));
    stream.resume().end(frame);
  });
}

const put = (data) => call('Put', field(1, nextKey()), field(2, data));
const limit = Buffer.from([8 * 3, ...varint(10_000)]);
const calls = {
  put,
  'client-put': put,
  get: () => call('Range', field(1, nextKey())),
  range: () => call('Range', field(1, 'k/'), field(2, 'k0'), limit),
};

async function leads() {
  const metrics = await fetch(`${url}/metrics`).then((it) => it.text(), String);
  return metrics.includes('\netcd_server_is_leader 1');
}

await serve(leads, (name, sizeBytes, inFlight, seconds) => {
  const data = Buffer.alloc(sizeBytes, 'x');
  return rateOf(() => calls[name](data), inFlight, seconds);
});
