import { expect } from 'chai';
import { COMMAND_LEVEL, levelPut, type Metadata, type TxnOperation } from '../../../../src/metadata/index.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';

const LARGE = 'x'.repeat(700_000);
const KEYS = ['k/0', 'k/1', 'k/2', 'k/3', 'k/4'];

describe('results that exceed one reply', () => {
  let cluster: MetadataCluster;
  let metadata: Metadata;
  const run = <T>(promise: Promise<T>): Promise<T> => cluster.run(promise);
  const results = async (...operations: TxnOperation[]) =>
    (await run(metadata.txn({ do: operations }))).results.map((result) => {
      if (result.type === 'put') return 'put';
      const entries = result.type === 'get' ? result.items : result.previous;
      return result.type === 'get' && entries.length === 0 ? result.count : entries.map(({ key }) => key).join(' ');
    });
  beforeEach(async () => {
    cluster = new MetadataCluster({ directors: 1 });
    metadata = cluster.connect().metadata;
    for (const key of KEYS) await run(metadata.put(key, LARGE));
  });
  afterEach(() => cluster.close());

  for (const prefix of ['k/', '']) {
    it(`are all returned by a delete of the prefix "${prefix}"`, async () => {
      const { deleted, previous } = await run(metadata.delete({ prefix }, { returnPrevious: true }));
      expect([deleted, previous.map(({ key }) => key)]).to.deep.equal([5, KEYS]);
      expect(previous.every((entry) => entry.text() === LARGE)).to.equal(true);
    });
  }

  for (const [name, take] of [
    [
      'a delete',
      async () =>
        (await run(metadata.delete({ prefix: 'k/' }, { returnPrevious: true }))).previous.map(({ key }) => key),
    ],
    ['a transaction', async () => String(await results({ delete: { prefix: 'k/' }, returnPrevious: true })).split(' ')],
  ] as const) {
    it(`are all returned by ${name} that is executed in steps`, async () => {
      await run(
        cluster.leader.store.execute({
          type: 'txn',
          compare: [],
          thenOps: [levelPut({ level: COMMAND_LEVEL, version: '' })],
          elseOps: [],
        }),
      );
      for (let from = 0; from < 12_000; from += 100)
        await run(
          metadata.txn({ do: Array.from({ length: 100 }, (_, at) => ({ put: `k/n${from + at}`, value: '' })) }),
        );
      expect(new Set(await take()).size).to.equal(12_005);
    });
  }

  it('do not include what an earlier delete of the transaction has removed', async () => {
    expect(await results({ delete: 'k/3' }, { delete: { prefix: 'k/' }, returnPrevious: true })).to.deep.equal([
      '',
      'k/0 k/1 k/2 k/4',
    ]);
  });

  it('include the reads after the reply was full, each with the state that it has seen', async () => {
    const filling = KEYS.slice(0, 3).map((key) => ({ get: key }));
    const answers = await results(
      ...filling,
      { get: 'k/3' },
      { delete: 'k/3' },
      { get: 'k/3' },
      { get: { prefix: 'k/' }, countOnly: true },
    );
    expect(answers).to.deep.equal(['k/0', 'k/1', 'k/2', 'k/3', '', 0, 4]);
  });

  it('fail with the revision of the write if no revision has what a read has seen', async () => {
    const filling = KEYS.slice(0, 3).map((key) => ({ get: key }));
    const between = [{ put: 'a/1', value: '' }, { get: { prefix: 'a/' } }, { put: 'a/2', value: '' }];
    const error = await run(metadata.txn({ do: [...filling, ...between] }).catch((thrown) => thrown));
    expect(error).to.deep.include({ reason: 'KV_REPLY_FORGOTTEN', maybeExecuted: true, details: { revision: 7 } });
  });
});
