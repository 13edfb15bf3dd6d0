import { type NodeId, RpcError } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import { methodRef } from '../../rpc/index.js';
import { JobWorkerService } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import { WorkerLink } from './worker-link.js';

/** The worker processes that ask for jobs or hold claims, and their registrations. */
export class WorkerLinks {
  readonly byName = new Map<string, WorkerLink>();
  private readonly deps: BrokerDependencies;
  private readonly waking = new Set<string>();
  /** Those of `waking` that wait for a later batch. */
  private readonly unwoken: WorkerRecord[] = [];
  private batchSize = 0;
  private readonly namePrefix: string;
  private lastNumber = 0;

  constructor(deps: BrokerDependencies) {
    this.deps = deps;
    this.namePrefix = Buffer.from(deps.random.bytes(6)).toString('base64url');
  }

  /**
   * A name for a claim, a session or a progress message. It is random, because a worker can outlive a cluster, and must not
   * report its old result for a job of the next one.
   */
  uniqueName(): string {
    return `${this.namePrefix}${++this.lastNumber}`;
  }

  /** Returns the link with this name, which is created if necessary. */
  open(name: string, worker: NodeId): WorkerLink {
    return this.byName.getOrInsertComputed(
      name,
      () => new WorkerLink(name, this.uniqueName(), worker, this.deps.clock.nowMs()),
    );
  }

  /** @throws RpcError `STARTING` for a worker that is neither registered nor known */
  ofCaller(certificate: NodeId, instance: string): WorkerLink {
    const name = `${certificate} ${instance}`;
    const known = this.byName.get(name);
    if (known !== undefined) return known;
    const record = this.deps.registry.withInstance(instance).find((each) => linkNameOf(each) === name);
    if (record === undefined) throw RpcError.of('STARTING', 'the worker is not registered');
    return this.open(name, record.id);
  }

  of(record: WorkerRecord): WorkerLink | undefined {
    return this.byName.get(linkNameOf(record));
  }

  /** `undefined` if the process is not registered. */
  recordOf({ worker, name }: WorkerLink): WorkerRecord | undefined {
    const record = this.deps.registry.get(worker);
    return record !== undefined && linkNameOf(record) === name ? record : undefined;
  }

  forget(link: WorkerLink): void {
    link.isDraining = true;
    if (this.byName.get(link.name) === link) this.byName.delete(link.name);
  }

  /** Tells a worker to ask for jobs. Each call needs a handshake, so thousands of workers are woken in batches. */
  wake(record: WorkerRecord): void {
    if (this.waking.has(record.instance)) return;
    this.waking.add(record.instance);
    if (this.batchSize < WAKES_PER_BATCH) this.sendWake(record);
    else this.unwoken.push(record);
  }

  /** Answers the waiting requests, and wakes no more workers. */
  close(): void {
    this.unwoken.length = 0;
    for (const link of this.byName.values()) link.answer?.();
  }

  private nextBatch(): void {
    this.batchSize = 0;
    for (const record of this.unwoken.splice(0, WAKES_PER_BATCH)) this.sendWake(record);
  }

  private sendWake({ id, address, instance }: WorkerRecord): void {
    if (this.batchSize === 0) this.deps.clock.setTimer(WAKE_BATCH_MS, () => this.nextBatch(), { unref: true });
    this.batchSize += 1;
    void this.deps.channels
      .ask({ address, role: 'worker', id }, WAKE, {}, { priority: 'control', timeoutMs: WAKE_TIMEOUT_MS })
      .catch((error: unknown) => this.deps.logger.debug({ worker: id, error }, 'a worker cannot be woken for jobs'))
      .finally(() => this.waking.delete(instance));
  }
}

export function linkNameOf({ id, certificate = id, instance }: WorkerRecord): string {
  return `${certificate} ${instance}`;
}

export const WAKE_TIMEOUT_MS = 5_000;
const WAKES_PER_BATCH = 8;
/** 5,000 workers are woken within {@link WAKE_TIMEOUT_MS}, if the leader has the CPU time for it. */
const WAKE_BATCH_MS = 5;
const WAKE = methodRef(JobWorkerService, 'wake');
