import { expect } from 'chai';
import { AccessRules } from '../../../../src/access/index.js';
import { type NodeRole, nodeId } from '../../../../src/base/index.js';
import { ClientReports, WorkerCertificates, type WorkerRecord } from '../../../../src/registry/index.js';
import type { ClientReport } from '../../../../src/registry/messages.js';
import { CallingPeer } from '../../../../src/rpc/index.js';
import { SimulatedClock, testIdentity } from '../../../../src/testing/index.js';

const RULES = new AccessRules([
  { who: 'client:*', rights: ['call:*'] },
  { who: 'client:narrow', rights: ['call:text.*'] },
  { who: 'client:nobody', rights: [] },
]);

function worker(id: string, names: readonly string[], certificate = id): WorkerRecord {
  const methods = names.map((name) => ({ name, kind: 'unary', idempotent: false, concurrency: 4 }));
  return { id, certificate, state: 'active', methods } as unknown as WorkerRecord;
}

const WORKERS = [worker('w1', ['text.count']), worker('w2', ['thumbs.resize'])];

function director() {
  const clock = new SimulatedClock();
  const registry = { get: (id: string) => WORKERS.find((each) => each.id === id) };
  const reports = new ClientReports({ clock, registry, queuedCallsMax: 1_000 });
  const send = (id: string, report: Partial<ClientReport>, port = 1, role: NodeRole = 'client'): void => {
    const peer = new CallingPeer(testIdentity(role, id), { version: 0, may: (who, right) => RULES.may(who, right) });
    reports.add({ missing: [], ejected: [], ...report }, { peer, remote: { host: '127.0.0.1', port } });
  };
  const gauges = (method: string) => reports.queues.ofCluster(WORKERS).find((queue) => queue.method === method);
  return { clock, reports, send, gauges };
}

function queue(method: string, waiting = 1, oldestWaitMs = 0, busySlots = 0) {
  return { method, waiting, oldestWaitMs, busySlots };
}

function invented(count: number, prefix: string | number): string[] {
  return Array.from({ length: count }, (_, at) => `junk${prefix}.m${at}`);
}

describe('the reports of clients', () => {
  it('count only for methods and workers that the sender may call', () => {
    const { reports, send, gauges } = director();
    for (const id of ['nobody', 'narrow']) {
      send(id, {
        queues: [queue('text.count', 2), queue('thumbs.resize', 9)],
        missing: ['text.gone', 'made.up'].map((method) => ({ method, calls: 1 })),
        ejected: ['w1', 'w1', 'w2', 'unregistered'].map(nodeId),
      });
    }
    expect([gauges('text.count')?.waiting, gauges('thumbs.resize')?.waiting]).to.deep.equal([2, 0]);
    expect(reports.missing()).to.deep.equal([{ method: 'text.gone', calls: 1 }]);
    expect(reports.takeEjections().map(({ client, worker }) => `${client} ${worker}`)).to.deep.equal(['narrow w1']);
  });

  it('are cut down to the queue limit, the existing slots, and the age that the director has seen', async () => {
    const { clock, send, gauges } = director();
    const huge = queue('text.count', 1e9, 1e9, 1e9);
    send('c', { queues: [huge, huge, queue('no.worker', 1, 0, 7)] });
    expect(gauges('text.count')).to.include({ waiting: 1_000, oldestWaitMs: 5_000, busySlots: 4 });
    expect(gauges('no.worker')).to.include({ waiting: 1, busySlots: 0 });
    for (let second = 1; second <= 20; second += 1) {
      await clock.advance(1_000);
      send('c', { queues: [queue('text.count', 1, 1_000 * (second + 1))] });
    }
    expect(gauges('text.count')?.oldestWaitMs).to.equal(21_000);
    send('c', { queues: [queue('text.count', 0, 1e9, 1)] });
    expect(gauges('text.count')?.oldestWaitMs).to.equal(0);
    send('c', { queues: [huge] });
    expect(gauges('text.count')?.oldestWaitMs).to.equal(5_000);
  });

  it('keep the queue of a second certificate at every director, when one invents methods on many connections', () => {
    const [first, second] = [director(), director()];
    for (let port = 1; port <= 256; port += 1) {
      first.send('greedy', { queues: invented(256, port).map((method) => queue(method)) }, port);
    }
    first.send('c', { queues: [queue('scaled.toZero', 5)] });
    second.send('greedy', { queues: invented(256, 0).map((method) => queue(method)) });
    second.send('d1', { queues: first.reports.queues.ofOwnClients() }, 1, 'director');
    expect([first, second].map(({ gauges }) => gauges('scaled.toZero')?.waiting)).to.deep.equal([5, 5]);
    expect(first.reports.queues.ofOwnClients()).to.have.length(256);
  });

  it('keep the missing method and the ejection of a second certificate in bounded tables', () => {
    const { reports, send } = director();
    send('c', { missing: [{ method: 'text.gone', calls: 1 }], ejected: [nodeId('w2')] });
    for (let at = 0; at < 40; at += 1) {
      send('greedy', { missing: invented(64, at).map((method) => ({ method, calls: 1 })), ejected: [nodeId('w1')] });
    }
    expect(reports.missing()).to.have.length(256).and.to.deep.include({ method: 'text.gone', calls: 1 });
    expect(reports.takeEjections()).to.deep.equal([
      { worker: 'w2', client: 'c' },
      { worker: 'w1', client: 'greedy' },
    ]);
    expect(reports.takeEjections()).to.deep.equal([]);
  });

  it('are listed with a bounded number of pools, among them that of a second worker certificate', () => {
    const greedy = [1, 2, 3].map((at) => worker(`greedy-${at}`, invented(1_024, at), 'greedy'));
    const pools = director().reports.queues.ofCluster([...greedy, ...WORKERS]);
    expect(pools.map(({ method }) => method))
      .to.have.length(1_024)
      .and.to.include('thumbs.resize');
  });
});

describe('what directors notice of clients and workers that fail', () => {
  it('adds up the calls of missing methods, and forgets them a minute after the last report', async () => {
    const { clock, reports, send } = director();
    send('c1', { missing: [{ method: 'text.count', calls: 2 }] });
    await clock.advance(30_000);
    send('c2', { missing: [{ method: 'text.count', calls: 3 }] });
    expect(reports.missing()).to.deep.equal([{ method: 'text.count', calls: 5 }]);
    await clock.advance(60_001);
    expect(reports.missing()).to.deep.equal([]);
  });

  it('remembers the certificate of a worker while another certificate registers ever new ids', async () => {
    const clock = new SimulatedClock();
    const certificates = new WorkerCertificates(clock);
    certificates.seen(nodeId('w1'), testIdentity('worker', 'w1', clock.wallMs() + 1_000));
    const greedy = testIdentity('worker', 'greedy');
    for (let at = 0; at < 10_000; at += 1) certificates.seen(nodeId(`greedy-${at}`), greedy);
    await clock.advance(2_000);
    expect(certificates.expired([], new Set())).to.deep.equal(['w1']);
  });

  it('does not report a revoked certificate as expired, because a renewal would undo the revocation', async () => {
    const clock = new SimulatedClock();
    const certificates = new WorkerCertificates(clock);
    const peer = testIdentity('worker', 'w1', clock.wallMs() + 1_000);
    certificates.seen(peer.id, peer);
    await clock.advance(2_000);
    expect(certificates.expired([], new Set([peer.fingerprint]))).to.deep.equal([]);
  });

  it('does not blame a certificate that a worker last presented long ago', async () => {
    const clock = new SimulatedClock();
    const certificates = new WorkerCertificates(clock);
    const peer = testIdentity('worker', 'w1');
    certificates.seen(peer.id, peer);
    expect(certificates.recent(peer.id)).to.equal(peer);
    await clock.advance(3_600_000);
    expect(certificates.recent(peer.id)).to.equal(undefined);
  });

  it('names workers whose certificates expired while they were registered', async () => {
    const clock = new SimulatedClock();
    const certificates = new WorkerCertificates(clock);
    const [w1, w2, w3] = ['w1', 'w2', 'w3'].map(nodeId) as [never, never, never];
    for (const worker of [w1, w2, w3])
      certificates.seen(worker, testIdentity('worker', worker, clock.wallMs() + 1_000));
    certificates.forget(w2);
    expect(certificates.expired([], new Set())).to.deep.equal([]);
    await clock.advance(2_000);
    expect(certificates.expired([{ id: w3 }], new Set())).to.deep.equal(['w1']);
  });
});
