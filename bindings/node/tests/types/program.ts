// A program in TypeScript, strict: the compiler must take what is right and refuse what is not.

import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import * as libraft from 'libraft';
import { Cluster } from 'libraft/testing';

class Counter implements libraft.InMemoryStateMachine {
  count = 0;

  async apply(entries: libraft.Entry[], batch: libraft.EntryBatch): Promise<string[]> {
    const first: bigint | undefined = batch.indexes[0];
    return entries.map((entry) => `${++this.count} ${entry.index === first} ${entry.data.length}`);
  }

  async saveSnapshot(writable: Writable): Promise<void> {
    if (!writable.write(String(this.count))) await once(writable, 'drain');
  }

  async restoreSnapshot(readable: Readable): Promise<void> {
    for await (const chunk of readable) this.count = Number(chunk);
  }
}

const concurrent: libraft.ConcurrentStateMachine<Map<string, string>> = {
  kind: 'concurrent',
  apply: (_entries, batch): libraft.FlatResults => ({ data: batch.data, offsets: batch.offsets }),
  prepareSnapshot: () => new Map(),
  saveSnapshot: (writable, prepared) => void writable.write(JSON.stringify([...prepared])),
  restoreSnapshot: () => undefined,
  releaseSnapshot: (prepared) => prepared.clear(),
};

const onDisk: libraft.OnDiskStateMachine<number> = {
  kind: 'on-disk',
  open: async () => 5n,
  sync: () => undefined,
  apply: () => undefined,
  prepareSnapshot: () => 1,
  saveSnapshot: () => undefined,
  restoreSnapshot: () => undefined,
};

/** Keeps its state in a folder, such as a database does. */
class Files implements libraft.InMemoryStateMachine {
  apply(entries: libraft.Entry[]): string[] {
    return entries.map(() => 'done');
  }

  async saveSnapshot(writable: libraft.SnapshotWriter): Promise<void> {
    await writable.writeFolder('checkpoint');
  }

  async restoreSnapshot(readable: libraft.SnapshotReader): Promise<void> {
    const { index, bytes }: libraft.SnapshotInfo = readable.info;
    await readable.readFolder(`state-${index + 1n}-${bytes.toFixed()}`);
  }
}

class Objects implements libraft.Storage {
  readonly objects = new Map<string, Uint8Array>();

  put(name: string, data: Uint8Array): void {
    this.objects.set(name, data);
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    return this.objects.get(name);
  }

  remove = (name: string): void => void this.objects.delete(name);

  list(): Iterable<string> {
    return this.objects.keys();
  }
}

export const storages: libraft.Storage[] = [new Objects(), new libraft.DirectoryStorage('path')];

export async function program(): Promise<void> {
  libraft.setLogger(
    (record: libraft.LogRecord) => console.log(record.level, record.message),
    'warn',
  );
  libraft.setLogger(null);
  const node = await libraft.Node.open({
    cluster: libraft.version,
    nodeId: 1n,
    directory: 'data',
    tickMs: 20,
    snapshotStorage: new Objects(),
  });
  node.limitSnapshots(1 << 20, 0);
  const credentials: libraft.Credentials = { clusterKey: libraft.generateClusterKey() };
  node.setCredentials(credentials);
  const members = [{ nodeId: 1, address: '127.0.0.1:0' }] as const;
  const group: libraft.Group = node.startGroup(
    { groupId: 1n, initialMembers: members },
    new Counter(),
  );
  node.startGroup({ groupId: 2n }, concurrent);
  node.startGroup({ groupId: 3n }, onDisk);
  node.startGroup({ groupId: 4n }, new Files());
  await group.waitReady({ timeoutMs: 1000 });
  const { index, term, result }: libraft.Completion = await group.propose(Buffer.from('x'));
  const sum: bigint = index + term;
  for (const done of await group.proposeBatch(['a', result])) {
    if (done instanceof libraft.LibraftError) throw done;
    console.log(done.result.toString(), sum);
  }
  const step: libraft.Change = libraft.Change.addLearner(4n, '127.0.0.1:7004');
  await group.changeMembership([step, libraft.Change.remove(2, { force: true })]);
  const [, archive] = storages;
  const { madeAtSeconds: before, writtenBytes }: libraft.Backup = await group.backup(archive!);
  const older = await libraft.findBackup(archive!, 1, { beforeSeconds: before, verify: true });
  if (older !== undefined) await libraft.removeBackups(archive!, older.chain);
  node.startGroup({ groupId: 5n, restoreFrom: archive }, new Files());
  console.log(writtenBytes.toFixed());
  const events: libraft.Events = group.events();
  for await (const event of events) watch(event);
  const status: libraft.GroupStatus = group.status();
  const nodeStatus: libraft.NodeStatus = node.status();
  const voters: libraft.Member[] = group.members().filter(({ role }) => role === 'voter');
  console.log(status.leader?.address, nodeStatus.failure?.code, voters[0]?.nodeId);
  await node.ref().unref()[Symbol.asyncDispose]();
}

function watch(event: libraft.GroupEvent): void {
  if (event.kind === 'role') console.log(event.role, event.term);
  if (event.kind === 'snapshot-sending') console.log(event.nodeId, event.bytes / event.totalBytes);
  if (event.kind === 'snapshot-interrupted' && event.code === 'NO_SPACE') console.log(event.nodeId);
}

export function isBusy(error: unknown): boolean {
  const busy: libraft.Code = 'BUSY';
  if (!(error instanceof libraft.LibraftError)) return false;
  return error.code === busy || error.code === libraft.Code.NOT_LEADER || error.retriable;
}

export async function inACluster(): Promise<libraft.Completion> {
  await using cluster = await Cluster.open(
    (node) => node.startGroup({ groupId: 1 }, new Counter()),
    { size: 5, electionTicks: 50 },
  );
  await cluster.restart([1, await cluster.leader()]);
  // @ts-expect-error: the cluster chooses the addresses
  await Cluster.open(() => 1, { listenAddress: '127.0.0.1:0' });
  return cluster.get(1).propose('x');
}

export async function mistakes(node: libraft.Node, group: libraft.Group): Promise<void> {
  // @ts-expect-error: neither bytes nor text
  await group.propose(5);
  // @ts-expect-error: an index is a bigint
  const index: number = await group.readIndex();
  // @ts-expect-error: there is no such code
  const code: libraft.Code = 'NOT_A_LEADER';
  // @ts-expect-error: an option that does not exist
  await libraft.Node.open({ cluster: 'c', nodeId: 1n, directory: 'd', tickMilliseconds: 5 });
  // @ts-expect-error: a step that needs an address
  await group.changeMembership([libraft.Change.addVoter(1n)]);
  // @ts-expect-error: a concurrent state machine prepares its snapshots
  node.startGroup({ groupId: 1n }, { ...new Counter(), kind: 'concurrent' });
  // @ts-expect-error: a Map is no storage
  await libraft.Node.open({ cluster: 'c', nodeId: 1n, directory: 'd', snapshotStorage: new Map() });
  // @ts-expect-error: a node is opened, not made
  new libraft.Node();
  console.log(index, code);
}

export async function abortable(group: libraft.Group, signal: AbortSignal): Promise<bigint> {
  await group.waitReady({ timeoutMs: 1000, signal });
  // @ts-expect-error: the signal belongs in an object.
  await group.readIndex(signal);
  return (await group.propose('x', { signal })).index;
}
