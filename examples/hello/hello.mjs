import * as libraft from 'libraft';

let counter = 0;

const node = await libraft.Node.open({ cluster: 'hello', nodeId: 1, directory: 'hello-data' });
const group = node.startGroup(
  { groupId: 1, initialMembers: [{ nodeId: 1, address: '127.0.0.1:0' }] },
  {
    apply(entries) {
      return entries.map(() => String(++counter));
    },
    async saveSnapshot(writable) {
      writable.write(String(counter));
    },
    async restoreSnapshot(readable) {
      let text = '';
      for await (const chunk of readable) text += chunk;
      counter = Number(text);
    },
  },
);
await group.waitReady();
const { result } = await group.propose('+1');
console.log(`the counter is ${result}`);
await node.close();
