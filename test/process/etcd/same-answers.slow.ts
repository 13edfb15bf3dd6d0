import { type ChildProcess, execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import type { ServiceError } from '@grpc/grpc-js';
import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';
import { startGateway } from '../../integration/etcd/gateway.js';
import { temporaryDirectory } from '../../support/certs.js';
import { skip } from '../../support/skip.js';
import { Operations, RevisionOf } from './operations.js';
import { ETCD, startEtcd } from './real-etcd.js';

/** One of the two systems, with the revision after each write. */
class System {
  readonly client: EtcdClient;
  readonly revisions: number[] = [];
  private hasLeases = true;

  constructor(client: EtcdClient) {
    this.client = client;
  }

  /** Calls the system. In the answer, revisions are replaced by the number of the write that made them. */
  async answer(path: string, request: object): Promise<unknown> {
    try {
      const reply = await this.client.call<{ header: { revision: number } }>(path, this.translated(request) as object);
      const { revision } = reply.header;
      if (revision !== this.revisions.at(-1)) this.revisions.push(revision);
      // Since version 3.7, etcd leaves out the lease when only keys are asked for.
      this.hasLeases = !JSON.stringify(request).includes('keys_only');
      return this.comparable(reply);
    } catch (error) {
      const { code, details } = error as ServiceError;
      if (code === undefined) throw error;
      return `${code} ${details}`;
    }
  }

  private translated(request: unknown): unknown {
    if (request instanceof RevisionOf) return this.revisions[Math.max(0, this.revisions.length - 1 - request.back)];
    if (Array.isArray(request)) return request.map((item) => this.translated(item));
    if (typeof request !== 'object' || request === null || Buffer.isBuffer(request)) return request;
    return Object.fromEntries(Object.entries(request).map(([name, value]) => [name, this.translated(value)]));
  }

  private comparable(reply: unknown, name = ''): unknown {
    if (typeof reply === 'number' && name.endsWith('revision')) return this.revisions.indexOf(reply);
    // etcd names the keys of a lease in any order.
    if (name === 'keys') return (reply as Buffer[]).map((key) => key.toString('latin1')).sort();
    if (Array.isArray(reply)) return reply.map((item) => this.comparable(item));
    if (Buffer.isBuffer(reply)) return reply.toString('latin1');
    if (typeof reply !== 'object' || reply === null) return reply;
    const fields = Object.entries(reply).filter(
      ([field]) => !OF_THE_SYSTEM.includes(field) && (this.hasLeases || field !== 'lease'),
    );
    return Object.fromEntries(fields.map(([field, value]) => [field, this.comparable(value, field)]));
  }
}

/** A new director writes records of the cluster, which share the revision. Waits until it has written nothing for a while. */
async function untilAtRest(client: EtcdClient): Promise<void> {
  let last = 0;
  for (let rests = 0; rests < 3; ) {
    const { header } = await client.call<{ header: { revision: number } }>('KV.Range', { key: Buffer.from('first') });
    rests = header.revision === last ? rests + 1 : 0;
    last = header.revision;
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}

/** The minor version 3.x; 0 when there is no etcd. */
function versionOf(command: string): number {
  try {
    const version = execFileSync(command, ['--version'], { stdio: ['ignore', 'pipe', 'ignore'] }).toString();
    return Number(/Version: 3\.(\d+)/.exec(version)?.[1] ?? 0);
  } catch {
    return 0;
  }
}

/** Earlier ones give other answers in details, such as the number of keys of an old revision. */
const FIRST_VERSION = 6;
/** Differs between any two clusters, or with time. */
const OF_THE_SYSTEM = ['cluster_id', 'member_id', 'raft_term', 'TTL'];
const LONG_KEYS = 1_200;
const LONG_RANGES = 40;
const COUNT = Number(process.env.OPERATIONS ?? 3_000);

describe('etcd and Flotilla', function () {
  this.timeout(300_000);
  let etcd: ChildProcess | undefined;
  let close: () => Promise<void> = async () => undefined;
  let data = '';

  // The test may be tried again, with a new etcd.
  afterEach(async () => {
    etcd?.kill('SIGKILL');
    await close();
    rmSync(data, { recursive: true, force: true });
  });

  it(`give the same answers to ${COUNT} random operations`, async function () {
    if (versionOf(ETCD) < FIRST_VERSION) skip(this, 'etcd 3.6 or newer is missing: export $(.ci/tool etcd)');
    const seed = process.env.SEED ?? String(Date.now());
    console.log(`      SEED=${seed}`);
    data = temporaryDirectory();
    const started = await startEtcd(data);
    etcd = started.process;
    const gateway = await startGateway();
    close = gateway.close;
    await untilAtRest(gateway.client);
    const systems = [new System(new EtcdClient(started.endpoint)), new System(gateway.client)] as const;
    while (typeof (await systems[0].answer('KV.Put', { key: Buffer.from('first') })) === 'string');
    systems[0].revisions.splice(0, systems[0].revisions.length - 1);
    await systems[1].answer('KV.Put', { key: Buffer.from('first') });
    const compare = async (path: string, request: object): Promise<void> => {
      const [theirs, ours] = [await systems[0].answer(path, request), await systems[1].answer(path, request)];
      expect(ours, `${path} ${JSON.stringify(request)}`).to.deep.equal(theirs);
    };
    const operations = new Operations(new Prng(seed));
    for (let number = 0; number < COUNT; number += 1) {
      const { path, request } = operations.next();
      await compare(path, request);
    }
    // Longer ranges are read in parts.
    for (let key = 0; key < LONG_KEYS; key += 1) await compare('KV.Put', { key: Buffer.from(`long/${key}`) });
    for (let number = 0; number < LONG_RANGES; number += 1) await compare('KV.Range', operations.longRange(LONG_KEYS));
    systems[0].client.close();
  });
});
