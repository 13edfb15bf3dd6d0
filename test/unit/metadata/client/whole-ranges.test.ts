import { expect } from 'chai';
import type { Metadata, MetadataEntry } from '../../../../src/metadata/index.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';

const KEYS = ['k/0', 'k/1', 'k/2', 'k/3', 'k/4'];
/** Two of these fill a reply. */
const LARGE = 'x'.repeat(700_000);
const keysOf = (items: readonly MetadataEntry[]): string[] => items.map(({ key }) => key);

describe('a read that exceeds one reply', () => {
  let cluster: MetadataCluster;
  let client: TestClient;
  let metadata: Metadata;
  const run = <T>(promise: Promise<T>): Promise<T> => cluster.run(promise);
  beforeEach(async () => {
    cluster = new MetadataCluster({ directors: 1 });
    client = cluster.connect();
    metadata = client.metadata;
    for (const key of KEYS) await run(metadata.put(key, LARGE));
  });
  afterEach(() => cluster.close());

  /** Runs `act` before the client's second request is sent. */
  const betweenReplies = (act: () => Promise<unknown>): void => {
    const range = client.backend.range.bind(client.backend);
    let requests = 0;
    client.backend.range = (...args) => {
      requests += 1;
      if (requests === 2) void act().then(() => range(...args));
      else range(...args);
    };
  };

  it('returns everything without a limit, at a client and at a director', async () => {
    for (const reader of [metadata, cluster.leader.metadata]) {
      const { items, more } = await run(reader.range({ prefix: 'k/' }));
      expect([keysOf(items), more]).to.deep.equal([KEYS, false]);
    }
  });

  it('returns as many entries as its limit allows', async () => {
    const { items, more } = await run(metadata.range({ prefix: 'k/' }, { limit: 3 }));
    expect([keysOf(items), more]).to.deep.equal([KEYS.slice(0, 3), true]);
  });

  it('shows one revision, although keys change between its replies', async () => {
    const before = cluster.leader.store.machine.revision;
    betweenReplies(() => cluster.leader.metadata.txn({ do: [{ delete: 'k/4' }, { put: 'k/5', value: '' }] }));
    const { items, revision } = await run(metadata.range({ prefix: 'k/' }));
    expect([keysOf(items), revision]).to.deep.equal([KEYS, before]);
  });

  const deleteAndCompact = async (): Promise<void> => {
    const other = cluster.leader.metadata;
    await other.compact((await other.delete('k/0')).revision);
  };

  it('begins again if its revision is compacted meanwhile', async () => {
    betweenReplies(deleteAndCompact);
    expect(keysOf((await run(metadata.range({ prefix: 'k/' }))).items)).to.deep.equal(KEYS.slice(1));
  });

  it('fails if the revision that the caller has named is compacted meanwhile', async () => {
    const { revision } = cluster.leader.store.machine;
    betweenReplies(deleteAndCompact);
    expect((await cluster.failure(metadata.range({ prefix: 'k/' }, { revision }))).reason).to.equal('KV_COMPACTED');
  });

  it('has one timeout for all its replies', async () => {
    const range = client.backend.range.bind(client.backend);
    client.backend.range = (...args) => void cluster.clock.setTimer(600, () => range(...args));
    expect((await cluster.failure(metadata.range({ prefix: 'k/' }, { timeoutMs: 1_000 }))).reason).to.equal('DEADLINE');
  });

  it('is complete in a transaction, with the state that it has seen there', async () => {
    const all = { get: { prefix: 'k/' } };
    const read = async (...operations: Parameters<Metadata['txn']>[0]['do'] & {}) =>
      (await run(metadata.txn({ do: operations }))).results.flatMap((result) =>
        result.type === 'get' ? [[keysOf(result.items), result.count, result.more]] : [],
      );
    expect(await read(all)).to.deep.equal([[KEYS, 5, false]]);
    expect(await read({ ...all, limit: 4 })).to.deep.equal([[KEYS.slice(0, 4), 4, true]]);
    expect(await read(all, { delete: 'k/0' }, all)).to.deep.equal([
      [KEYS, 5, false],
      [KEYS.slice(1), 4, false],
    ]);
  });

  it('fails in a transaction that writes its range before and after it', async () => {
    const between = [{ delete: 'k/0' }, { get: { prefix: 'k/' } }, { delete: 'k/4' }];
    const error = await cluster.failure(metadata.txn({ do: between }));
    expect(error).to.include({ reason: 'KV_REPLY_FORGOTTEN', maybeExecuted: true });
    expect(error.message).to.include('give it a limit');
  });
});
