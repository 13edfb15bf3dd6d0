import { expect } from 'chai';
import { Cluster, type ClusterClient, type ServerInterceptor, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { USER_HEADER } from '../../../src/rpc/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { rejects } from '../../support/rejects.js';
import { Mirror, mirror } from './mirror-handlers.js';

const HANDLERS = new URL('./mirror-handlers.js', import.meta.url);

/** Builds new headers, as an interceptor that filters them does. */
const filtering: ServerInterceptor = (next) => (input, context) => {
  const headers = Object.fromEntries(Object.entries(context.headers));
  return next(input, context.method === 'mirror.jobId' ? { ...context, headers } : context);
};

const as = (user: string) => ({ fairnessKey: user, headers: { [USER_HEADER]: user } });

describe("a job's handler", () => {
  for (const [where, service] of [
    ['in the main thread', mirror],
    ['in a thread', inThreads(Mirror, HANDLERS, { threads: 1 })],
    ['in a process', inProcesses(Mirror, HANDLERS, { processes: 1 })],
  ] as const) {
    describe(where, () => {
      let cluster: Cluster;
      let ann: ClusterClient;
      let bob: ClusterClient;

      before(async () => {
        cluster = await Cluster.local({ workers: 0, services: [], operators: ['client1'], logger: silentLogger });
        await (await cluster.client()).admin.setAccess('worker:*', ['call:*']);
        await cluster.addWorker({ services: [service], interceptors: [tracing(), filtering] });
        [ann, bob] = [await cluster.client(), await cluster.client()];
      });
      after(() => cluster.close());

      const mirrorOf = (client: ClusterClient) => jobs(client).service(Mirror);

      it('gets the submitted headers as plain data, and answers only its submitter', async () => {
        const job = await mirrorOf(ann).look(undefined, { id: 'a', ...as('ann') });
        expect(await job.result()).to.deep.equal({ user: 'ann', headers: as('ann').headers });
        await rejects(mirrorOf(bob).look.get('a').result(), /belongs to another submitter/);
      });

      it('answers every client if its method is shared', async () => {
        await mirrorOf(ann).rates(undefined, { id: 'a' });
        expect(await mirrorOf(bob).rates.get('a').result()).to.equal('rates');
      });

      it("gets the child of its own user, but not another user's", async () => {
        const ask = async (user: string) => await (await mirrorOf(ann).ask('child', as(user))).result();
        expect([await ask('ann'), await ask('ann')].map((result) => Reflect.get(result!, 'user'))).to.deep.equal([
          'ann',
          'ann',
        ]);
        expect(await ask('bob').catch(({ reason }) => reason)).to.equal('JOB_ID_CONFLICT');
      });

      it('does not turn a direct call into a job by forwarding its headers', async () => {
        const job = await mirrorOf(ann).forward(undefined, { id: 'march' });
        expect(await job.result()).to.deep.equal(['march', 'march', 'march', null]);
      });

      it('knows its job after an interceptor has replaced the headers', async () => {
        expect(await (await mirrorOf(ann).jobId(undefined, { id: 'april' })).result()).to.equal('april');
      });
    });
  }
});
