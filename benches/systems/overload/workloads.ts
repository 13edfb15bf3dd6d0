import { randomBytes } from 'node:crypto';
import type { Phase } from '../../../src/cli/load/index.js';
import type { LinkPath } from '../snapshot/link.js';
import type { TlsMaterial } from '../types.js';

/** The link between the client and the server in the case `uploads`. */
export const UPLOAD_PATH: LinkPath = { bitsPerSecond: 10e6, queueMs: 50, delayMs: 2, lossRate: 0 };
/** The messages of one upload. They are random, so that no system gains from compression. */
export const UPLOAD_CHUNKS: readonly Buffer[] = Array.from({ length: 3 }, () => randomBytes(40_000));
const UPLOAD_MS = (1_000 * 8 * Buffer.concat(UPLOAD_CHUNKS).length) / UPLOAD_PATH.bitsPerSecond;

/** The bottleneck of each case: how many calls it runs concurrently, and how long one takes. */
export const WORKLOADS = {
  compute: { slots: 1, workMs: 20, title: 'Main thread computes 20 ms' },
  limited: { slots: 4, workMs: 100, title: '4 slots wait 100 ms' },
  pool: { slots: 2, workMs: 50, title: '2 threads compute 50 ms' },
  uploads: { slots: 1, workMs: UPLOAD_MS, title: 'Uploads of 120 kB at 10 Mbit/s' },
  tiers: { slots: 4, workMs: 100, title: '4 slots behind another service' },
  tenants: { slots: 4, workMs: 100, title: '4 slots shared by two tenants' },
} as const;

export type WorkloadName = keyof typeof WORKLOADS;

export const TIMEOUT_MS = 1_000;

export type Tenant = 'heavy' | 'light';

/** The arguments of the requests `startDirector`, `startServer`, `startFront` and `startClient`. */
export interface Member {
  readonly workload: WorkloadName;
  readonly slots: number;
  readonly workMs: number;
  readonly tls: TlsMaterial;
  /** The IP address on which servers listen. */
  readonly host: string;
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
  readonly tenant?: Tenant;
  readonly timeoutMs: number;
}

/**
 * Uses this much CPU time. A thread's CPU clock advances only at the kernel's ticks, so the loop sums the steps of the monotonic
 * clock, except those in which the thread was descheduled.
 */
export function compute(workMs: number): null {
  let lastMs = performance.now();
  for (let usedMs = 0; usedMs < workMs;) {
    const nowMs = performance.now();
    if (nowMs - lastMs < DESCHEDULED_MS) usedMs += nowMs - lastMs;
    lastMs = nowMs;
  }
  return null;
}

const DESCHEDULED_MS = 0.1;
