import { expect } from 'chai';
import type { RpcError } from '../../../../src/base/index.js';
import type { KvCommand, TxnOperation } from '../../../../src/metadata/index.js';
import { encodeRequest } from '../../../../src/metadata/protocol/command-codec.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';

const KEYS = 10_000;

describe('metadata: small but expensive requests', () => {
  let cluster: MetadataCluster;
  let client: TestClient;
  before(async () => {
    cluster = new MetadataCluster();
    client = cluster.connect();
    const keys = Array.from({ length: KEYS + 1 }, (_, at) => `k/${at}`);
    for (let at = 0; at < keys.length; at += 128) {
      const puts = keys.slice(at, at + 128).map((key) => ({ put: key, value: '' }));
      await cluster.run(client.metadata.txn({ do: puts }));
    }
  });
  after(() => cluster.close());

  const reasonOf = (promise: Promise<unknown>): Promise<string> =>
    cluster.run(promise).then(
      () => 'none',
      (error: RpcError) => error.reason,
    );

  it('any number of keys can be counted, in parts that leave time for others', async () => {
    const { machine } = cluster.leader.store;
    const rangeEncoded = machine.rangeEncoded.bind(machine);
    let requests = 0;
    machine.rangeEncoded = (request) => {
      requests += 1;
      return rangeEncoded(request);
    };
    expect(await cluster.run(client.metadata.count({ prefix: 'k/' }))).to.equal(KEYS + 1);
    expect(requests).to.equal(2);
  });

  it('a transaction cannot make all directors count more than a few keys', async () => {
    const count = { get: { prefix: 'k/' }, countOnly: true } as const;
    const few = { get: { from: 'k/1', to: 'k/2' }, countOnly: true } as const;
    expect(await reasonOf(client.metadata.txn({ do: [count] }))).to.equal('KV_TOO_LARGE');
    expect(await reasonOf(client.metadata.txn({ do: [], else: Array.from({ length: 128 }, () => few) }))).to.equal(
      'KV_TOO_LARGE',
    );
    expect(await reasonOf(client.metadata.txn({ do: [few, few] }))).to.equal('none');
  });

  it('a transaction cannot make them read the same keys again and again', async () => {
    const read = { get: { prefix: 'k/1' } } as const;
    expect(await reasonOf(client.metadata.txn({ do: Array.from({ length: 128 }, () => read) }))).to.equal(
      'KV_TOO_LARGE',
    );
    expect(await reasonOf(client.metadata.txn({ do: [read, read] }))).to.equal('none');
    expect(await reasonOf(client.metadata.txn({ do: [{ get: { prefix: 'k/' } }] }))).to.equal('none');
  });

  it('a count cannot go through the log of the cluster either', async () => {
    const command: KvCommand = {
      type: 'range',
      range: { from: 'k/', to: undefined },
      limit: 0,
      revision: 0,
      keysOnly: false,
      countOnly: true,
    };
    const request = encodeRequest({ command, origin: 'user', session: undefined });
    const sent = new Promise((resolve, reject) =>
      client.backend.execute(request, 1_000, { resolve, reject }, 'normal'),
    );
    expect(await reasonOf(sent)).to.equal('KV_TOO_LARGE');
  });

  it('transactions that only read need no log entry', async () => {
    const { group, store } = cluster.leader;
    await cluster.run(client.metadata.put('large', Buffer.alloc(1_000_000)));
    await cluster.run(client.metadata.put('small', 'a'));
    let proposed = 0;
    const submit = group.submit.bind(group);
    group.submit = (...args) => {
      proposed += 1;
      submit(...args);
    };
    const reads = [{ get: 'large' }, { get: 'large' }] as const;
    const all = Array.from({ length: 50 }, () => client.metadata.txn({ do: reads }));
    const results = (await cluster.run(Promise.all(all))).flatMap((each) => each.results);
    expect(results).to.have.length(100);
    expect(proposed).to.equal(0);
    const { succeeded, revision } = await cluster.run(
      client.metadata.txn({ if: [{ key: 'small', value: 'b' }], do: [], else: [{ get: 'small' }] }),
    );
    expect([succeeded, revision]).to.deep.equal([false, store.machine.revision]);
  });

  /** Executes 50 transactions that each have these reads and write a key of their own. Returns how many were in the log at the same time. */
  async function mostAtOnce(ops: readonly TxnOperation[]): Promise<number> {
    const { group } = cluster.leader;
    const submit = group.submit.bind(group);
    let [inProgress, most] = [0, 0];
    group.submit = (command, options, settle) => {
      most = Math.max(most, ++inProgress);
      submit(command, options, {
        resolve: (reply) => {
          inProgress -= 1;
          settle.resolve(reply);
        },
        reject: (error) => settle.reject(error),
      });
    };
    await cluster.run(
      Promise.all(
        Array.from({ length: 50 }, (_, at) =>
          client.metadata.txn({ do: [...ops, { put: `written/${at}`, value: '' }] }),
        ),
      ),
    );
    group.submit = submit;
    return most;
  }

  it('transactions that write and read 2 MB each are executed a few at a time', async () => {
    expect(await mostAtOnce([])).to.be.above(40);
    expect(await mostAtOnce([{ get: 'large' }, { get: 'large' }])).to.be.below(6);
  });

  it('transactions that write and count thousands of keys are executed a few at a time', async () => {
    expect(await mostAtOnce([{ get: { from: 'k/1', to: 'k/9' }, countOnly: true }])).to.be.below(6);
  });

  it('a transaction cannot ask for more previous values than fit into a message', async () => {
    const keys = ['p/1', 'p/2', 'p/3', 'p/4', 'p/5'];
    for (const key of keys) await cluster.run(client.metadata.put(key, Buffer.alloc(1_000_000)));
    const deletions = keys.map((key) => ({ delete: key, returnPrevious: true }) as const);
    expect(await reasonOf(client.metadata.txn({ do: deletions }))).to.equal('KV_TOO_LARGE');
    expect(await reasonOf(client.metadata.txn({ do: deletions.slice(0, 2) }))).to.equal('none');
  });
});
