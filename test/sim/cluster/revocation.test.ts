import { expect } from 'chai';
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { isInternalError } from '../../../src/base/index.js';
import {
  batched,
  type CallContext,
  defineService,
  implement,
  type Options,
  type RpcError,
  serverStream,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { revocationOf, throwIfRevoked } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { errorOfHandler } from '../../support/handler-error.js';
import { jobCluster, Work } from '../jobs/job-cluster.js';
import { LoadedCluster } from '../overload/loaded-cluster.js';
import { directorOf } from './simulated-cluster.js';

const Account = defineActor('account', { read: unary<string, string>({ idempotent: true }) });

/** A worker whose handlers record their callers. The input `hold`, and the schema of `checked`, wait for `release`. */
async function start(directorCount = 1, options: Options = {}) {
  const sim = await jobCluster('revocation', directorCount, options);
  const held = Promise.withResolvers<boolean>();
  const slowSchema = v.pipeAsync(
    v.string(),
    v.checkAsync(() => held.promise),
  );
  const Vault = defineService('vault', {
    read: unary<string, string>({ idempotent: true }),
    write: unary<string, string>(),
    single: unary<string, string>({ concurrency: 1 }),
    checked: unary<string, string>({ input: slowSchema }),
    batch: batched<string, string>({ sizeMax: 4, waitMs: 3_000 }),
    follow: serverStream<string, string>(),
  });
  const served: string[] = [];
  const handle = async (input: string, { peer }: CallContext): Promise<string> => {
    served.push(peer.id);
    if (input === 'hold') await held.promise;
    return input;
  };
  const services = () => [
    implement(Vault, {
      read: handle,
      write: handle,
      single: handle,
      checked: handle,
      batch: (inputs, { calls }) => Promise.all(inputs.map((input, at) => handle(input, calls[at]!))),
      async *follow(input, context) {
        yield await handle(input, context);
      },
    }),
    implementActor(Account, { state: () => 0, handlers: { read: (_actor, input, context) => handle(input, context) } }),
  ];
  const { admin } = sim.operator;
  await sim.run(admin.setAccess('worker:*', ['*']));
  const worker = sim.start(1, services());
  await sim.advance(2_000);
  return {
    ...sim,
    Vault,
    worker,
    served,
    services,
    release: () => held.resolve(true),
    deny: (role: 'client' | 'worker', id: string) => sim.run(admin.denyCertificate(fingerprintOf(role, id))),
  };
}

type Sim = Awaited<ReturnType<typeof start>>;

function fingerprintOf(role: 'client' | 'worker', id: string): string {
  return testIdentity(role, id).fingerprint;
}

function errorOf(call: Promise<unknown>): Promise<RpcError | undefined> {
  return call.then(
    () => undefined,
    (error) => error,
  );
}

describe('a denied worker', () => {
  for (const [state, waitMs] of [
    ['is still registered', 0],
    ['has lapsed', 10_000],
  ] as const) {
    it(`that ${state} gets no call of a new client, even if the directors have no leader`, async () => {
      const { cluster, directors, Vault, served, deny, advance, run, kill } = await start(3);
      await deny('worker', 'w1');
      await advance(waitMs + 200);
      for (const director of directors.slice(1)) kill(director);
      await advance(10_000);
      const client = cluster.client('new');
      await run(client.begin(10_000));
      expect(cluster.deniedBy(client)).to.deep.equal([fingerprintOf('worker', 'w1')]);
      await run(errorOf(client.service(Vault).read('card', { timeoutMs: 2_000 })));
      expect(served).to.deep.equal([]);
    });
  }

  it('gets no call of a worker that has started while the directors have no leader', async () => {
    const { cluster, directors, Vault, served, deny, advance, run, kill } = await start(3);
    await deny('worker', 'w1');
    await advance(200);
    for (const director of directors.slice(1)) kill(director);
    await advance(10_000);
    const client = await run(cluster.worker('new').client());
    await run(errorOf(client.service(Vault).read('card', { timeoutMs: 2_000 })));
    expect(served).to.deep.equal([]);
  });

  it('causes no failed call of old or new clients while another worker serves the method', async () => {
    const sim = await start();
    const { cluster, client, Vault, worker, deny, advance, run } = sim;
    sim.start(1, sim.services());
    await run(client.begin(10_000));
    await advance(1_000);
    await deny('worker', 'w1');
    await advance(100);
    for (let round = 0; round < 6; round += 1) {
      const fresh = cluster.client(`new${round}`);
      await run(fresh.begin(10_000));
      const stubs = [client, fresh].map((each) => each.service(Vault));
      await run(
        Promise.all(stubs.flatMap((stub) => [stub.read, stub.write, stub.write, stub.single].map((call) => call('')))),
      );
      await advance(1_000);
    }
    expect(worker.stats().server.dataCallsStarted).to.equal(0);
  });

  it('does not leave its outdated gossip keys with a worker that has joined through it', async () => {
    const { cluster, operator, directors, deny, advance, run, setConnected } = await start();
    const denied = cluster.gossipingWorker('stolen', 1);
    await advance(2_000);
    await deny('worker', 'stolen');
    await run(operator.admin.rotateGossipKeys());
    await advance(20_000);
    const worker = cluster.gossipingWorker('new', 1, [denied.address]);
    setConnected(worker, false);
    const { keyring } = (await run(worker.membership()))!;
    const hasCurrentKey = () => Buffer.compare(keyring.keys()[0]!, directors[0]!.keyring!.keys()[0]!) === 0;
    expect(hasCurrentKey()).to.equal(false);
    setConnected(worker, true);
    await cluster.until(hasCurrentKey, 20_000);
  });

  it('fails a broadcast with an error that a gateway hides if a handler passes it on, even truncated', async () => {
    const { cluster, deny, run } = await start();
    await deny('worker', 'w1');
    const client = cluster.client('new');
    await run(client.begin(10_000));
    const { error } = (await run(client.callAllWorkers('vault.write', '')))[0] as { error: RpcError };
    expect(error.reason).to.equal('UNAUTHENTICATED');
    for (const thrown of [error, error.copy({}, error.message.slice(0, 30))]) {
      expect(isInternalError(errorOfHandler(thrown))).to.equal(true);
    }
  });

  it('is used again after it is readmitted', async () => {
    const { cluster, operator, Vault, deny, advance, run } = await start();
    await deny('worker', 'w1');
    const client = cluster.client('new');
    await run(client.begin(10_000));
    await run(operator.admin.readmitCertificate(fingerprintOf('worker', 'w1')));
    await advance(10_000);
    expect(await run(client.service(Vault).write('card'))).to.equal('card');
  });
});

describe('a revocation', () => {
  it('is not undone by a director that has not applied it yet', async () => {
    const sim = await start(3);
    const { cluster, directors, advance, leader } = sim;
    const lagging = directors.findLast((director) => director !== leader())!;
    for (const other of directors) if (other !== lagging) cluster.network.cut(lagging.address, other.address);
    await sim.deny('client', 'c1');
    const { address } = sim.worker;
    sim.kill(sim.worker);
    cluster.worker('w1', sim.services(), address, directors.indexOf(lagging) + 1);
    for (let round = 0; round < 20; round += 1) {
      void errorOf(sim.client.service(sim.Vault).read('', { timeoutMs: 3_000 }));
      await advance(250);
    }
    expect(sim.served).to.deep.equal([]);
  });

  it('is known to a worker that was cut off by the time that it is registered again', async () => {
    const { cluster, worker, deny, advance, setConnected } = await start(1, { reconnect: { maxMs: 30_000 } });
    setConnected(worker, false);
    await advance(120_000);
    await deny('client', 'c1');
    setConnected(worker, true);
    await cluster.until(() => worker.registered);
    expect(worker.isDenied(fingerprintOf('client', 'c1'))).to.equal(true);
  });

  it('rejects the calls in the backlog of an overloaded worker', async () => {
    const loaded = await LoadedCluster.start('revocation');
    const [client, operator] = [await loaded.client(), await loaded.client('operator')];
    const calls = loaded.burst(100, client, 'computing', { timeoutMs: 30_000 });
    await loaded.cluster.clock.advance(100);
    await loaded.cluster.run(operator.admin.setAccess('client:c1', []));
    await loaded.finish();
    expect(loaded.started).to.have.length.within(1, 20);
    expect(calls.filter(({ error }) => error?.reason === 'FORBIDDEN')).to.have.lengthOf(100 - loaded.started.length);
  });

  it('runs the rest of a batch that waits in a pool', async () => {
    const sim = await start();
    const Pooled = defineService('pooled', { batch: batched<string, string>({ sizeMax: 2, waitMs: 100 }) });
    const runner = Promise.withResolvers<void>();
    const batch = async (inputs: string[], context: object): Promise<string[]> => {
      // As a pool does when one of its threads becomes free.
      await runner.promise;
      throwIfRevoked(context as CallContext);
      sim.served.push(inputs.join());
      return inputs;
    };
    sim.start(1, [implement(Pooled, { batch })]);
    await sim.advance(1_000);
    const [revoked, other] = [sim.client.service(Pooled), sim.operator.service(Pooled)];
    const calls = Promise.all([errorOf(revoked.batch('revoked')), other.batch('other')]);
    await sim.advance(500);
    await sim.run(sim.operator.admin.setAccess('client:c1', []));
    await sim.advance(500);
    runner.resolve();
    expect((await sim.run(calls))[0]).to.include({ reason: 'FORBIDDEN', maybeExecuted: false });
    await sim.run(Promise.all([other.batch('a'), other.batch('b')]));
    expect(sim.served.join()).to.equal('other,a,b');
  });

  it('applies to the deferred work of a client that has disconnected, but is not assumed for it', async () => {
    const { client, runs, run, advance, deny } = await start();
    await run(client.service(Work).once({}));
    await run(client.close());
    await advance(500);
    expect(revocationOf(runs[0]!.context)).to.equal(undefined);
    await deny('client', 'c1');
    await advance(500);
    expect(revocationOf(runs[0]!.context)?.reason).to.equal('UNAUTHENTICATED');
  });

  it('applies to a context to which an interceptor has added a field named calls', async () => {
    const { client, operator, runs, run, advance } = await start();
    await run(client.service(Work).once({}));
    const copies = [[], [null], 7].map((calls) => ({ ...runs[0]!.context, calls }));
    const reasons = () => copies.map((copy) => revocationOf(copy)?.reason);
    expect(reasons()).to.deep.equal([undefined, undefined, undefined]);
    await run(operator.admin.setAccess('client:c1', []));
    await advance(500);
    expect(reasons()).to.deep.equal(['FORBIDDEN', 'FORBIDDEN', 'FORBIDDEN']);
  });

  const revocations = {
    permission: ({ run, operator }: Sim) => run(operator.admin.setAccess('client:c1', [])),
    certificate: ({ deny }: Sim) => deny('client', 'c1'),
  };
  const waits = {
    'a slot': ['vault.single', (input: string) => input],
    'its schema': ['vault.checked', (input: string) => input],
    'its batch': ['vault.batch', (input: string) => input],
    'its actor': ['account.read', (input: string) => ({ key: 'a', input })],
  } as const;
  for (const [what, revoke] of Object.entries(revocations)) {
    for (const [awaited, [method, inputOf]] of Object.entries(waits)) {
      it(`of a ${what} rejects a call and a job that wait for ${awaited}, but not another client's`, async () => {
        const sim = await start();
        const { client, operator, advance, run } = sim;
        const other = operator.callWorker(method, inputOf('hold'));
        await advance(200);
        const call = errorOf(client.callWorker(method, inputOf('call'), undefined, { timeoutMs: 10_000 }));
        await run(jobs(client).method(method)(inputOf('job'), { id: 'a' }));
        await advance(500);
        await revoke(sim);
        await advance(500);
        sim.release();
        expect(await run(other)).to.equal('hold');
        const [ofCall, ofJob] = await run(
          Promise.all([call, errorOf(jobs(operator).method(method).get('a').result())]),
        );
        expect(sim.served).to.deep.equal(['operator']);
        expect(ofJob?.reason).to.equal('FORBIDDEN');
        if (what === 'permission') expect(ofCall).to.include({ reason: 'FORBIDDEN', maybeExecuted: false });
      });
    }
  }
});

describe('lease.staleRulesMsMax', () => {
  const limit = { lease: { staleRulesMsMax: 10_000 } };

  it('is off by default, so calls continue in an outage of the directors', async () => {
    const { client, Vault, directors, kill, advance, run } = await start();
    kill(directors[0]!);
    await advance(60_000);
    expect(await run(client.service(Vault).write('late'))).to.equal('late');
  });

  it('ends the calls and streams of a revoked client at a worker that is cut off', async () => {
    const { client, Vault, worker, served, deny, setConnected, advance, run, release } = await start(1, limit);
    const vault = client.service(Vault);
    setConnected(worker, false);
    await deny('client', 'c1');
    const stream = errorOf(vault.follow('hold')[Symbol.asyncIterator]().next());
    const running = vault.write('hold');
    await advance(8_500);
    const waiting = errorOf(vault.batch('', { timeoutMs: 10_000 }));
    await run(vault.read(''));
    await advance(1_500);
    expect(worker.notReady()).to.match(/no director has confirmed the access rules for 10000 ms/);
    expect(await run(stream)).to.include({ reason: 'DRAINING', maybeExecuted: true });
    release();
    expect(await run(running)).to.equal('hold');
    const error = await run(errorOf(vault.write('', { timeoutMs: 1_000 })));
    expect(error?.message).to.include('lease.staleRulesMsMax');
    expect([error?.maybeExecuted, (await run(waiting))?.maybeExecuted]).to.deep.equal([false, false]);
    expect(served).to.have.lengthOf(3);
  });

  it('moves the calls to other workers, and back when a director is reachable again', async () => {
    const sim = await start(1, limit);
    const { cluster, client, Vault, worker, setConnected, advance, run } = sim;
    sim.start(1, sim.services());
    setConnected(worker, false);
    for (let round = 0; round < 30; round += 1) {
      await run(Promise.all([1, 2, 3].map(() => client.service(Vault).write(''))));
      await advance(500);
    }
    setConnected(worker, true);
    await cluster.until(() => worker.notReady() === undefined);
    await run(client.service(Vault).write('', { filter: 'name=w1', waitForReady: true, timeoutMs: 3_000 }));
  });

  it('is not reached in a healthy cluster, or when the director of the worker dies', async () => {
    const { worker, directors, warnings, kill, advance } = await start(3, limit);
    await advance(25_000);
    kill(directorOf(worker, directors));
    await advance(25_000);
    expect(warnings.filter((warning) => warning.includes('staleRulesMsMax'))).to.deep.equal([]);
  });

  it('is reached although the worker is connected to a director, if that one has no leader', async () => {
    const { worker, directors, kill, advance } = await start(3, limit);
    for (const director of directors) if (director !== directorOf(worker, directors)) kill(director);
    await advance(10_001);
    expect(worker.notReady()).to.include('lease.staleRulesMsMax');
  });
});
