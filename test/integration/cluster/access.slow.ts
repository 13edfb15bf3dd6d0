import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { readFingerprints } from '../../../src/certs/index.js';
import type { AuditEntry } from '../../../src/entries/admin.js';
import {
  type Cluster,
  type ClusterClient,
  defineService,
  implement,
  type RpcError,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { errorOf, Probe, probeService, startCluster, Text, until } from './support.js';

describe('permissions', () => {
  let cluster: Cluster;
  let operator: ClusterClient;
  const audited: AuditEntry[] = [];
  before(async () => {
    const info = (fields: object): void => {
      if ('audit' in fields) audited.push(fields.audit as AuditEntry);
    };
    cluster = await startCluster(1, { operators: ['operator'], logger: { ...silentLogger, info } });
    operator = await cluster.client({ tls: await cluster.tls('client', 'operator') });
  });
  after(() => cluster.close());

  const missing = (error: unknown): unknown[] => {
    const { reason, details } = error as RpcError;
    return [reason, (details as { readonly right?: unknown } | undefined)?.right];
  };
  const connect = async (id: string): Promise<ClusterClient> =>
    cluster.client({ tls: await cluster.tls('client', id) });

  it('to administer the cluster belong to the operator', async () => {
    const client = await connect('anybody');
    for (const act of [
      () => client.admin.rotateTicketKeys(),
      () => client.admin.removeDirector('d1'),
      () => client.admin.accessRules(),
      () => client.admin.setAccess('client:anybody', ['*']),
      () => client.admin.denyCertificate('0'.repeat(64)),
      async () => {
        for await (const _ of client.admin.backup());
      },
    ]) {
      expect(missing(await errorOf(Promise.resolve(act())))).to.deep.equal(['FORBIDDEN', 'administer']);
    }
    await operator.admin.rotateTicketKeys();
    const lines = audited.map(({ node, who, what, result }) =>
      [node, who, what.replace('flotilla.', ''), result].join(' '),
    );
    expect(lines).to.deep.equal([
      'director:d1 client:anybody director.rotateTicketKeys denied',
      'director:d1 client:anybody director.changeMembers denied',
      'director:d1 client:anybody access.rules denied',
      'director:d1 client:anybody access.setRule denied',
      'director:d1 client:anybody access.deny denied',
      'director:d1 client:anybody director.backup denied',
      'director:d1 client:operator director.rotateTicketKeys ok',
    ]);
    expect((await errorOf(operator.admin.setAccess('client:operator', ['call:*']))).reason).to.equal('INPUT_INVALID');
  });

  it('for keys are limited to their prefix, for reads, writes, transactions and watches', async () => {
    await operator.admin.setAccess('client:shop-*', ['read:shop/*', 'write:shop/*', 'watch:shop/*']);
    const { metadata } = await connect('shop-1');
    await metadata.put('shop/a', '1');
    expect((await metadata.range({ prefix: 'shop/' })).items).to.have.length(1);
    for (const [act, right] of [
      [() => metadata.put('other', '1'), 'write:other'],
      [() => metadata.get('other'), 'read:other'],
      [() => metadata.range({ prefix: '' }), 'read:*'],
      [() => metadata.delete({ prefix: 'sho' }), 'write:sho*'],
      [() => metadata.compact(1), 'write:*'],
    ] as const) {
      expect(missing(await errorOf(act()))).to.deep.equal(['FORBIDDEN', right]);
    }
    expect((await metadata.get('shop/a'))?.text()).to.equal('1');
  });

  it('are bounded by the quota of a key prefix, which only the operator can change', async () => {
    const { metadata, admin } = await connect('writer');
    expect(missing(await errorOf(admin.setKeyLimit('full/', {})))).to.deep.equal(['FORBIDDEN', 'administer']);
    await metadata.put('full/a', 'x'.repeat(94));
    await operator.admin.setKeyLimit('full/', { bytesMax: 150 });
    await until(async () => (await operator.admin.keyLimits())[0]?.bytes === 100);
    for (const write of [
      () => metadata.put('full/b', 'x'.repeat(50)),
      () => metadata.txn({ do: [{ put: 'full/b', value: 'x'.repeat(50) }] }),
      () => cluster.directors[0]?.metadata.put('full/b', 'x'.repeat(50)),
    ]) {
      expect((await errorOf(Promise.resolve(write()))).reason).to.equal('KV_FULL');
    }
    await metadata.put('full/b', 'x'.repeat(10));
    await operator.admin.setKeyLimit('full/', {});
    await metadata.put('full/b', 'x'.repeat(500));
    expect(await operator.admin.keyLimits()).to.deep.equal([]);
  });

  it('change on open connections: at workers for calls, and at directors for watches', async () => {
    const client = await connect('changing');
    const { count } = client.service(Text);
    await count({ text: 'a' });
    const watching = async (): Promise<void> => {
      for await (const _ of client.metadata.watch({ prefix: 'x/' }));
    };
    const ended = errorOf(watching());
    await operator.admin.setAccess('client:changing', []);
    await until(async () => {
      const error = await count({ text: 'a' }).then(
        () => undefined,
        (thrown: unknown) => thrown,
      );
      return error !== undefined && missing(error).join() === 'FORBIDDEN,call:text.count';
    });
    expect(missing(await ended)).to.deep.equal(['FORBIDDEN', 'watch:x/*']);
    expect(audited.map(({ who, right, result }) => `${who} ${right} ${result}`)).to.include(
      'client:changing watch:x/* denied',
    );
    await operator.admin.setAccess('client:changing', undefined);
    await until(async () => (await count({ text: 'a' }).catch(() => undefined)) !== undefined);
  });

  it('can be application-defined and checked by a handler', async () => {
    const Invoices = defineService('invoices', { may: unary<null, boolean>(), approve: unary<null, null>() });
    const invoices = implement(Invoices, {
      may: (_input, { peer }) => peer.may('invoices.approve'),
      approve: (_input, { peer }) => {
        peer.demand('invoices.approve');
        return null;
      },
    });
    const worker = await cluster.addWorker({ id: 'accounts', services: [invoices] });
    const { may, approve } = (await connect('clerk')).service(Invoices);
    expect(await may(null)).to.equal(false);
    expect(missing(await errorOf(approve(null)))).to.deep.equal(['FORBIDDEN', 'invoices.approve']);
    await operator.admin.setAccess('client:clerk', ['call:*', 'invoices.approve']);
    await until(() => may(null));
    expect(await approve(null)).to.equal(null);
    await worker.drain({ timeoutMs: 10_000 });
  });

  it('close the open streams of a service when revoked, but let unary calls finish', async () => {
    const client = await connect('listening');
    const { sleep } = client.service(Probe);
    const heard: string[] = [];
    async function* words(): AsyncGenerator<string> {
      yield 'a';
      await new Promise(() => undefined);
    }
    const talking = async (): Promise<void> => {
      for await (const word of client.service(Text).upper(words())) heard.push(word);
    };
    const talked = errorOf(talking());
    const joined = errorOf(client.service(Text).join(words()));
    await until(() => heard.length === 1);
    const sleeping = sleep({ ms: 1_000 });
    await operator.admin.setAccess('client:listening', ['call:text.words']);
    expect(missing(await talked)).to.deep.equal(['FORBIDDEN', 'call:text.upper']);
    expect(missing(await joined)).to.deep.equal(['FORBIDDEN', 'call:text.join']);
    expect(await sleeping).to.equal('w1');
    expect(audited.map(({ who, what, result }) => `${who} ${what} ${result}`)).to.include(
      'client:listening text.upper denied',
    );
    await operator.admin.setAccess('client:listening', undefined);
  });

  it('are revoked on all nodes, and connections closed, when a certificate is denied on one', async () => {
    const tls = await cluster.tls('client', 'stolen');
    const client = await cluster.client({ tls });
    const { count } = client.service(Text);
    await count({ text: 'a' });
    const fingerprint = new X509Certificate(tls.cert).fingerprint256.replaceAll(':', '').toLowerCase();
    await operator.admin.denyCertificate(fingerprint, 'a stolen laptop');
    const [worker] = cluster.workers;
    const [director] = cluster.directors;
    await until(async () => (await reasonOf(count({ text: 'a' }, { timeoutMs: 500 }))) !== undefined);
    await until(async () => (await reasonOf(client.metadata.get('k'))) === 'UNAUTHENTICATED');
    const watching = async (): Promise<void> => {
      for await (const _ of client.metadata.watch({ prefix: 'x/' }));
    };
    const refusals = [
      client.metadata.get('k'),
      client.metadata.put('k', '1'),
      client.metadata.put('k', '2'),
      watching(),
    ];
    for (const refused of refusals) {
      const { reason, maybeExecuted, message } = (await errorOf(refused)) as RpcError;
      expect([reason, maybeExecuted, message]).to.deep.equal(['UNAUTHENTICATED', false, message]);
      expect(message).to.include('the certificate of client stolen is on the deny list');
    }
    const { keyFingerprint } = readFingerprints(new X509Certificate(tls.cert));
    expect(await operator.admin.deniedCertificates()).to.deep.equal([
      { fingerprint, keyFingerprint, relatedFingerprints: [], note: 'a stolen laptop' },
    ]);
    expect([worker?.registered, director?.status().workers.active]).to.deep.equal([true, 1]);
    await operator.admin.readmitCertificate(fingerprint);
    await until(async () => (await reasonOf(count({ text: 'a' }, { timeoutMs: 500 }))) === undefined);
  });

  it('of a worker are also revoked at its clients, which stop using it immediately', async () => {
    const client = await connect('careful');
    const tls = await cluster.tls('worker', 'bad');
    await cluster.addWorker({ id: 'bad', tls, services: [probeService('bad')] });
    const whoami = () => client.callWorker('probe.whoami', {});
    await until(async () => (await whoami()) === 'bad');
    const fingerprint = new X509Certificate(tls.cert).fingerprint256.replaceAll(':', '').toLowerCase();
    await operator.admin.denyCertificate(fingerprint);
    await until(() => client.stats().workers.every(({ id, connection }) => id !== 'bad' || connection !== 'ready'));
    expect(await whoami()).to.equal('w1');
  });
});

async function reasonOf(call: Promise<unknown>): Promise<string | undefined> {
  return call.then(
    () => undefined,
    (error: RpcError) => error.reason,
  );
}
