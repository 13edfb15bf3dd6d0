import type { Clock } from '../../../src/base/index.js';
import type { Pod } from './application.js';
import type { DirectorCounts } from './director-counts.js';
import type { ClientCounts } from './sequential-calls.js';

/** A cluster on which the deploy scenario runs, simulated or made of processes. */
export interface Fleet {
  readonly clock: Clock;
  readonly directors: readonly FleetDirector[];
  /** Resolves when the worker is registered. */
  startWorker(pod: Pod): Promise<FleetWorker>;
  /** Starts a client that makes one call at a time. */
  startClient(): Promise<FleetClient>;
}

export interface FleetDirector {
  counts(): Promise<DirectorCounts>;
  kill(): void;
}

export interface FleetWorker {
  /** How often the worker has registered. It registers again when it has lost its lease. */
  registrations(): Promise<number>;
  drain(): Promise<void>;
}

export interface FleetClient {
  counts(): Promise<ClientCounts>;
  /** Resolves when the last call has ended. */
  stopCalls(): Promise<void>;
}
