import { expect } from 'chai';
import { type CallContext, clientStream, defineService, implement, reopenable } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { stalled } from './photo-cluster.js';

const Rows = defineService('rows', {
  put: clientStream<unknown, number>(),
  buffered: clientStream<unknown, number>({ bufferBytesMax: 1_000 }),
  relay: clientStream<unknown, number>(),
});
const DEFAULT_MS = 30_000;
const RUN_MS = 10 * DEFAULT_MS;

/** A handler pauses for each message that is a number, for that many milliseconds. */
async function start() {
  const cluster = new ActorCluster('stalls', {}, undefined, { latencyMs: 5 });
  const contexts: CallContext[] = [];
  const starts: number[] = [];
  const handlersOf = (index: number) => {
    async function put(messages: AsyncIterable<unknown>, context: CallContext) {
      contexts.push(context);
      starts.push(index);
      let count = 0;
      for await (const message of messages) {
        if (typeof message === 'number') await cluster.sleep(message);
        count += 1;
      }
      return count;
    }
    return implement(Rows, { put, buffered: put, relay: (messages, { client }) => client.service(Rows).put(messages) });
  };
  await cluster.begin(1, []);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:rows.*']));
  const workers = [0, 1].map((index) => cluster.worker(`w${index}`, [handlersOf(index)]));
  const rows = cluster.client().service(Rows);
  await cluster.pass(1_000);

  async function* slowly() {
    for (let sent = 0; sent < 4; sent++) yield await cluster.sleep(0.8 * DEFAULT_MS).then(() => 'row');
  }
  return { cluster, rows, contexts, slowly, crash: () => cluster.crash(workers[starts[0]!]!) };
}

describe('an upload without a timeoutMs', () => {
  it('takes as long as its sender makes progress, also if it is buffered or nested', async () => {
    const { cluster, rows, slowly } = await start();
    const calls = [rows.put, rows.buffered, rows.relay].map((call) => call(slowly()));
    expect(await cluster.run(Promise.all(calls), RUN_MS)).to.deep.equal([4, 4, 4]);
  });

  it('takes as long as its handler makes progress with messages that were all sent', async () => {
    const { cluster, rows } = await start();
    expect(await cluster.run(rows.put(Array(5).fill(DEFAULT_MS / 2)), RUN_MS)).to.equal(5);
  });

  it('is retried if its worker dies after the default timeout', async () => {
    const { cluster, rows, slowly, crash } = await start();
    const reply = rows.put(reopenable(slowly), { idempotent: true });
    await cluster.pass(2 * DEFAULT_MS);
    crash();
    expect(await cluster.run(reply, RUN_MS)).to.equal(4);
  });

  it('fails when its sender or its handler stalls, and says which', async () => {
    const { cluster, rows, contexts } = await start();
    const inputs = [stalled(), stalled()];
    const calls = [rows.put(inputs[0]!), rows.buffered(inputs[1]!), rows.put([RUN_MS])].map(errorOf);
    const errors = await cluster.run(Promise.all(calls), DEFAULT_MS + 1_000);
    expect(
      errors.map(({ reason, maybeExecuted, message }) => [reason, maybeExecuted, /for (.*):/.exec(message)?.[1]]),
    ).to.deep.equal([
      ['DEADLINE', true, 'its next message'],
      ['DEADLINE', false, 'its next message'],
      ['DEADLINE', true, 'its handler'],
    ]);
    await cluster.pass(100);
    expect(inputs.map(({ destroyed }) => destroyed)).to.deep.equal([true, true]);
    expect(contexts.map(({ signal }) => signal.reason?.reason)).to.deep.equal(['DEADLINE', 'DEADLINE']);
  });

  it('waits for a worker only for the default timeout', async () => {
    const { cluster, rows, slowly } = await start();
    const call = errorOf(rows.put(slowly(), { filter: 'gpu', waitForReady: true }));
    expect(await cluster.run(call, DEFAULT_MS + 1_000)).to.include({ maybeExecuted: false });
  });
});

describe('an upload with a timeoutMs', () => {
  it('fails at that time although it is flowing, and may pause for longer than the default', async () => {
    const { cluster, rows, slowly } = await start();
    const options = { timeoutMs: 2 * DEFAULT_MS };
    const calls = [errorOf(rows.put(slowly(), options)), rows.put([1.5 * DEFAULT_MS], options)] as const;
    const [{ reason }, count] = await cluster.run(Promise.all(calls), RUN_MS);
    expect([reason, count]).to.deep.equal(['DEADLINE', 1]);
  });
});
