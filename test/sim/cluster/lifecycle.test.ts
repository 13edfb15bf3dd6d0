import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { pause } from '../../../src/base/index.js';
import { defineService, implement, type LifecycleContext, lifecycle, silentLogger, unary } from '../../../src/index.js';
import { grantToWorkers, requiredPermissions } from '../../../src/worker/index.js';
import { rejects } from '../../support/rejects.js';
import { SimulatedCluster } from './simulated-cluster.js';

const Echo = defineService('echo', { wait: unary<number, string>() });
const Counter = defineActor('counter', { next: unary<void, number>() });
const never = () => new Promise<void>(() => undefined);

async function start() {
  const cluster = new SimulatedCluster('lifecycle', {}, 1 << 20);
  const director = await cluster.director();
  const logged: string[] = [];
  const log = (_fields: object, message: string) => void logged.push(message);
  const logger = { ...silentLogger, warn: log, error: log, child: () => logger };
  cluster.logger = logger;
  const echo = implement(Echo, { wait: (ms) => pause(cluster.clock, ms).then(() => 'done') });
  const client = cluster.client();
  return {
    cluster,
    director,
    client,
    logged,
    echo,
    run: <T>(promise: Promise<T>) => cluster.run(promise),
    call: (ms = 0) => client.service(Echo).wait(ms, { waitForReady: true, timeoutMs: 60_000 }),
  };
}

describe('lifecycle hooks', () => {
  it('start in order and before any call, with the id and the client of the worker', async () => {
    const { cluster, director, echo, call, run, logged } = await start();
    const events: string[] = [];
    const first = lifecycle('first', {
      permissions: ['write:started/*'],
      async onStart({ id, client }) {
        await pause(cluster.clock, 3_000);
        await client.metadata.put(`started/${id}`, '');
        events.push('first');
      },
    });
    const services = [first, echo, lifecycle('second', { onStart: () => events.push('second') })];
    await run(grantToWorkers(cluster.client('operator').admin, requiredPermissions(services)));
    cluster.worker('w1', services);
    events.push(await run(call()));
    expect(events).to.deep.equal(['first', 'second', 'done']);
    expect(await run(director.metadata.count('started/w1'))).to.equal(1);
    expect(logged).to.deep.equal([]);
  });

  it('wait for a director, and do not run again after its crash or a restore', async () => {
    const { cluster, director, echo, call, run } = await start();
    const backup = await cluster.backup(cluster.client('operator'));
    const signals: AbortSignal[] = [];
    await run(director.close());
    const worker = cluster.worker('w1', [echo, lifecycle('once', { onStart: ({ signal }) => signals.push(signal) })]);
    await cluster.clock.advance(30_000);
    expect(signals).to.have.length(0);
    for (const next of [() => cluster.restarted(1, 1), () => cluster.restored(backup)]) {
      const successor = await next();
      await run(successor.begin());
      await cluster.until(() => worker.notReady() === undefined);
      await run(call());
      cluster.kill(successor);
      cluster.process(successor).kill();
      await cluster.until(() => !worker.registered);
    }
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([false]);
  });

  it('keep the worker unready while one hangs, and name it in the log', async () => {
    const { cluster, echo, logged, run } = await start();
    let drains = 0;
    const worker = cluster.worker('w1', [echo, lifecycle('slow', { onStart: never, onDrain: () => drains++ })]);
    await cluster.until(() => logged.length > 0);
    expect([logged, worker.notReady()]).to.deep.equal([
      ['waiting for onStart of lifecycle slow'],
      'its start hooks have not finished',
    ]);
    await run(worker.drain());
    expect(drains).to.equal(0);
  });

  it('keep the worker unready after a failure, until closing it ends the background work of the others', async () => {
    const { cluster, client, echo, run, logged } = await start();
    let context: LifecycleContext | undefined;
    const good = lifecycle('good', { onStart: (given) => (context = given) });
    const worker = cluster.worker('w1', [
      echo,
      good,
      lifecycle('bad', { onStart: () => Promise.reject(new Error('no model')) }),
    ]);
    await cluster.until(() => logged.includes('onStart of lifecycle bad has failed'));
    await cluster.clock.advance(2_000);
    await rejects(run(client.service(Echo).wait(0)), /a start hook has failed/);
    await run(worker.close());
    expect(context?.signal.aborted).to.equal(true);
  });

  it('drain once, while the worker serves calls and keeps its actors, and then abort their signal', async () => {
    const { cluster, client, echo, call, run } = await start();
    let count = 0;
    const events: unknown[] = [];
    const actor = implementActor(Counter, {
      state: () => 0,
      handlers: { next: () => ++count },
    });
    const next = () => Counter.at(client, 'a').next();
    const hooks = lifecycle('handover', {
      async onDrain({ signal }) {
        signal.addEventListener('abort', () => events.push('aborted'));
        await pause(cluster.clock, 3_000);
        events.push(await call(), await next());
      },
    });
    await run(grantToWorkers(cluster.client('operator').admin, requiredPermissions([actor])));
    const worker = cluster.worker('w1', [echo, actor, hooks]);
    await run(call());
    await run(next());
    expect(await run(Promise.all([worker.drain(), worker.drain()]))).to.deep.equal([true, true]);
    expect(events).to.deep.equal(['done', 2, 'aborted']);
  });

  it('that hang or throw skip no other, and leave half of the drain timeout to the calls', async () => {
    const { cluster, echo, call, run, logged } = await start();
    let abortedMs = 0;
    const worker = cluster.worker('w1', [
      echo,
      lifecycle('hangs', { onDrain: never }),
      lifecycle('throws', { onDrain: () => JSON.parse('') }),
      lifecycle('last', {
        onDrain: ({ signal }) => signal.addEventListener('abort', () => (abortedMs = cluster.clock.nowMs())),
      }),
    ]);
    await run(call());
    const calls = Promise.allSettled([call(9_000), call(50_000)]);
    await cluster.clock.advance(100);
    const beganMs = cluster.clock.nowMs();
    expect(await run(worker.drain({ timeoutMs: 10_000 }))).to.equal(false);
    expect(abortedMs - beganMs).to.be.closeTo(5_000, 1);
    expect(cluster.clock.nowMs() - beganMs).to.be.within(10_000, 10_100);
    expect((await run(calls)).map(({ status }) => status)).to.deep.equal(['fulfilled', 'rejected']);
    expect(logged).to.include.members([
      'draining a service failed',
      'onDrain of lifecycle hangs has not finished in time',
    ]);
  });

  it('only abort their signal when the worker is closed without a drain', async () => {
    const { cluster, echo, call, run } = await start();
    const events: string[] = [];
    const hooks = lifecycle('work', {
      onStart: ({ signal }) => signal.addEventListener('abort', () => events.push('aborted')),
      onDrain: () => events.push('drained'),
    });
    const worker = cluster.worker('w1', [echo, hooks]);
    await run(call());
    await run(worker.close());
    await run(worker.drain());
    expect(events).to.deep.equal(['aborted']);
  });

  it('reject invalid definitions', () => {
    expect(() => lifecycle({ onStart: never } as never, {})).to.throw(/must be a name/);
    expect(() => lifecycle('a', { onStop: never } as never)).to.throw(/onStop/);
    expect(() => lifecycle('a', { onStart: never, permissions: 'read:*' as never })).to.throw(/a list of permissions/);
  });
});
