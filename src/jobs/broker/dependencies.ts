import type { Clock, Logger, Random } from '../../base/index.js';
import type { OutlierOptions } from '../../client/index.js';
import type { MetadataStore, RequestGuard } from '../../metadata/index.js';
import type { RegistryStore, WorkerLiveness } from '../../registry/index.js';
import type { AccessPolicy, ChannelPool } from '../../rpc/index.js';

/** What the broker uses of the leading director. */
export interface BrokerDependencies {
  readonly metadata: MetadataStore;
  readonly guard: RequestGuard;
  readonly access: AccessPolicy;
  readonly registry: RegistryStore;
  readonly liveness: WorkerLiveness;
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The director's options `outlier`. */
  readonly outlier: OutlierOptions;
  /** The option `metadata.jobBytesMax`. */
  readonly bytesMax: number;
  /** Receives the jobs' part of the queue gauges, every second while any job is due or running. */
  reportQueues(rows: readonly QueueRow[]): void;
}

export interface QueueRow {
  readonly method: string;
  /** What the filter of these jobs requires, as `name=value`. */
  readonly tags: readonly string[];
  /** Their submitter, whose share of the series they use. */
  readonly certificate: string;
  readonly waiting: number;
  readonly oldestWaitMs: number;
  readonly busySlots: number;
  /** How many of the method's jobs one worker runs concurrently, if that is fewer than its calls. */
  readonly jobsPerWorker: number | undefined;
}
