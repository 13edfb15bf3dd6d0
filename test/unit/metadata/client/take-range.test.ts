import { expect } from 'chai';
import type { DeleteOptions, Metadata } from '../../../../src/metadata/index.js';
import type { KvCommand } from '../../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../../src/metadata/protocol/command-codec.js';
import { decodeRequest } from '../../../../src/metadata/protocol/command-decoder.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';
import { del, put } from '../machine/kv-harness.js';

/** Two fit into a reply, and one into what a session keeps. */
const LARGE = 'x'.repeat(700_000);
const KEYS = ['k/0', 'k/1', 'k/2', 'k/3', 'k/4'];

describe('a delete that returns a large range', () => {
  let cluster: MetadataCluster;
  let client: TestClient;
  let metadata: Metadata;
  /** Called before and after each command that deletes. */
  let beforeDelete: () => void;
  let afterDelete: () => void;
  let commit: (command: KvCommand) => void;

  const deleting = (keys: Parameters<Metadata['delete']>[0] = { prefix: 'k/' }, options?: DeleteOptions) =>
    metadata.delete(keys, { returnPrevious: true, ...options });
  const remaining = () => cluster.run(cluster.leader.metadata.count({ prefix: 'k/' }));
  const compact = () => commit({ type: 'compact', revision: cluster.leader.store.machine.revision });
  const isDeletion = (bytes: Uint8Array) => ['txn', 'delete'].includes(decodeRequest(bytes).command.type);

  /** Returns the keys, each with its value unless that is {@link LARGE}. */
  async function take(...args: Parameters<typeof deleting>): Promise<string[]> {
    const { deleted, previous } = await cluster.run(deleting(...args));
    expect(deleted).to.equal(previous.length);
    return previous.map((entry) => (entry.text() === LARGE ? entry.key : `${entry.key}=${entry.text()}`));
  }

  function once(action: () => void): () => void {
    const pending = [action];
    return () => pending.pop()?.();
  }

  beforeEach(async () => {
    cluster = new MetadataCluster({ directors: 1 });
    client = cluster.connect();
    metadata = client.metadata;
    for (const key of KEYS) await cluster.run(metadata.put(key, LARGE));
    beforeDelete = afterDelete = () => undefined;
    const commitBytes = cluster.raft.commit.bind(cluster.raft);
    commit = (command) => commitBytes(encodeRequest({ command, origin: 'user', session: undefined }));
    cluster.raft.commit = (bytes) => {
      if (isDeletion(bytes)) beforeDelete();
      commitBytes(bytes);
      if (isDeletion(bytes)) cluster.clock.setTimer(0, afterDelete);
    };
  });
  afterEach(() => cluster.close());

  for (const prefix of ['k/', '']) {
    it(`returns all of the prefix "${prefix}" although the history is compacted immediately`, async () => {
      afterDelete = compact;
      expect(await take({ prefix })).to.deep.equal(KEYS);
      expect(await remaining()).to.equal(0);
    });
  }

  for (const count of [2, 5]) {
    it(`returns all ${count} entries although a failover has lost the reply`, async () => {
      const fates = ['executedUnknown' as const];
      cluster.raft.fate = (bytes) => (isDeletion(bytes) ? fates.pop() : undefined) ?? 'ok';
      expect(await take({ from: 'k/0', to: `k/${count}` })).to.deep.equal(KEYS.slice(0, count));
      expect(fates).to.deep.equal([]);
    });
  }

  it('returns all although the store cannot be read afterwards', async () => {
    afterDelete = () => cluster.elect(undefined);
    expect(await take()).to.deep.equal(KEYS);
  });

  it('deletes nothing if it is cancelled while it reads', async () => {
    const controller = new AbortController();
    const range = client.backend.range.bind(client.backend);
    let reads = 0;
    client.backend.range = (...args) => {
      range(...args);
      if (++reads === 2) controller.abort();
    };
    const error = await cluster.failure(deleting({ prefix: 'k/' }, { signal: controller.signal }));
    expect(error).to.include({ reason: 'CANCELLED_BY_CALLER', maybeExecuted: false });
    expect(await remaining()).to.equal(5);
  });

  it('returns the entries that were changed or inserted after it has read them', async () => {
    beforeDelete = once(() => {
      commit(put('k/1', 'changed'));
      commit(put('k/21', 'inserted'));
    });
    afterDelete = compact;
    expect(await take()).to.deep.equal(['k/0', 'k/1=changed', 'k/2', 'k/21=inserted', 'k/3', 'k/4']);
  });

  it('succeeds at the first attempt while keys are appended constantly', async () => {
    const appended: string[] = [];
    const append = (): void => {
      const key = `k/9${appended.length}`;
      commit(put(key, 'new'));
      appended.push(`${key}=new`);
    };
    const range = client.backend.range.bind(client.backend);
    client.backend.range = (...args) => {
      append();
      range(...args);
    };
    beforeDelete = append;
    afterDelete = compact;
    expect(await take()).to.deep.equal([...KEYS, ...appended]);
    expect(appended).to.have.length(4);
  });

  it('deletes nothing if its entries keep changing', async () => {
    beforeDelete = () => commit(put('k/0', LARGE));
    const error = await cluster.failure(deleting({ prefix: 'k/' }, { timeoutMs: 30 }));
    expect(error).to.include({ reason: 'DEADLINE', maybeExecuted: false });
    expect(error.message).to.include('kept changing');
    expect(await remaining()).to.equal(5);
  });

  it('succeeds although its entries keep changing, if they fit into one reply', async () => {
    beforeDelete = () => commit(put('k/0', 'changed'));
    expect(await take({ from: 'k/0', to: 'k/2' })).to.deep.equal(['k/0=changed', 'k/1']);
  });

  it('does not return an entry that another client has deleted', async () => {
    beforeDelete = once(() => commit(del('k/1')));
    expect(await take()).to.deep.equal(['k/0', 'k/2', 'k/3', 'k/4']);
  });

  it('gives each entry to only one of two concurrent calls', async () => {
    const results = await cluster.run(Promise.all([deleting(), deleting()]));
    expect(results.flatMap(({ previous }) => previous.map(({ key }) => key))).to.deep.equal(KEYS);
  });

  it('fails with its revision if another client has deleted an entry, and the history is gone', async () => {
    beforeDelete = once(() => commit(del('k/1')));
    afterDelete = compact;
    const error = await cluster.failure(deleting());
    expect(error).to.deep.include({ reason: 'KV_REPLY_FORGOTTEN', details: { revision: 8 } });
  });

  it('returns all at a feature level that cannot compare ranges', async () => {
    cluster.commandLevel = 2;
    expect(await take()).to.deep.equal(KEYS);
  });
});
