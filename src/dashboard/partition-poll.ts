import { messageOf, waitAtMost } from '../base/index.js';
import type { PartitionsStatus } from '../partitions/index.js';
import type { DashboardSource } from './source.js';

/** Reads the partitioned services for the verdict. A slow read delays no round, and the last result stands in for it. */
export class PartitionPoll {
  services: readonly PartitionsStatus[] = [];
  private readonly source: DashboardSource;
  private reading: Promise<void> | undefined;

  constructor(source: DashboardSource) {
    this.source = source;
  }

  async refresh(): Promise<void> {
    this.reading ??= this.read().finally(() => {
      this.reading = undefined;
    });
    await waitAtMost(this.source.clock, GRACE_MS, this.reading);
  }

  private async read(): Promise<void> {
    const metadata = this.source.metadata();
    if (metadata === undefined) return;
    try {
      const { listPartitionedServices } = await import('../partitions/index.js');
      this.services = await listPartitionedServices(metadata);
    } catch (error) {
      // The section Partitions shows why.
      this.source.logger.debug({ error: messageOf(error) }, 'the dashboard could not read the partitions');
      this.services = [];
    }
  }
}

const GRACE_MS = 250;
