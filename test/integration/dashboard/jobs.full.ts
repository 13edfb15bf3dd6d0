import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import * as v from 'valibot';
import { connectDirectors } from '../../../src/entries/admin.js';
import {
  ClusterClient,
  Director,
  type DirectorOptions,
  defineService,
  formatAddress,
  implement,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { testTls } from '../../support/certs.js';

const Pay = defineService('pay', { charge: unary({ input: v.object({ cents: v.number() }) }), close: unary() });
const pay = implement(Pay, {
  charge({ cents }) {
    if (cents < 0) throw new RangeError('negative amount');
    return { paid: BigInt(cents) };
  },
  close: (_, { peer }) => peer.demand('administer'),
});

describe("the dashboard's jobs over HTTP", () => {
  const nodes: { close(): Promise<void> }[] = [];
  let url: string;
  let address: string;

  afterEach(async () => {
    for (const node of nodes.splice(0).reverse()) await node.close();
  });

  async function optionsOf(role: 'director' | 'worker' | 'client', id: string) {
    return { tls: (await testTls({ role, id })).files, logger: silentLogger };
  }

  /** Starts a cluster in which the client `shop` has three ended jobs. */
  async function start(http: DirectorOptions['http']): Promise<void> {
    const listen = '127.0.0.1:0';
    const director = await Director.start({ listen, http, ...(await optionsOf('director', 'd1')) });
    nodes.push(director);
    url = `${director.dashboardUrl}dashboard`;
    address = formatAddress(director.address);
    nodes.push(await Worker.start({ listen, join: address, services: [pay], ...(await optionsOf('worker', 'w1')) }));
    await using shop = await ClusterClient.connect({ directors: address, ...(await optionsOf('client', 'shop')) });
    const submitted = await jobs(shop)
      .method('pay.charge')
      .all([
        { id: 'paid', input: { cents: 7 } },
        { id: 'failed', input: { cents: -7 } },
        { id: 'rejected', input: { cents: 'hunter2' } },
      ]);
    await Promise.allSettled(submitted.map((job) => job.result()));
  }

  async function readAs(id: string, path: string): Promise<{ status: number | undefined; body: string }> {
    const { ca, cert, key } = (await testTls({ role: 'client', id })).pem;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get(`${url}/${path}`, { ca, cert, key } as object, resolve).on('error', reject);
    });
    return { status: response.statusCode, body: await text(response) };
  }

  const read = async (path: string) => (await fetch(`${url}/${path}`)).json();
  const statusOf = async (path: string) => (await fetch(`${url}/${path}`)).status;
  const job = (id: string) => `job?method=pay.charge&id=${id}`;

  it('lists, finds and opens jobs, but shows no rejected input', async () => {
    await start('127.0.0.1:0');
    expect(await read(job('paid'))).to.nested.include({ 'output.json': '{"paid":"7"}' });
    expect(await read(job('failed'))).to.nested.include({ 'input.json': '{"cents":-7}', 'attempts[0].worker': 'w1' });
    expect(await read('jobs?method=pay.charge&state=failed'))
      .to.have.property('jobs')
      .with.length(2);
    for (const path of ['work', 'jobs?method=pay.charge', 'jobs?id=rejected', job('rejected')]) {
      expect(JSON.stringify(await read(path)), path)
        .to.include('"id":"rejected"')
        .and.not.include('hunter2');
    }
    expect(await statusOf(job('unknown'))).to.equal(404);
    for (const path of ['job', 'jobs', 'jobs?id=', 'jobs?method=a.b&after=x', 'jobs?method=a.b&state=x']) {
      expect(await statusOf(path), path).to.equal(400);
    }
  });

  it('shows no job if it shows no keys', async () => {
    await start({ listen: '127.0.0.1:0', metadata: 'none' });
    for (const path of [job('paid'), 'jobs?id=paid', 'jobs?method=pay.charge', 'children?method=pay.charge&id=paid'])
      expect(await statusOf(path), path).to.equal(403);
    expect(await read('work')).to.deep.include({ jobs: [] });
  });

  it('shows the holder of a certificate what that certificate may read', async () => {
    await start('0.0.0.0:0');
    expect((await readAs('operator', job('failed'))).body)
      .to.include('cents')
      .and.include('"stack":');
    expect((await readAs('shop', job('failed'))).body)
      .to.include('cents')
      .and.not.include('negative');
    for (const path of ['work', 'jobs?method=pay.charge', job('rejected')])
      expect((await readAs('shop', path)).body, path)
        .to.include('"id":"rejected"')
        .and.not.include('hunter2');
    expect((await readAs('other', job('failed'))).body)
      .to.include('"attempts":[]')
      .and.not.include('cents');

    const options = { directors: [address], ...(await optionsOf('client', 'operator')) };
    await using operator = await ClusterClient.connect(options);
    await (await jobs(operator).service(Pay).close({}, { id: 'paid' })).result();
    expect((await readAs('other', 'job?method=pay.close&id=paid')).status).to.equal(403);
    expect((await readAs('other', 'jobs?id=paid')).body)
      .to.include('pay.charge')
      .and.not.include('pay.close');

    const directors = await connectDirectors(options);
    nodes.push(directors);
    await directors.admin(address).setAccess('client:other', ['read:*']);
    for (const path of [job('paid'), 'jobs?method=pay.charge', 'children?method=pay.charge&id=paid'])
      expect((await readAs('other', path)).status, path).to.equal(403);
    expect((await readAs('other', 'jobs?id=paid')).body).to.not.include('pay.charge');
  });
});
