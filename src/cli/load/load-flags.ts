import type { SweepLoads } from '../input/flags.js';
import type { ConnectFlags } from '../input/shared-options.js';
import type { Threshold } from './thresholds.js';

/** The flags of `flotilla loadtest`. */
export interface LoadFlags extends ConnectFlags {
  readonly concurrency?: number;
  /** In seconds. Infinite if only `calls` ends the test. */
  readonly duration: number;
  readonly calls?: number;
  /** In seconds. */
  readonly warmup?: number;
  readonly rate?: number;
  readonly sweep?: SweepLoads;
  readonly payload: number;
  readonly input?: string;
  readonly inputFile?: string;
  readonly messages?: number;
  readonly script?: string;
  readonly threshold?: readonly Threshold[];
  readonly report?: string;
  readonly filter?: string;
  readonly timeout: number;
  /** Whether the user or `--sweep` has set the timeout. Only then does it apply to streams of replies. */
  readonly hasTimeout: boolean;
}
