// What the members in Node.js share: the lines of run.py, and the calls in flight.

import { createInterface } from 'node:readline';

const KEYS = 100_000;
let number = 0;

/** Visits all keys, in a scattered order. */
export function nextKey() {
  number = (number + 7919) % KEYS;
  return `k/${String(number).padStart(6, '0')}`;
}

export async function serve(leads, measure) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [call, ...numbers] = line.split(' ');
    console.log(String(await (call === 'leads' ? leads() : measure(call, ...numbers.map(Number)))));
  }
}

export async function rateOf(call, inFlight, seconds) {
  const began = performance.now();
  let count = 0;
  const repeat = async () => {
    while (performance.now() < began + 1000 * seconds) {
      await call();
      count++;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, repeat));
  return (1000 * count) / (performance.now() - began);
}
