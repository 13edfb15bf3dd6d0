import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient } from '../../../../src/index.js';
import { jobs } from '../../../../src/jobs/index.js';
import { countExecutions } from './executions.js';
import type { Failures } from './failures.js';
import { Tasks } from './services.js';

/**
 * Durable jobs, each followed to its end. A job may vanish only with the history that stored it. One that is not idempotent
 * may be interrupted, but never runs twice.
 */
export class JobUse {
  succeeded = 0;
  /** Jobs whose submit or result is still awaited. */
  readonly pending = new Set<number>();
  /** The jobs that the current history certainly contains. */
  private stored = new Set<number>();
  private readonly submitted: { readonly id: number; readonly method: Method; hasSucceeded: boolean }[] = [];
  private readonly failures: Failures;
  private readonly onWrong: (message: string) => void;

  constructor(failures: Failures, onWrong: (message: string) => void) {
    this.failures = failures;
    this.onWrong = onWrong;
  }

  /** The jobs that a copy of the store contains if it is made from now on. */
  get storedIds(): ReadonlySet<number> {
    return new Set(this.stored);
  }

  beginHistory(restoredIds: ReadonlySet<number>): void {
    this.stored = new Set(restoredIds);
  }

  /** Submits a random job, and waits for its result until `signal` is aborted. It never rejects. */
  async use(client: ClusterClient, random: Prng, signal: AbortSignal): Promise<void> {
    const id = this.submitted.length + 1;
    const method: Method = random.chance(0.5) ? 'repeatable' : 'once';
    const submitted = { id, method, hasSucceeded: false };
    // A delayed job is still due in a copy of the store, although it has run since.
    const options = { id: String(id), delayMs: random.chance(0.3) ? random.int(1_000) : 0, leaseMs: LEASE_MS, signal };
    const { stored } = this;
    this.submitted.push(submitted);
    this.pending.add(id);
    const submit = jobs(client).service(Tasks)[method];
    const job = await submit({ id, workMs: random.float() ** 4 * 300 }, options).catch((error: unknown) => {
      this.failures.add(error);
    });
    try {
      if (job === undefined) return;
      stored.add(id);
      const result = await job.result({ signal });
      if (result !== id) this.onWrong(`the job ${id} has the result of job ${result}`);
      submitted.hasSucceeded = true;
      this.succeeded += 1;
    } catch (error) {
      const { reason, message } = this.failures.add(error);
      const isLost = reason === 'JOB_UNKNOWN' && !this.stored.has(id);
      const isInterrupted = reason === 'JOB_INTERRUPTED' && method === 'once';
      if (!isLost && !isInterrupted) this.onWrong(`the job ${id} (${method}) ended with ${reason}: ${message}`);
    } finally {
      this.pending.delete(id);
    }
  }

  /** Whether no job is left to run. That includes restored jobs, for which nobody waits. */
  async haveAllEnded(operator: ClusterClient): Promise<boolean> {
    if (this.pending.size > 0) return false;
    const queues = await jobs(operator).queues();
    return queues.every(({ counts }) => counts.delayed + counts.waiting + counts.running === 0);
  }

  /** Compares the jobs with the executions that the workers recorded in their files. Returns the violations. */
  check(executedFiles: readonly string[]): string | undefined {
    const executed = countExecutions(executedFiles);
    for (const { id, method, hasSucceeded } of this.submitted) {
      const times = executed.get(`job ${id}`) ?? 0;
      if (method === 'once' && times > 1) return `the job ${id} is not idempotent, and ran ${times} times`;
      if (hasSucceeded && times === 0) return `the job ${id} (${method}) succeeded without being executed`;
    }
    return undefined;
  }
}

type Method = 'repeatable' | 'once';

/** The minimum, so that a run does not wait long for the jobs of a killed worker. */
const LEASE_MS = 10_000;
