import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { type NodeRole, RpcError, silentLogger } from '../../../src/base/index.js';
import { type QuicEndpointOptions, RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { defineService, implement, RESUME_HEADER, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { systemClock, systemRandom } from '../../../src/system/index.js';
import type { TlsPem } from '../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../src/transport/quic/index.js';
import { type Authority, authority, issue } from '../../support/pki.js';
import { closeEndpoints, until } from '../transport/quic/support.js';
import { describeTransports } from '../transport/tcp/support.js';

const Work = defineService('work', {
  caller: unary<void, string>(),
  hold: unary<void, string>(),
  feed: serverStream<void, string>(),
  resumable: serverStream<void, string>({ resume: () => undefined }),
});
const DAY_MS = 86_400_000;
const SIDES = ['worker', 'client'] as const;
const [oldCa, newCa] = await Promise.all([authority('old'), authority('new')]);

async function pemOf(role: NodeRole, by: Authority, trusted: Authority[], sent: Authority[] = []): Promise<TlsPem> {
  const { cert, key } = await issue({ role, id: role, by });
  const text = (authorities: Authority[]) => authorities.map(({ pem }) => pem).join('');
  return { ca: text(trusted), cert: cert + text(sent), key };
}

function fingerprintOf({ cert }: TlsPem): string {
  return new X509Certificate(cert).fingerprint256.replaceAll(':', '').toLowerCase();
}

function failureOf(call: Promise<unknown>): Promise<RpcError> {
  return call.then(() => expect.fail('the call succeeded'), RpcError.from);
}

describeTransports('an open connection', (endpoint) => {
  const cleanUps: (() => unknown)[] = [];

  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
    await closeEndpoints();
  });

  /** A node with a main and a bulk endpoint, whose files and date a test can change. */
  async function node(role: NodeRole, pem: TlsPem, options: Partial<QuicEndpointOptions> = {}, reloadIntervalMs = 0) {
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-retirement-'));
    cleanUps.push(() => rmSync(dir, { recursive: true }));
    const tls = { caFile: join(dir, 'ca'), certFile: join(dir, 'cert'), keyFile: join(dir, 'key'), reloadIntervalMs };
    const write = ({ ca, cert, key }: TlsPem) => {
      writeFileSync(tls.caFile, ca);
      writeFileSync(tls.certFile, cert);
      writeFileSync(tls.keyFile, key);
    };
    write(pem);
    const date = { aheadMs: 0 };
    const clock = { ...systemClock, wallMs: () => systemClock.wallMs() + date.aheadMs };
    // A short keep-alive interval makes housekeeping frequent.
    const transport = { keepAliveMs: 100, certificateCheckMs: 50, ...options.transport };
    const main = await endpoint(role, role, { ...options, tls, clock, transport });
    const bulk = await endpoint(role, role, { tls, clock, transport, trafficClass: 'bulk' });
    const reload = async (changed: Partial<TlsPem>) => {
      write({ ...pem, ...changed });
      expect(await Promise.all([main.reloadTls(), bulk.reloadTls()])).to.deep.equal([true, true]);
    };
    return { main, bulk, date, reload, connections: () => [...main.connections(), ...bulk.connections()] };
  }

  type Sockets = { main: QuicEndpoint; bulk: QuicEndpoint };
  const common = { clock: systemClock, random: systemRandom, logger: silentLogger };

  function serve({ main, bulk }: Sockets) {
    const served = { calls: 0, held: 0, release: () => {} };
    const released = new Promise<string>((resolve) => {
      served.release = () => resolve('done');
    });
    const hold = () => {
      served.held += 1;
      return released;
    };
    const work = implement(Work, {
      caller: (_input, { peer }) => {
        served.calls += 1;
        return peer.fingerprint;
      },
      hold,
      async *resumable() {
        yield await hold();
      },
      async *feed() {
        yield await hold();
      },
    });
    const server = new RpcServer({
      ...common,
      identity: main.identity,
      services: [work],
      bulkPort: () => bulk.address.port,
    });
    for (const socket of [main, bulk]) socket.listen((connection) => server.accept(connection));
    cleanUps.push(() => server.close(), served.release);
    return served;
  }

  function dial({ main, bulk }: Sockets, to: Sockets, connectionAgeMsMax?: number) {
    const target = { address: to.main.address, role: 'worker' } as const;
    const sockets = { endpoint: main, bulkEndpoint: bulk, identity: main.identity };
    const channel = new RpcChannel({ ...common, ...sockets, target, connectionAgeMsMax, timeoutMs: 0 });
    cleanUps.push(() => channel.close());
    return serviceClient(Work, channel);
  }

  /** Connects the nodes, and starts a call on the main connection and a stream on the bulk one. */
  async function busy(worker: Sockets, client: Sockets, connectionAgeMsMax?: number) {
    const served = serve(worker);
    const work = dial(client, worker, connectionAgeMsMax);
    const read = async () => {
      let last = '';
      for await (const message of work.feed()) last = message;
      return last;
    };
    const outcomes = Promise.all([work.hold(), read()].map((call) => call.catch((error: RpcError) => error.reason)));
    await until('both handlers', () => served.held === 2);
    const finish = () => {
      served.release();
      return outcomes;
    };
    return { served, work, outcomes, finish };
  }

  for (const side of SIDES) {
    const other = side === 'worker' ? 'client' : 'worker';

    it(`is replaced at the maximum age of the ${side}, and closed after its last call`, async () => {
      const transport = side === 'worker' ? { connectionAgeMsMax: 1_000 } : {};
      const worker = await node('worker', await pemOf('worker', oldCa, [oldCa]), { transport });
      const client = await node('client', await pemOf('client', oldCa, [oldCa]));
      const { finish } = await busy(worker, client, side === 'client' ? 200 : undefined);
      const first = client.connections();
      await until('two replacements', () => client.main.counters.connectionsOpened >= 3);
      expect(await finish()).to.deep.equal(['done', 'done']);
      await until('the close', () => first.every(({ state }) => state === 'closed'));
    });

    it(`is replaced without its session when the ${side} reloads its certificate`, async () => {
      const nodes = {
        worker: await node('worker', await pemOf('worker', oldCa, [oldCa])),
        client: await node('client', await pemOf('client', oldCa, [oldCa])),
      };
      const { work, finish } = await busy(nodes.worker, nodes.client);
      const renewed = await pemOf(side, oldCa, [oldCa]);
      await nodes[side].reload(renewed);
      const areRenewed = () =>
        nodes[other].connections().map(({ peer }) => peer?.fingerprint === fingerprintOf(renewed));
      await until('a connection with the new certificate', () => areRenewed().includes(true));
      expect(nodes.worker.main.counters.connectionsAccepted, 'none has resumed the old session').to.be.at.most(2);
      expect(await finish()).to.deep.equal(['done', 'done']);
      await until('the close of the others', () => !areRenewed().includes(false));
      await work.caller(undefined, { priority: 'bulk' });
      await until('only new certificates', () => !areRenewed().includes(false));
    });

    /** Only the other side has a certificate from `issuer`. */
    async function nodesWith(
      issuer: Authority,
      trusted: Authority[],
      sent: Authority[] = [],
      workerOptions = {},
      reloadIntervalMs = 0,
    ) {
      const judge = await node(
        side,
        await pemOf(side, newCa, [newCa, ...trusted]),
        side === 'worker' ? workerOptions : {},
        reloadIntervalMs,
      );
      const peer = await node(
        other,
        await pemOf(other, issuer, [newCa, ...trusted], sent),
        other === 'worker' ? workerOptions : {},
      );
      const [worker, client] = side === 'worker' ? [judge, peer] : [peer, judge];
      return { judge, peer, worker, client };
    }

    it(`takes no new call once the ${side} has removed the peer's CA, even if it was resumed`, async () => {
      const { judge, worker, client } = await nodesWith(oldCa, [oldCa]);
      const { served, finish } = await busy(worker, client);
      const resumed = dial(client, worker);
      await resumed.caller();
      expect(client.connections().some((connection) => connection.resumed)).to.equal(true);
      const first = client.connections();
      await judge.reload({ ca: newCa.pem });
      await until('distrust', () =>
        first.every(({ standing, state }) => standing === 'untrusted' || state === 'closed'),
      );
      for (const priority of ['data', 'bulk'] as const)
        expect(await failureOf(resumed.caller(undefined, { priority }))).to.include({
          reason: 'UNAUTHENTICATED',
          maybeExecuted: false,
        });
      expect(served.calls).to.equal(1);
      expect(await finish()).to.deep.equal(['done', 'done']);
    });

    it(`ends soon after the worker's maximum age once the ${side} has removed the peer's CA`, async () => {
      const { judge, worker, client } = await nodesWith(oldCa, [oldCa], [], {
        transport: { connectionAgeMsMax: 1_000 },
      });
      const { outcomes } = await busy(worker, client);
      await judge.reload({ ca: newCa.pem });
      expect(await outcomes).to.deep.equal(['CONNECTION_LOST', 'CONNECTION_LOST']);
    });

    it(`fails no call if the ${side} removes the old CA before the peer has reloaded its new certificate`, async () => {
      const { judge, peer, worker, client } = await nodesWith(oldCa, [oldCa], [], {}, 600_000);
      const { work, finish } = await busy(worker, client);
      const first = client.connections();
      const callBoth = () => Promise.all([work.caller(), work.caller(undefined, { priority: 'bulk' })]);
      await judge.reload({ ca: newCa.pem });
      for (const endMs = Date.now() + 200; Date.now() < endMs;) await callBoth();
      await peer.reload(await pemOf(other, newCa, [newCa]));
      expect(await finish()).to.deep.equal(['done', 'done']);
      while (first.some(({ state }) => state !== 'closed')) await callBoth();
    });

    it(`fails no call if the peer reloads its new certificate before the ${side} has the new CA`, async () => {
      const { judge, peer, worker, client } = await nodesWith(oldCa, [oldCa]);
      const { work } = await busy(worker, client);
      const unknown = await authority('unknown');
      await peer.reload(await pemOf(other, unknown, [newCa, unknown]));
      while (judge.main.counters.handshakesFailed < 3)
        await Promise.all([work.caller(), work.caller(undefined, { priority: 'bulk' })]);
      expect(await work.caller()).to.equal(worker.connections()[0]?.peer?.fingerprint);
    });

    for (const expiring of ['root', 'intermediate']) {
      it(`takes no new call once the ${side} finds that the peer's ${expiring} has expired`, async () => {
        const validity = (name: string) => (name === expiring ? { notAfter: new Date(Date.now() + DAY_MS) } : {});
        const root = await authority('root', undefined, validity('root'));
        const issuer = await authority('intermediate', root, validity('intermediate'));
        // An intermediate in the CA file must not hide the expiry of its root.
        const trusted = expiring === 'root' ? [issuer, root] : [root];
        const { judge, worker, client } = await nodesWith(issuer, trusted, [issuer]);
        const { served, work, finish } = await busy(worker, client);
        const [main] = client.connections();
        judge.date.aheadMs = 2 * DAY_MS;
        await until('distrust', () => main?.standing === 'untrusted');
        expect((await failureOf(work.caller())).message).to.contain(`its authority "CN=${expiring}" expired at`);
        expect(served.calls).to.equal(0);
        expect(await finish()).to.deep.equal(['done', 'done']);
      });
    }
  }

  for (const [connectionAgeMsMax, title, outcome] of [
    [3_600_000, 'lets a stream with resume finish soon after its replacement', 'done'],
    [1_000, 'moves a stream with resume that outlasts 10 % of the maximum age', 'DRAINING'],
  ] as const) {
    it(title, async () => {
      const worker = await node('worker', await pemOf('worker', oldCa, [oldCa]), { transport: { connectionAgeMsMax } });
      const client = await node('client', await pemOf('client', oldCa, [oldCa]));
      const served = serve(worker);
      const stream = dial(client, worker, 100).resumable(undefined, { headers: { [RESUME_HEADER]: '' } });
      const first = stream[Symbol.asyncIterator]()
        .next()
        .then(
          ({ value }) => value,
          (error: RpcError) => error.reason,
        );
      await until('three replacements', () => client.main.counters.connectionsOpened > 3);
      if (outcome === 'done') served.release();
      expect(await first).to.equal(outcome);
    });
  }

  it('is replaced without its session when the client renews only its intermediate', async () => {
    const issuer = await authority('intermediate', oldCa);
    const renewed = await authority('intermediate', oldCa, { key: issuer.key });
    const pem = await pemOf('client', issuer, [oldCa], [issuer]);
    const client = await node('client', pem);
    await busy(await node('worker', await pemOf('worker', oldCa, [oldCa])), client);
    await client.reload({ cert: pem.cert.replace(issuer.pem, renewed.pem) });
    await until('the replacement', () => client.main.counters.connectionsOpened === 2);
    expect([...client.main.connections()].map(({ resumed }) => resumed)).to.deep.equal([false, false]);
  });

  it('starts no handler for an untrusted client that ignores the request to reconnect', async () => {
    const worker = await node('worker', await pemOf('worker', newCa, [oldCa, newCa]));
    const client = await node('client', await pemOf('client', oldCa, [oldCa, newCa]));
    const { served, work } = await busy(worker, client);
    for (const connection of client.connections()) Object.defineProperty(connection, 'standing', { value: 'current' });
    const [main] = worker.connections();
    await worker.reload({ ca: newCa.pem });
    await until('distrust', () => main?.standing === 'untrusted');
    expect(await failureOf(work.caller())).to.include({ reason: 'NOT_CONNECTED', maybeExecuted: false });
    expect(served.calls).to.equal(0);
  });

  it('is replaced if it has resumed a session from before a restart with a renewed certificate', async () => {
    const ticketKey = new Uint8Array(48).fill(7);
    const before = await node('worker', await pemOf('worker', oldCa, [oldCa]), { ticketKey });
    const client = await node('client', await pemOf('client', oldCa, [oldCa]));
    serve(before);
    const work = dial(client, before);
    await work.caller();
    await before.main.close();
    await until('the close', () => client.main.counters.connectionsClosed === 1);
    const renewed = await pemOf('worker', oldCa, [oldCa]);
    const after = await node('worker', renewed, { ticketKey, listen: before.main.address });
    serve(after);
    await work.caller(undefined, { waitForReady: true });
    expect(after.main.counters.handshakesResumed).to.be.at.least(1);
    const fingerprints = () => client.connections().map(({ peer }) => peer?.fingerprint);
    await until('only the new certificate', () => fingerprints().join() === fingerprintOf(renewed));
  });
});
