import type { Phase } from '../../../src/cli/load/index.js';
import type { TlsMaterial } from '../types.js';

/** The handler of each case: how many calls it runs concurrently, and how long one takes. */
export const WORKLOADS = {
  compute: { slots: 1, workMs: 20, title: 'Main thread computes 20 ms' },
  limited: { slots: 4, workMs: 100, title: '4 slots wait 100 ms' },
  pool: { slots: 2, workMs: 50, title: '2 threads compute 50 ms' },
} as const;

export type WorkloadName = keyof typeof WORKLOADS;

export const TIMEOUT_MS = 1_000;

/** The arguments of the requests `startServer` and `startClient`. */
export interface Member {
  readonly workload: WorkloadName;
  readonly slots: number;
  readonly workMs: number;
  readonly tls: TlsMaterial;
  /** Of Flotilla's director, or of a peer's server. */
  readonly address: string;
}

/** The arguments of the request `capacity`, which answers with the calls per second of a closed loop. */
export interface CapacityJob {
  readonly concurrency: number;
  readonly measureMs: number;
  readonly timeoutMs: number;
}

/** The arguments of the request `offer`, which answers with an `EndedCall` for each call. */
export interface OfferJob {
  readonly phases: readonly Phase[];
  readonly timeoutMs: number;
}

/**
 * Uses this much CPU time. Node.js 20 has no CPU clock for a thread, so the loop sums the steps of the monotonic clock, except
 * those in which the thread was descheduled.
 */
export function compute(workMs: number): null {
  let lastMs = performance.now();
  for (let usedMs = 0; usedMs < workMs; ) {
    const nowMs = performance.now();
    if (nowMs - lastMs < DESCHEDULED_MS) usedMs += nowMs - lastMs;
    lastMs = nowMs;
  }
  return null;
}

const DESCHEDULED_MS = 0.1;
