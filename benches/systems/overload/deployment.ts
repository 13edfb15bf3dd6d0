import type { EndedCall } from '../../../src/cli/load/index.js';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child, type Launcher } from '../../harness/child.js';
import { isFlotilla } from '../rpc/deployment.js';
import { HOSTS, Link, type Side } from '../snapshot/link.js';
import {
  type CapacityJob,
  type Member,
  type OfferJob,
  UPLOAD_PATH,
  WORKLOADS,
  type WorkloadName,
} from './workloads.js';

/** The processes of one system in one case of the `overload` suite. */
export class OverloadDeployment {
  readonly system: string;
  private readonly program: string | undefined;
  private readonly workload: WorkloadName;
  private readonly children: Child[] = [];
  private client: Child | undefined;
  private link: Link | undefined;

  /** @param program the system's native program, if it has one */
  constructor(system: string, program: string | undefined, workload: WorkloadName) {
    this.system = system;
    this.program = program;
    this.workload = workload;
  }

  /** Starts the processes and warms them up, unless they are running. */
  async start(warmupMs: number): Promise<void> {
    if (this.client !== undefined) return;
    const { workload } = this;
    const { slots, workMs } = WORKLOADS[workload];
    const certificates = new BenchCertificates();
    this.link = workload === 'uploads' ? await startUploadLink() : undefined;
    const host = this.link === undefined ? '127.0.0.1' : HOSTS[SERVER_SIDE];
    const director = isFlotilla(this.system) ? this.spawn('director') : undefined;
    const server = this.spawn('server', this.program !== undefined && workload !== 'pool' ? ONE_GO_THREAD : []);
    const front = workload === 'tiers' ? this.spawn('front') : undefined;
    this.client = this.spawn('client');
    let address = '';
    const member = async (role: 'director' | 'worker' | 'client', id: string): Promise<Member> => {
      return { workload, slots, workMs, host, address, tls: await certificates.issue(role, id, HOSTS) };
    };
    if (director !== undefined) address = await director.request('startDirector', await member('director', 'd1'));
    if (front !== undefined) await director?.request('allowNestedCalls', await member('client', 'operator'));
    address = await server.request('startServer', await member('worker', 'w1'));
    if (front !== undefined) address = await front.request('startFront', await member('worker', 'w2'));
    await this.client.request('startClient', await member('client', 'c1'));
    await this.capacity(warmupMs);
  }

  /** Resolves to the calls per second of a closed loop. */
  capacity(measureMs: number): Promise<number> {
    const concurrency = CALLERS_PER_SLOT * WORKLOADS[this.workload].slots;
    return this.request('capacity', { concurrency, measureMs, timeoutMs: CLOSED_LOOP_TIMEOUT_MS });
  }

  /** Runs an open loop. The loops of several tenants can run concurrently. */
  offer(job: OfferJob): Promise<EndedCall[]> {
    return this.request('offer', job);
  }

  async stop(): Promise<void> {
    this.client = undefined;
    await Promise.all(this.children.splice(0).map((child) => child.stop()));
    await this.link?.stop();
  }

  /** Stops a server whose backlog would delay its exit. */
  async kill(): Promise<void> {
    const children = [...this.children];
    const stopped = this.stop();
    for (const child of children) child.kill();
    await stopped;
  }

  private request<T>(method: string, job: CapacityJob | OfferJob): Promise<T> {
    if (this.client === undefined) throw new Error('call start first');
    return this.client.request(method, job);
  }

  private spawn(role: string, launcher: Launcher = []): Child {
    const { system, program } = this;
    const module = isFlotilla(system) ? './flotilla-process.js' : './grpc-js-process.js';
    const entry = program === undefined ? module : { program };
    const namespace = this.link?.launcher(role === 'client' ? CLIENT_SIDE : SERVER_SIDE) ?? [];
    const child = new Child(`${system} ${role}`, entry, import.meta.url, [system], [...namespace, ...launcher]);
    this.children.push(child);
    return child;
  }
}

/** TCP gets the congestion control that Flotilla has by default, whatever the default of the machine is. */
async function startUploadLink(): Promise<Link> {
  const link = await Link.start(await Link.build(), UPLOAD_PATH, 'cubic');
  for (const side of [CLIENT_SIDE, SERVER_SIDE]) link.addHost(side, HOSTS[side]);
  return link;
}

const CLIENT_SIDE: Side = 0;
const SERVER_SIDE: Side = 1;
/** Without a pool, a server in Node.js has one thread too. */
const ONE_GO_THREAD = ['env', 'GOMAXPROCS=1'];
const CALLERS_PER_SLOT = 3;
const CLOSED_LOOP_TIMEOUT_MS = 30_000;
