import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { forEachConcurrently } from '../../../src/base/index.js';
import { initCertificates } from '../../../src/entries/certs.js';
import { ensureNodeCertificate, type NodeRole, type TlsOptions } from '../../../src/index.js';
import { failureOf } from '../../integration/rpc/world.js';
import { Namespaces } from '../../support/namespaces.js';
import { skip } from '../../support/skip.js';
import { type Form, Host, type HostedNode } from './hosts.js';

const LISTEN: readonly Form[] = ['any4', 'any6', 'loop4', 'loop6', 'ip4', 'ip6', 'name', 'hostname'];
const ADVERTISE: readonly (Form | undefined)[] = [undefined, 'loop4', 'ip4', 'ip6', 'name', 'hostname'];
const LOCAL: readonly Form[] = ['loop4', 'loop6'];

/**
 * The forms of its host's address at which a socket receives. `name` has both families, and a socket on it uses IPv4.
 */
const RECEIVES: Readonly<Record<Form, readonly Form[]>> = {
  any4: ['loop4', 'ip4', 'name', 'hostname'],
  any6: ['loop4', 'loop6', 'ip4', 'ip6', 'name', 'hostname'],
  loop4: ['loop4'],
  loop6: ['loop6'],
  ip4: ['ip4', 'name'],
  ip6: ['ip6', 'name'],
  name: ['ip4', 'name'],
  hostname: [],
};

/** Whether a node receives at the address that it advertises, and other machines can use that address. */
function isPublic(listen: Form, advertise: Form): boolean {
  return RECEIVES[listen].includes(advertise) && !LOCAL.includes(advertise);
}

let namespaces: Namespaces;
let certs: string;
/** Directors run on the first host. */
let hosts: [Host, Host, Host];
let tls: Record<'d1' | 'd2' | 'w' | 'operator', TlsOptions>;
let lastPort = 20_000;

function newPort(): number {
  return ++lastPort;
}

function setNames(...further: string[]): void {
  for (const viewer of hosts) {
    namespaces.setHosts(viewer.number, [...hosts.flatMap((host) => host.namesSeenFrom(viewer)), ...further]);
  }
}

async function startDirector(listen: string, advertise?: string, host = hosts[0]): Promise<HostedNode> {
  const node = host.node();
  // No worker may lose its lease on an overloaded machine.
  await node.do('director', { listen, advertise, tls: tls.d1, lease: { ttlMs: 120_000 } });
  return node;
}

/** Returns the worker, and the tag by which it is called. */
async function startWorker(
  host: Host,
  options: { join: string; listen?: string | undefined; advertise?: string | undefined },
) {
  const worker = host.node();
  const cell = `c${newPort()}`;
  await worker.do('worker', { ...options, id: `w-${cell}`, tags: { cell }, tls: tls.w });
  return { worker, cell };
}

/**
 * Checks one cell. If it `mustWork`, `use` has to succeed and no node may warn. Otherwise `use` has to succeed, or one of the nodes
 * has to name the option to set.
 */
async function check(name: string, mustWork: boolean, nodes: readonly HostedNode[], use: () => Promise<unknown>) {
  try {
    await Promise.race([use(), ...(mustWork ? [] : nodes.map(({ warned }) => warned))]);
  } catch (error) {
    if (mustWork || nodes.every(({ warnings }) => warnings.length === 0)) {
      throw new Error(`${name}: ${(error as Error).message}`);
    }
  }
  if (mustWork) expect(nodes.flatMap(({ warnings }) => warnings).join('\n'), name).to.equal('');
}

/** Lets a worker and a client with default addresses use a director, from its host and from another one. */
async function checkDirector(listen: Form, advertise: Form | undefined): Promise<void> {
  const [own, other] = hosts;
  const known = advertise ?? (listen === 'name' ? 'ip4' : listen);
  // A director that listens only on loopback is for its own machine.
  const isLocal = LOCAL.includes(listen) && known === listen;
  const forms = RECEIVES[listen].length > 0 ? RECEIVES[listen] : [listen];
  for (const form of forms) {
    const places = LOCAL.includes(form)
      ? [[own, own]]
      : [
          [own, other],
          [other, own],
        ];
    for (const [workerHost, clientHost] of places as [Host, Host][]) {
      // Each cell has its own cluster, because a client also warns of the workers that other cells have left behind.
      const port = newPort();
      const director = await startDirector(own.address(listen, port), advertise && own.address(advertise, port));
      const address = own.address(form, port);
      const { worker, cell } = await startWorker(workerHost, { join: address });
      const client = clientHost.node();
      const isOtherFamily = known === 'ip6' && form === 'ip4';
      const isOverLoopback = LOCAL.includes(form) || (form === 'hostname' && workerHost === own);
      const mustWork = isLocal || (isPublic(listen, known) && !isOtherFamily && !isOverLoopback);
      const name = `by ${form}, worker on host ${workerHost.number}, client on host ${clientHost.number}`;
      await check(name, mustWork, [director, worker, client], async () => {
        await client.do('client', { directors: address, tls: tls.operator });
        await worker.do('registered');
        await Promise.all([client.do('write'), client.do('call', cell)]);
      });
      await Promise.all([worker.do('close'), client.do('close')]);
      await director.do('close');
      if (director.warnings.length > 0 && !isLocal && !isPublic(listen, known)) return;
    }
  }
}

describe('addresses in network namespaces', () => {
  before(async function () {
    if (!Namespaces.areAvailable) skip(this, 'network namespaces need root and iproute2');
    certs = mkdtempSync(join(tmpdir(), 'flotilla-matrix-'));
    await initCertificates({ dir: certs, directors: 0, workers: 0 });
    const issue = (role: NodeRole, id: string) => ensureNodeCertificate({ dir: certs, role, id });
    const [d1, d2] = [await issue('director', 'd1'), await issue('director', 'd2')];
    tls = { d1, d2, w: await issue('worker', 'w'), operator: await issue('client', 'operator') };
    namespaces = new Namespaces();
    hosts = [new Host(namespaces, 1), new Host(namespaces, 2), new Host(namespaces, 3)];
    setNames();
  });

  after(() => {
    namespaces?.close();
    if (certs !== undefined) rmSync(certs, { recursive: true });
  });

  describe('a director works or warns, for every advertised and join address,', () => {
    for (const listen of LISTEN) {
      it(`when it listens on ${listen}`, async () => {
        await Promise.all(
          ADVERTISE.map((advertise) =>
            checkDirector(listen, advertise).catch((error: Error) => {
              throw new Error(`advertising ${advertise}, ${error.message}`);
            }),
          ),
        );
      });
    }
  });

  describe('a worker is reachable from its own and another host, or warns, for every advertised and join address,', () => {
    const port = newPort();
    let director: HostedNode;
    let clients: HostedNode[];

    before(async () => {
      director = await startDirector(`[::]:${port}`, hosts[0].address('name', port));
      clients = [hosts[1].node(), hosts[2].node()];
      for (const client of clients) await client.do('client', { directors: `name1:${port}`, tls: tls.operator });
    });

    after(() => Promise.all([director, ...clients].map((node) => node.do('close'))));

    for (const listen of [undefined, ...LISTEN]) {
      it(`when it listens on ${listen ?? 'the default address'}`, async () => {
        const host = hosts[1];
        const cells = ADVERTISE.flatMap((advertise) =>
          (['ip4', 'ip6', 'name'] as const).map((by) => ({ advertise, by })),
        );
        await forEachConcurrently(cells, 4, async ({ advertise, by }) => {
          const own = newPort();
          const advertised = advertise && host.address(advertise, own);
          const { worker, cell } = await startWorker(host, {
            join: hosts[0].address(by, port),
            listen: listen && host.address(listen, own),
            advertise: listen === undefined ? advertised?.replace(/:\d+$/, '') : advertised,
          });
          const bound = listen ?? (by === 'ip4' ? 'any4' : 'any6');
          const mustWork = isPublic(bound, by) && isPublic(bound, advertise ?? by);
          await check(`advertising ${advertise}, by ${by}`, mustWork, [worker], async () => {
            await worker.do('registered');
            await Promise.all(clients.map((client) => client.do('call', cell)));
          });
          await worker.do('close');
        });
      });
    }
  });

  it('gives IPv4 clients the IPv4 address of a worker, and warns them of one that has only IPv6', async () => {
    const port = newPort();
    await startDirector(`[::]:${port}`, `name1:${port}`);
    const client = hosts[2].node();
    await client.do('client', { directors: `10.88.0.1:${port}`, tls: tls.operator, warmConnections: true });
    const { cell } = await startWorker(hosts[1], { listen: '[::]:0', join: `10.88.0.1:${port}` });
    await client.do('call', cell);
    expect(client.warnings).to.deep.equal([]);
    await startWorker(hosts[1], { join: `[fd88::1]:${port}` });
    await client.warned;
    expect(client.warnings[0]).to.include('wrong address family');
  });

  it('joins by a name whose other addresses are silent or the joining director itself', async () => {
    const port = newPort();
    setNames('10.88.0.1 directors', '10.88.0.2 directors', 'fd88::3 directors');
    await startDirector(`[fd88::3]:${port}`, undefined, hosts[2]);
    const join = `directors:${port}`;
    const client = hosts[1].node();
    await client.do('client', { directors: join, tls: tls.operator });
    await client.do('addDirector', 'd2');
    const joining = { listen: `[::]:${port}`, advertise: `name1:${port}`, join, tls: tls.d2 };
    await hosts[0].node().do('director', joining);
    await client.do('call', (await startWorker(hosts[1], { join })).cell);
  });

  it('reports an unresolvable name and a wrong address family, and connects when the name resolves', async () => {
    const port = newPort();
    await startDirector(`[fd88::1]:${port}`);
    const failure = async (directors: string) => {
      const options = { directors, listen: '0.0.0.0:0', connectTimeoutMs: 8_000, tls: tls.operator };
      return (await failureOf(hosts[1].node().do('client', options))).message;
    };
    const [missing, family] = await Promise.all([failure(`later:${port}`), failure(`[fd88::1]:${port}`)]);
    expect(missing).to.include('name not found: "later"');
    expect(family).to.include('wrong address family');
    const { worker } = await startWorker(hosts[1], { join: `later:${port}` });
    setNames('fd88::1 later');
    await worker.do('registered');
  });

  it('dials the bulk port that a node advertises, and uses the main port if that is silent', async () => {
    const [port, bulkPort, advertiseBulkPort] = [newPort(), newPort(), newPort()];
    const address = `10.88.0.1:${port}`;
    await startDirector(address);
    const worker = hosts[1].node();
    await worker.do('worker', { join: address, bulkPort, advertiseBulkPort, tags: { cell: 'mapped' }, tls: tls.w });
    const client = hosts[2].node();
    const options = { directors: address, tls: tls.operator };
    await client.do('client', options);
    await client.do('call', 'mapped');
    expect(await client.do('silentAddresses', options, 8_000)).to.include(`10.88.0.2:${advertiseBulkPort}`);
  });
});
