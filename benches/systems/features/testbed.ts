import type { Entries } from '../flotilla/entries.js';

/** A running system that several cases measure. It starts for the first of them, and stops after the last. */
export class Testbed<System> {
  private readonly launch: Launch<System>;
  private readonly findPrograms: () => unknown;
  private readonly cleanup = new AsyncDisposableStack();
  private started: Promise<System> | undefined;
  private checked: Promise<unknown> | undefined;

  constructor(launch: Launch<System>, findPrograms: () => unknown = () => {}) {
    this.launch = launch;
    this.findPrograms = findPrograms;
  }

  /** Rejects with the reason for skipping the system if a program is missing. */
  checkPrograms(): Promise<unknown> {
    this.checked ??= Promise.try(this.findPrograms);
    return this.checked;
  }

  /** The side of a comparison that runs `measure` on this system. */
  side(measure: (system: System, round: Round) => Promise<Sample>): Side {
    return {
      testbed: this,
      measure: async (round) => {
        this.started ??= this.launch(this.cleanup, round);
        return measure(await this.started, round);
      },
    };
  }

  stop(): Promise<void> {
    return this.cleanup.disposeAsync();
  }
}

/** Starts a system, and adds to `cleanup` whatever must be stopped or removed, also if the start fails. */
type Launch<System> = (cleanup: AsyncDisposableStack, run: Pick<Round, 'entries' | 'smoke'>) => Promise<System>;

export interface Side {
  readonly testbed: Pick<Testbed<unknown>, 'checkPrograms' | 'stop'>;
  measure(round: Round): Promise<Sample>;
}

export interface Round {
  readonly warmupMs: number;
  readonly measureMs: number;
  readonly entries: Entries;
  readonly smoke: boolean;
}

export type Sample = Partial<Record<Metric, number | undefined>>;
export type Metric = keyof typeof UNITS;

/** The CPU times are per call, message or run. `servingCpuUs` is that of the front, or else of the workers with their pools. */
export const UNITS = {
  opsPerS: 'ops/s',
  messagesPerS: 'messages/s',
  throughput: 'MB/s',
  servingCpuUs: 'us',
  cpuUs: 'us',
  p50Ms: 'ms',
} as const;
