import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  type CallContext,
  type ClientInterceptor,
  Cluster,
  type ClusterCallOptions,
  type ClusterClient,
  defineService,
  implement,
  inThreads,
  type ServerInterceptor,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { COPIES, type Copy, echo, Probe, probe, type Report, report } from './context-copy-handlers.js';

const Actor = defineActor('actor', { report: unary<Copy, Report>() });
const Work = defineService('work', { run: unary<void, unknown>() });
const NAMES = Object.keys(COPIES) as Copy[];

const addingUser: ServerInterceptor = (next) => (input, context) =>
  next(input, Object.assign(context, { user: 'ann' }));
const copying: ServerInterceptor = (next) => (input, context) =>
  next(input, COPIES[(context.headers.copy ?? 'none') as Copy](context));

describe('a copy of a context', () => {
  let cluster: Cluster;
  let client: ClusterClient;
  let run: (context: CallContext) => unknown;

  before(async () => {
    const handlers = { report: (_: unknown, copy: Copy, context: CallContext) => report(copy, context) };
    const actor = implementActor(Actor, { state: () => 0, leaseMs: '30s', handlers });
    const work = implement(Work, { run: (_, context) => run(context) });
    const pooled = inThreads(Probe, new URL('./context-copy-handlers.js', import.meta.url), { threads: 1 });
    const common = { interceptors: [addingUser, copying], rpc: { propagateHeaders: ['copies'] } };
    cluster = await Cluster.local({ workers: 0, services: [echo, actor], logger: silentLogger });
    await cluster.addWorker({ ...common, services: [echo, probe, actor, work], tags: { at: 'main' } });
    await cluster.addWorker({ ...common, services: [pooled], tags: { at: 'thread' } });
    client = await cluster.client({ timeoutMs: 120_000 });
  });
  after(() => cluster.close());

  const CALLS: Record<string, (copy: Copy, options: ClusterCallOptions) => Promise<Report | undefined>> = {
    'an actor': (copy, options) => Actor.at(client, 'a').report(copy, options),
    async 'a job'(copy, { headers, fairnessKey }) {
      const options = { headers, fairnessKey, timeoutMs: 120_000, filter: 'at=main' };
      return await (await jobs(client).service(Probe).unary(copy, options)).result();
    },
  };
  for (const at of ['main', 'thread']) {
    const filter = `at=${at}`;
    CALLS[`a unary handler (${at})`] = (copy, options) => client.service(Probe).unary(copy, { ...options, filter });
    CALLS[`a batch (${at})`] = (copy, options) => client.service(Probe).batch(copy, { ...options, filter });
    CALLS[`a stream (${at})`] = async (copy, options) => {
      for await (const message of client.service(Probe).stream(copy, { ...options, filter })) return message;
      return undefined;
    };
  }

  for (const [kind, call] of Object.entries(CALLS)) {
    it(`is complete in ${kind}, whichever way an interceptor and the handler have made it`, async () => {
      const pairs = NAMES.flatMap((name) => [
        [name, 'spread'],
        ['none', name],
      ]) as [Copy, Copy][];
      for (const [outer, inner] of pairs) {
        let answer: string | undefined;
        const onHeaders = (headers: CallContext['headers']) => {
          answer = headers.answer;
        };
        const options = { headers: { copy: outer }, fairnessKey: 'tenant', timeoutMs: 120_000, onHeaders };
        const copies = Number(outer !== 'none');
        expect(await call(inner, options), `${outer}, then ${inner}`).to.deep.equal({
          missing: [],
          isSameCall: true,
          nested: [copies, copies + Number(inner !== 'none')],
          cancelled: 'CANCELLED_BY_CALLER',
        });
        if (kind !== 'a job') expect(answer).to.equal(inner);
      }
    });
  }

  it('counts the remaining time from its own deadline', async () => {
    run = (context) => ({ ...context, deadline: context.deadline! - 200_000 }).remainingMs() === 0;
    expect(await client.service(Work).run()).to.equal(true);
  });

  it('is complete if the context is frozen', async () => {
    run = (context) => ({ ...Object.freeze(context) }).signal === context.signal;
    expect(await client.service(Work).run()).to.equal(true);
  });

  it('keeps the options of a request that a client interceptor derives with Object.create', async () => {
    const deriving: ClientInterceptor = (next) => (request) => {
      const options = Object.create(request.options, { headers: { value: { derived: 'yes' } } });
      return next(Object.create(request, { options: { value: options } }));
    };
    run = ({ headers, fairnessKey }) => [headers.derived, fairnessKey];
    const work = (await cluster.client({ interceptors: [deriving] })).service(Work);
    expect(await work.run(undefined, { fairnessKey: 'tenant', timeoutMs: 120_000 })).to.deep.equal(['yes', 'tenant']);
  });

  it('does not show the record of its call', async () => {
    run = (context) => ['served', 'connectionCalls', 'done', 'abort'].filter((name) => name in context);
    expect(await client.service(Work).run()).to.deep.equal([]);
  });
});
