import { formatAddress, RpcError } from '../../../src/base/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  type Implementation,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import { checkOptions } from '../../../src/worker/options.js';
import { type Readiness, readiness } from '../../../src/worker/readiness/readiness.js';
import { Worker } from '../../../src/worker/worker.js';
import { BusyThread } from './busy-thread.js';
import type { DirectorMachine } from './director-machine.js';
import { Machine, NO_TLS } from './machine.js';

export interface Job {
  /** Different for each call. */
  readonly id: number;
  readonly workMs: number;
  /** For how long the handler blocks the event loop first. */
  readonly blocksMs?: number;
  /** The handler kills its process. */
  readonly crashes?: boolean;
}

/** A message of a stream to a worker. */
export interface Part {
  /** The id of the call. */
  readonly id: number;
  readonly value: number;
}

/** The service of the simulated workers. They do some work and return their id. */
export const Jobs = defineService('jobs', {
  /** May run twice. */
  read: unary<Job, string>({ idempotent: true }),
  /** Must not run twice. */
  write: unary<Job, string>(),
  /** Sends the numbers from 1 to 5. */
  count: serverStream<Job, number>({ idempotent: true }),
  /** Adds the values that the client sends. */
  add: clientStream<Part, number>(),
  /** Replies with double each value. */
  double: bidiStream<Part, number>(),
});

/** A machine with a worker. */
export class WorkerMachine extends Machine {
  worker: Worker | undefined;
  readonly thread = new BusyThread(this);
  /** Since when the application has been ready; `Infinity` while it is not. */
  readySinceMs = Number.NEGATIVE_INFINITY;
  /** The option `lease.staleRulesMsMax` of the next process. */
  staleRulesMsMax: number | undefined;
  private readiness: Readiness | undefined;

  /** The directors that the process was configured with at startup. */
  private told: readonly string[] = [];

  get hasJoined(): boolean {
    return this.worker !== undefined && this.worker.stats().registration.registrations > 0;
  }

  /** The directors that the worker knows: all, or only the configured ones until it has reached one. */
  get knownDirectors(): readonly DirectorMachine[] {
    const { directors } = this.world;
    return this.hasJoined ? directors : directors.filter(({ advertised }) => this.told.includes(advertised));
  }

  /** Makes the running process unready, or ready again. A new process is ready. */
  setReady(isReady: boolean): void {
    if (this.readiness === undefined || isReady === this.readySinceMs < Number.POSITIVE_INFINITY) return;
    const { readiness: declared } = this;
    this.readySinceMs = isReady ? this.world.nowMs : Number.POSITIVE_INFINITY;
    this.noteHealth();
    this.process.setTimer(0, () => (isReady ? declared.setReady() : declared.setUnready('its browser has died')));
  }

  protected override get isHealthy(): boolean {
    return this.readySinceMs < Number.POSITIVE_INFINITY && super.isHealthy;
  }

  protected run(): void {
    this.readiness = readiness('application');
    const runtime = this.openRuntime();
    const { world } = this;
    this.told = world.someDirectors(this.random);
    const checked = checkOptions({
      ...world.options.settings,
      lease: { ...world.options.settings.lease, staleRulesMsMax: this.staleRulesMsMax },
      tls: NO_TLS,
      listen: formatAddress(this.address),
      join: [...this.told],
      services: [...this.services(), this.readiness],
      tags: { machine: this.id },
    });
    this.worker = Worker.assemble(checked, runtime, { watch: this.thread.watch });
  }

  protected async finish(timeoutMs: number): Promise<void> {
    await this.worker?.drain({ timeoutMs });
  }

  protected ended(): void {
    this.worker = undefined;
    this.readiness = undefined;
    this.readySinceMs = Number.NEGATIVE_INFINITY;
    this.thread.end();
  }

  /** The services of a new process. */
  protected services(): Implementation[] {
    return [this.jobs()];
  }

  private jobs() {
    const { executed } = this.world.calls;
    const note = (id: number): void => void executed.set(id, (executed.get(id) ?? 0) + 1);
    const run = async (job: Job, { signal }: { readonly signal: AbortSignal }): Promise<string> => {
      const { id, workMs, blocksMs, crashes } = job;
      note(id);
      if (crashes === true) this.world.after(0, () => this.kill());
      if (blocksMs !== undefined) await this.thread.block(blocksMs);
      await this.work(workMs, signal);
      return this.id;
    };
    const { work } = this;
    return implement(Jobs, {
      read: run,
      write: run,
      async *count({ id, workMs }, { signal }) {
        note(id);
        for (let number = 1; number <= 5; number += 1) {
          await work(workMs / 5, signal);
          yield number;
        }
      },
      async add(parts) {
        let sum = 0;
        for await (const { id, value } of parts) {
          if (value === 1) note(id);
          sum += value;
        }
        return sum;
      },
      async *double(parts) {
        for await (const { id, value } of parts) {
          if (value === 1) note(id);
          yield 2 * value;
        }
      },
    });
  }

  private readonly work = (ms: number, signal: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      const timer = this.process.setTimer(ms, () => resolve());
      signal.addEventListener('abort', () => {
        timer.cancel();
        reject(RpcError.from(signal.reason));
      });
    });
}
