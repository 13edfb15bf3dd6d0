import { expect } from 'chai';
import { Cluster, type Options } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { until } from './support.js';
import { WorkerProcess } from './worker-process.js';

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`gossip about a worker process, over ${protocol}`, () => {
    let cluster: Cluster;
    let worker: WorkerProcess;

    afterEach(async () => {
      await worker?.kill();
      await cluster?.close();
    });

    /** Returns the director's events about the worker, and whether a client suspects it. */
    async function start(suspicionMult: number) {
      const options: Options = {
        transport: { protocol },
        // The lease outlasts the test, and the client makes no call, so only gossip can notice a failure.
        lease: { ttlMs: 600_000 },
        gossip: { probeIntervalMs: 200, probeTimeoutMs: 100, suspicionMult },
      };
      cluster = await Cluster.local({ workers: 0, services: [], ...options });
      worker = await WorkerProcess.start(cluster, 'w1', undefined, options);
      const membership = (await cluster.directors[0]?.membership())!;
      const client = await cluster.client();
      const state = () => membership.members().find(({ id }) => id === 'w1')?.state;
      const isSuspected = () => client.stats().workers[0]?.suspected;
      await until(() => state() === 'alive' && isSuspected() === false);
      const events: string[] = [];
      membership.onEvent((event) => 'member' in event && events.push(event.type));
      return { events, state, isSuspected };
    }

    it('declares it dead after it was killed, and notifies clients', async () => {
      const { events, state, isSuspected } = await start(4);
      await worker.kill();
      await until(() => state() === 'dead' && isSuspected() === true);
      expect(events.slice(-2)).to.deep.equal(['suspected', 'failed']);
    });

    it('clears it after a pause during which it was suspected, and notifies clients', async function () {
      if (process.platform === 'win32') skip(this, 'Windows cannot pause a process');
      const { events, state, isSuspected } = await start(100);
      worker.signal('SIGSTOP');
      await until(() => state() === 'suspect' && isSuspected() === true);
      worker.signal('SIGCONT');
      await until(() => state() === 'alive' && isSuspected() === false);
      expect([...new Set(events)]).to.have.members(['suspected', 'recovered']);
    });
  });
}
