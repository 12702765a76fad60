import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { Cluster } from 'libraft/testing';

test('the count survives the loss of the disk of the leader', async (t) => {
  const cluster = await Cluster.open((node) => {
    let count = 0;
    return node.startGroup(
      { groupId: 1 },
      {
        apply: (entries) => entries.map(() => String(++count)),
        saveSnapshot: (writable) => void writable.write(String(count)),
        restoreSnapshot: async (readable) => void (count = Number(await text(readable))),
      },
    );
  });
  t.after(() => cluster.close());
  const leader = await cluster.leader();
  await cluster.get(leader).propose('+1');
  await cluster.empty(leader);
  await cluster.start(leader);
  assert.equal(String((await cluster.get(leader).propose('+1')).result), '2');
});
