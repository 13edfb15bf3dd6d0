import {
  systemLoadClock as clock,
  type EndedCall,
  LoadRecord,
  measureLoad,
  runLoad,
} from '../../../src/cli/load/index.js';
import type { RequestHandler } from '../../harness/child.js';
import type { CapacityJob, OfferJob, Tenant } from './workloads.js';

export type WorkCall = (timeoutMs: number, tenant?: Tenant) => Promise<unknown>;

/** The requests with which a client process in Node.js generates load. */
export function loadRequests(work: WorkCall): Record<string, RequestHandler> {
  const { signal } = new AbortController();
  return {
    capacity: async ({ concurrency, measureMs, timeoutMs }: CapacityJob) => {
      const record = new LoadRecord();
      const plan = { concurrency, durationMs: measureMs, ratePerSecond: undefined };
      const { elapsedMs } = await measureLoad(plan, { call: () => work(timeoutMs), record, clock, signal });
      const [error] = record.errorCounts();
      if (error !== undefined) throw new Error(`a call of the closed loop failed: ${error.message}`);
      return (1_000 * record.calls) / elapsedMs;
    },
    offer: async ({ phases, timeoutMs, tenant }: OfferJob) => {
      const calls: EndedCall[] = [];
      await runLoad(
        { phases, concurrency: Number.POSITIVE_INFINITY },
        {
          call: () => work(timeoutMs, tenant),
          clock,
          signal,
          onEnd: ({ dueMs, endMs, outcome }) => calls.push({ dueMs, endMs, outcome }),
        },
      );
      return calls;
    },
  };
}
