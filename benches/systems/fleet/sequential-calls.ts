import { type Clock, pause } from '../../../src/base/index.js';
import { Thumbnails } from './application.js';
import type { MeteredClient } from './metered-client.js';

/** What a client has done since it started. */
export interface ClientCounts extends Pick<MeteredClient, 'connectionsPeak' | 'handshakes' | 'registryBytes'> {
  readonly calls: number;
  readonly failedCalls: number;
  readonly firstError: string | undefined;
  readonly knownWorkers: number;
}

/** Keeps one call of a client in flight. */
export class SequentialCalls {
  private readonly metered: MeteredClient;
  private readonly running: Promise<void>;
  private calls = 0;
  private failedCalls = 0;
  private firstError: string | undefined;
  private isStopped = false;

  constructor(metered: MeteredClient, clock: Clock) {
    this.metered = metered;
    this.running = this.run(clock);
  }

  async counts(): Promise<ClientCounts> {
    const { calls, failedCalls, firstError } = this;
    const { client, connectionsPeak, handshakes, registryBytes } = this.metered;
    const knownWorkers = client.registry.workerCount();
    return { calls, failedCalls, firstError, knownWorkers, connectionsPeak, handshakes, registryBytes };
  }

  stopCalls(): Promise<void> {
    this.isStopped = true;
    return this.running;
  }

  private async run(clock: Clock): Promise<void> {
    const thumbnails = this.metered.client.service(Thumbnails);
    while (!this.isStopped) {
      this.calls += 1;
      try {
        await thumbnails.resize(CALL_MS);
      } catch (error) {
        this.failedCalls += 1;
        this.firstError ??= String(error);
        // A loop of calls that fail immediately would keep simulated time from advancing.
        await pause(clock, CALL_MS);
      }
    }
  }
}

const CALL_MS = 250;
