import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { skip } from '../../support/skip.js';
import { type Sandbox, until } from '../cli/flotilla.js';
import { lacksEtcd, Migration, stop } from './migration.js';
import { versionOf } from './up.js';

/** Installed by `.ci/tool kube-apiserver`. */
const KUBE_APISERVER = process.env.KUBE_APISERVER ?? 'kube-apiserver';
const MAPS = '/api/v1/namespaces/default/configmaps';
const ATTEMPTS_MAX = 120;

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly data: { readonly k: string };
}

interface List {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly ConfigMap[];
}

/** A kube-apiserver on loopback, and an administrator's client of it. */
class ApiServer {
  private readonly sandbox: Sandbox;
  private readonly token = randomBytes(16).toString('hex');
  private child: ChildProcess | undefined;
  private port = 0;

  constructor(sandbox: Sandbox) {
    this.sandbox = sandbox;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    sandbox.file('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }).toString());
    sandbox.file('tokens.csv', `${this.token},admin,1,system:masters\n`);
  }

  async start(endpoints: readonly string[]): Promise<void> {
    [this.port = 0] = await freePorts('127.0.0.1', 1);
    const flags = {
      'etcd-servers': endpoints.map((endpoint) => `http://${endpoint}`).join(),
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': this.port,
      'endpoint-reconciler-type': 'none',
      'service-cluster-ip-range': '127.77.0.0/24',
      'cert-dir': 'kube',
      'token-auth-file': 'tokens.csv',
      'service-account-key-file': 'accounts.key',
      'service-account-signing-key-file': 'accounts.key',
      'service-account-issuer': 'https://127.0.0.1',
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const child = spawn(KUBE_APISERVER, args, { cwd: this.sandbox.dir, stdio: ['ignore', 'ignore', 'pipe'] });
    this.child = child;
    let log = '';
    child.stderr.on('data', (text) => {
      log = `${log}${text}`.slice(-2_000);
    });
    const answers = async (path: string) => (await this.call('GET', path).catch(() => undefined))?.status === 200;
    await until(async () => {
      if (child.exitCode !== null) throw new Error(`kube-apiserver has ended: ${log}`);
      return (await answers('/readyz')) && (await answers('/api/v1/namespaces/default'));
    });
  }

  async stop(): Promise<void> {
    await stop(this.child, 'SIGKILL');
  }

  async call<Body>(method: string, path: string, body?: object): Promise<{ status: number; body: Body }> {
    const response = await this.open(method, path, body);
    const text = Buffer.concat(await response.toArray()).toString();
    return { status: response.statusCode ?? 0, body: text.startsWith('{') ? JSON.parse(text) : text };
  }

  /** Retries until the request has the status, because the API server answers 429 and 5xx while its store elects a leader. */
  async succeed<Body>(method: string, path: string, body?: object, statuses = [200, 201]): Promise<Body> {
    for (let attempt = 1; ; attempt += 1) {
      const answer = await this.call<Body>(method, path, body);
      if (statuses.includes(answer.status)) return answer.body;
      const isTransient = answer.status === 429 || answer.status >= 500;
      if (!isTransient || attempt === ATTEMPTS_MAX) throw new Error(JSON.stringify(answer));
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }

  /** A conflict means that an attempt whose answer was lost has created it. */
  async create(name: string, value = 'v'): Promise<ConfigMap> {
    await this.succeed('POST', MAPS, { metadata: { name }, data: { k: value } }, [201, 409]);
    return await this.succeed('GET', `${MAPS}/${name}`);
  }

  /** Returns a list that receives each event as `TYPE name`. */
  async watch(version: string): Promise<string[]> {
    const events: string[] = [];
    const input = await this.open('GET', `${MAPS}?watch=1&resourceVersion=${version}`);
    const lines = createInterface({ input }).on('error', () => events.push('ERROR'));
    lines.on('line', (line) => {
      const { type, object } = JSON.parse(line);
      events.push(`${type} ${object.metadata?.name ?? object.message}`);
    });
    return events;
  }

  private async open(method: string, path: string, body?: object): Promise<IncomingMessage> {
    const headers = { authorization: `Bearer ${this.token}`, 'content-type': 'application/json' };
    const ca = readFileSync(join(this.sandbox.dir, 'kube/apiserver.crt'));
    const sent = request({ host: '127.0.0.1', port: this.port, method, path, headers, ca });
    const [response] = await once(sent.end(JSON.stringify(body)), 'response');
    return response;
  }
}

describe('kube-apiserver', () => {
  let migration: Migration;
  let api: ApiServer;

  before(function () {
    migration = new Migration();
    api = new ApiServer(migration.sandbox);
    const isMissing = versionOf(KUBE_APISERVER, '--version') === undefined;
    const reason = isMissing ? 'kube-apiserver is missing: export $(.ci/tool kube-apiserver)' : lacksEtcd();
    if (reason !== undefined) skip(this, reason);
  });

  after(async () => {
    await api.stop();
    await migration.close();
  });

  it('moves from etcd to three directors with its resource versions, and loses nothing when the leader is killed', async function () {
    this.timeout(600_000);
    await migration.startEtcd();
    await api.start([migration.source]);
    const [kept] = [
      await api.create('kept'),
      await api.create('deleted'),
      await api.create('full', 'x'.repeat(2 ** 20)),
    ];
    const earlier = await api.succeed<List>('GET', MAPS);
    await api.succeed('DELETE', `${MAPS}/deleted`, undefined, [200, 404]);
    const latest = await api.succeed<List>('GET', MAPS);
    await api.stop();
    await migration.save();
    await migration.stopEtcd();

    await migration.startDirectors(migration.snapshot, ['d1', 'd2', 'd3']);
    await api.start([...migration.targets.values()]);
    const imported = await api.succeed<List>('GET', MAPS);
    expect(imported.items).to.deep.equal(latest.items);
    expect(Number(imported.metadata.resourceVersion)).to.be.above(Number(latest.metadata.resourceVersion));
    const past = `${MAPS}?resourceVersionMatch=Exact&resourceVersion=${earlier.metadata.resourceVersion}`;
    expect(await api.succeed('GET', past, undefined, [410])).to.include({ reason: 'Expired' });

    // The update names the resource version from etcd. It succeeds once, and is a conflict from then on.
    const events = await api.watch(imported.metadata.resourceVersion);
    await api.succeed('PUT', `${MAPS}/kept`, { ...kept, data: { k: 'first' } }, [200, 409]);
    await api.succeed('PUT', `${MAPS}/kept`, { ...kept, data: { k: 'second' } }, [409]);
    expect((await api.succeed<ConfigMap>('GET', `${MAPS}/kept`)).data.k).to.equal('first');

    const names = Array.from({ length: 20 }, (_, at) => `new-${10 + at}`);
    for (const name of names.slice(0, 10)) await api.create(name);
    await Promise.all([api.create(names[10]!, 'x'.repeat(2 ** 20)), migration.killLeader()]);
    for (const name of names.slice(11)) await api.create(name);
    const { items } = await api.succeed<List>('GET', MAPS);
    expect(items.map(({ metadata }) => metadata.name)).to.deep.equal(['full', 'kept', ...names]);
    await until(() => events.length > names.length || events.some((event) => event.startsWith('ERROR')));
    expect(events).to.deep.equal(['MODIFIED kept', ...names.map((name) => `ADDED ${name}`)]);
  });
});
