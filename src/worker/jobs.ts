import { RpcError } from '../base/index.js';
import { fromBytes, JobWorkerService } from '../jobs/protocol/index.js';
import type { JobRunner, RunnerDependencies } from '../jobs/runner/index.js';
import { type Implementation, implement } from '../rpc/index.js';

/** A worker's durable jobs. Their code is loaded when the leader first wakes the worker. */
export class WorkerJobs {
  readonly service: Implementation;
  private deps: RunnerDependencies | undefined;
  private runner: JobRunner | undefined;
  private isStopping = false;

  constructor(dependencies: () => RunnerDependencies) {
    this.service = implement(JobWorkerService, {
      wake: async (_request, { peer }) => {
        if (peer.role !== 'director') throw RpcError.of('FORBIDDEN', 'only directors assign jobs');
        const { JobRunner } = await loadJobRunner();
        if (this.isStopping) return {};
        this.deps ??= dependencies();
        this.runner ??= new JobRunner(this.deps);
        this.runner.wake();
        return {};
      },
      accepts: async ({ method, input }, { peer }) => {
        if (peer.role !== 'director') throw RpcError.of('FORBIDDEN', 'only directors assign jobs');
        this.deps ??= dependencies();
        return await this.deps.calls.accepts(method, fromBytes(input));
      },
    });
  }

  onReadinessChange(): void {
    if (!this.isStopping) this.runner?.onReadinessChange();
  }

  onNewHistory(): void {
    this.runner?.onNewHistory();
  }

  drain(timeoutMs: number): Promise<void> | undefined {
    this.isStopping = true;
    return this.runner?.drain(timeoutMs);
  }

  close(): void {
    this.isStopping = true;
    this.runner?.close();
  }
}

/** A simulation calls this first, because an import takes real time. */
export function loadJobRunner(): NonNullable<typeof loading> {
  loading ??= import('../jobs/runner/index.js');
  return loading;
}

let loading: Promise<{ readonly JobRunner: typeof JobRunner }> | undefined;
