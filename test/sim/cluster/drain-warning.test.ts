import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const NAMES = Array.from({ length: 12 }, (_, index) => `m${index}`);
const Stuck = defineService('stuck', Object.fromEntries(NAMES.map((name) => [name, unary<void, void>()])));
const Files = defineService('files', { download: serverStream<number, Uint8Array>() });
const services = [
  implement(Stuck, Object.fromEntries(NAMES.map((name) => [name, () => new Promise<void>(() => undefined)]))),
  implement(Files, { download: (length) => Array.from({ length }, () => new Uint8Array(65_536)) }),
];

async function start(options: Options = {}) {
  const cluster = new ActorCluster('drain-warning', options);
  await cluster.begin(1, services);
  const warnings: Record<string, unknown>[] = [];
  const warn = (fields: object, message?: string): void => {
    if (message === 'calls were still in flight when the drain timed out') warnings.push({ ...fields });
  };
  cluster.logger = { ...silentLogger, warn };
  const worker = cluster.worker('w1', services);
  const client = cluster.client();
  await cluster.pass(1_000);
  const drain = (timeoutMs = 2_000) => cluster.pass(500).then(() => cluster.run(worker.drain({ timeoutMs })));
  return { cluster, worker, client, warnings, drain };
}

describe('the warning of a drain that times out', () => {
  it('counts the calls of the 10 most frequent methods, including handlers that have outlived their call', async () => {
    const { client, warnings, drain } = await start();
    const stuck = client.service(Stuck);
    for (const name of NAMES) stuck[name]!(undefined).catch(() => undefined);
    stuck.m11!(undefined, { timeoutMs: 200 }).catch(() => undefined);
    expect(await drain()).to.equal(false);
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include({ timeoutMs: 2_000, calls: 13 });
    const methods = Object.entries(warnings[0]!.methods as object);
    expect([methods.length, methods[0]]).to.deep.equal([10, ['stuck.m11', 2]]);
  });

  for (const [state, streams, inFlight] of [
    ['has finished', 'auto', 0],
    ['is running', 'off', 1],
  ] as const) {
    it(`names a paused download whose handler ${state}`, async () => {
      // Compressed messages that wait for credit are so small that the handler need not wait.
      const { cluster, worker, client, warnings, drain } = await start({ compression: { streams } });
      await cluster.run(client.service(Files).download(150)[Symbol.asyncIterator]().next());
      await cluster.pass(500);
      expect(worker.stats().inFlight).to.equal(inFlight);
      const isIdle = await drain();
      expect(warnings.map(({ methods }) => methods)).to.deep.equal([{ 'files.download': 1 }]);
      expect(isIdle).to.equal(inFlight === 0);
    });
  }

  it('is not logged if the paused reader has received everything, even with a timeout of 0', async () => {
    const { cluster, client, warnings, drain } = await start();
    await cluster.run(client.service(Files).download(2)[Symbol.asyncIterator]().next());
    expect([await drain(0), warnings]).to.deep.equal([true, []]);
  });
});
