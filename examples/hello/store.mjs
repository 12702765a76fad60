import { Store } from 'libraft';

const members = { 1: '127.0.0.1:0' };
const store = await Store.open({ cluster: 'hello', nodeId: 1, directory: 'hello-store', members });
console.log(`the counter is ${await store.increment('counter')}`);
await store.close();
