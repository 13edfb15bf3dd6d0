import { setTimeout as sleep } from 'node:timers/promises';
import { machineMs } from '../../harness/child.js';
import type { ProbeState } from './messages.js';

/** A request that takes longer has failed. */
export const PROBE_TIMEOUT_MS = 2_000;
export const PROBE_PAUSE_MS = 500;

/** Repeats a request, one at a time, so that a slow cluster gets no additional load. */
export class Probe {
  state: ProbeState = { failures: 0 };
  private readonly request: () => Promise<unknown>;

  constructor(request: () => Promise<unknown>) {
    this.request = request;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const startedAtMs = machineMs();
      try {
        await this.request();
        this.state = { failures: this.state.failures, latest: { startedAtMs } };
      } catch (error) {
        this.state = { failures: this.state.failures + 1, latest: { startedAtMs, error: String(error) } };
      }
      await sleep(PROBE_PAUSE_MS);
    }
  }
}
