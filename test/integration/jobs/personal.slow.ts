import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { userOf } from '../../../src/http/index.js';
import { Cluster, type ClusterClient, type ServerInterceptor, silentLogger, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { USER_HEADER } from '../../../src/rpc/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { rejects } from '../../support/rejects.js';
import { Mirror, mirror, OTHER_USES, READS } from './personal-handlers.js';

const HANDLERS = new URL('./personal-handlers.js', import.meta.url);

const Desk = defineActor('desk', { ask: unary<boolean, unknown>() });
const desks = implementActor(Desk, {
  state: () => 0,
  handlers: { ask: (_actor, isCurious, context) => isCurious && userOf(context) },
});

const audit: ServerInterceptor = (next) => (input, context) =>
  input === 'audited' ? context.peer.id : next(input, { ...context });

const as = (user: string) => ({
  fairnessKey: user,
  headers: { [USER_HEADER]: user, 'x-request-id': `request of ${user}` },
});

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
        await (await cluster.client()).admin.setAccess('worker:*', ['call:*', 'read:*']);
        await cluster.addWorker({ services: [service, desks], interceptors: [tracing(), audit] });
        [ann, bob] = [await cluster.client(), await cluster.client()];
      });
      after(() => cluster.close());

      for (const id of Object.keys(READS)) {
        it(`makes the job personal when it reads ${id}`, async () => {
          await (
            await jobs(ann)
              .service(Mirror)
              .look(id, { id, ...as('ann') })
          ).result();
          await rejects(jobs(bob).service(Mirror).look.get(id).result(), /permission administer/);
        });
      }

      for (const id of Object.keys(OTHER_USES)) {
        it(`leaves the job shared when it uses ${id}`, async () => {
          const result = await (
            await jobs(ann)
              .service(Mirror)
              .look(id, { id, ...as('ann') })
          ).result();
          expect(
            await (
              await jobs(bob)
                .service(Mirror)
                .look(id, { id, ...as('bob') })
            ).result(),
          ).to.equal(result);
        });
      }

      it('makes the job personal when an interceptor reads the peer', async () => {
        const job = await jobs(ann).service(Mirror).look('audited');
        await job.result();
        await rejects(jobs(bob).service(Mirror).look.get(job.id).result(), /permission administer/);
      });

      it('on an actor makes the job personal only if it looks at the caller', async () => {
        for (const input of [false, true]) {
          const job = await jobs(ann)
            .service(Desk)
            .ask({ key: 'a', input }, { id: String(input), ...as('ann') });
          await job.result();
        }
        const { get } = jobs(bob).service(Desk).ask;
        expect(await get('false').result()).to.equal(false);
        await rejects(get('true').result(), /permission administer/);
      });
    });
  }
});
