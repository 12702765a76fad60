import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ObjectStateMachine, proxy } from 'libraft';
import { advanceClock, Cluster } from 'libraft/testing';
import { Jobs, LEASE_MS, LeaseExpiredError } from './jobs.mjs';

async function openCluster(t) {
  const start = (node) => node.startGroup({ groupId: 1 }, new ObjectStateMachine(new Jobs()));
  const cluster = await Cluster.open(start);
  t.after(() => cluster.close());
  return cluster;
}

test('a job whose lease expires goes to another worker, also after a failover', async (t) => {
  const cluster = await openCluster(t);
  const leader = await cluster.leader();
  const group = cluster.get(cluster.nodeIds.find((id) => id !== leader));
  const jobs = proxy(Jobs, group);
  const waiting = jobs.take();
  const id = await jobs.submit('the report');
  const slow = await waiting;
  await cluster.stop(leader);
  await advanceClock(group, LEASE_MS);
  await jobs.finish(await jobs.take());
  await assert.rejects(jobs.finish(slow), LeaseExpiredError);
  assert.deepEqual(await jobs.nextMail(), [id, 'the report is done']);
});

test('a job fails after its third attempt', async (t) => {
  const group = (await openCluster(t)).get(1);
  const jobs = proxy(Jobs, group);
  await jobs.submit('the report');
  for (let attempt = 1; attempt <= 3; attempt++) await jobs.retry(await jobs.take());
  const [id, text] = await jobs.nextMail();
  assert.equal(text, 'the report has failed');
  await jobs.markSent(id);
  await assert.rejects(jobs.nextMail.options({ timeoutMs: 1000 })(), { code: 'TIMEOUT' });
});
