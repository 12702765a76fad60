// One node of the bank: node server.mjs NODE_ID [ADDRESS_1 ADDRESS_2 ADDRESS_3]

import { readFileSync } from 'node:fs';
import { replicate } from 'libraft';
import { Bank } from './bank.mjs';

const [me, ...given] = process.argv.slice(2);
const addresses = given.length ? given : ['127.0.0.1:7001', '127.0.0.1:7002', '127.0.0.1:7003'];
const members = Object.fromEntries(addresses.map((address, at) => [at + 1, address]));
const clusterKey = readFileSync('cluster.key', 'utf8').trim();

const options = { cluster: 'bank', nodeId: Number(me), directory: `bank-${me}` };
const bank = await replicate(new Bank(), { ...options, members, clusterKey });
bank.node.ref(); // keeps the process running

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => bank.close());
console.log(`node ${me} is running`); // your program goes here, and may call `bank`
