import type { EndedCall } from '../../../src/cli/load/index.js';
import { type StepPlan, StepRecord, type StepResult } from '../../../src/cli/load/index.js';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child, type Launcher } from '../../harness/child.js';
import { isFlotilla } from '../rpc/deployment.js';
import { type CapacityJob, type Member, type OfferJob, WORKLOADS, type WorkloadName } from './workloads.js';

/** The processes of one system in one case of the `overload` suite. */
export class OverloadDeployment {
  readonly system: string;
  private readonly program: string | undefined;
  private readonly workload: WorkloadName;
  private readonly children: Child[] = [];
  private client: Child | undefined;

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
    const director = isFlotilla(this.system) ? this.spawn('director') : undefined;
    const server = this.spawn('server', this.program !== undefined && workload !== 'pool' ? ONE_GO_THREAD : []);
    this.client = this.spawn('client');
    let address = '';
    const member = async (role: 'director' | 'worker' | 'client', id: string): Promise<Member> => {
      return { workload, slots, workMs, address, tls: await certificates.issue(role, id) };
    };
    if (director !== undefined) address = await director.request('startDirector', await member('director', 'd1'));
    address = await server.request('startServer', await member('worker', 'w1'));
    await this.client.request('startClient', await member('client', 'c1'));
    await this.capacity(warmupMs);
  }

  /** Resolves to the calls per second of a closed loop. */
  capacity(measureMs: number): Promise<number> {
    const concurrency = CALLERS_PER_SLOT * WORKLOADS[this.workload].slots;
    return this.request('capacity', { concurrency, measureMs, timeoutMs: CLOSED_LOOP_TIMEOUT_MS });
  }

  async offer(plan: StepPlan): Promise<StepResult> {
    const record = new StepRecord(plan);
    const calls = await this.request<EndedCall[]>('offer', { phases: record.phases, timeoutMs: plan.timeoutMs });
    for (const call of calls) record.add(call);
    return record.result();
  }

  async stop(): Promise<void> {
    this.client = undefined;
    await Promise.all(this.children.splice(0).map((child) => child.stop()));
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
    const child = new Child(`${system} ${role}`, entry, import.meta.url, [system], launcher);
    this.children.push(child);
    return child;
  }
}

/** Without a pool, a server in Node.js has one thread too. */
const ONE_GO_THREAD = ['env', 'GOMAXPROCS=1'];
const CALLERS_PER_SLOT = 3;
const CLOSED_LOOP_TIMEOUT_MS = 30_000;
