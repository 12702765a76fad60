// A client of a store, and of a counter in group 7: node visit.mjs KEY_FILE ADDRESS...

import { Client, Store } from 'libraft';

const [keyFile, ...addresses] = process.argv.slice(2);

const store = await Store.connect(addresses, keyFile);
await store.put('flags/dark-mode', 'on');
await store.close();

const client = await Client.connect(addresses, keyFile);
await client.propose(7, '+1');
const answer = await client.query(7, '');
console.log(`the counter is ${answer.result}`);
await client.close();
