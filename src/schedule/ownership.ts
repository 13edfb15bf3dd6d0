import { hashId } from '../base/index.js';
import type { Metadata, MetadataLease } from '../metadata/index.js';
import type { ScheduleDefinition } from './definition.js';
import type { ScheduleSnapshot } from './schedule-store.js';
import { keysOf } from './state.js';

/**
 * A worker's part in deciding who competes for a frequent schedule. Each owner has a leased key, and a worker is an owner unless
 * two keys sort before its own. With two owners, one crash delays no run. The order differs for each schedule, which spreads them.
 */
export class Ownership {
  private readonly schedule: ScheduleDefinition;
  private readonly key: string;
  private lease: MetadataLease | undefined;

  constructor(schedule: ScheduleDefinition, workerId: string) {
    this.schedule = schedule;
    const rank = hashId(`${schedule.name} ${workerId}`).toString(16).padStart(8, '0');
    this.key = `${keysOf(schedule.name).owners}${rank}-${workerId}`;
  }

  /** Makes this worker an owner and returns true. If there are enough owners, it waits until one has left and returns false. */
  async acquire(metadata: Metadata, { owners, revision }: ScheduleSnapshot, signal: AbortSignal): Promise<boolean> {
    const ahead = owners.filter((key) => key < this.key).slice(0, OWNERS);
    if (ahead.length === OWNERS) {
      this.release();
      const options = { fromRevision: revision + 1, signal, waitForRoom: true };
      const changes = metadata.watch({ prefix: keysOf(this.schedule.name).owners }, options);
      for await (const { key } of changes) if (ahead.includes(key)) break;
      return false;
    }
    if (this.lease?.isHeld === true && owners.includes(this.key)) return true;
    if (this.lease?.isHeld !== true) this.lease = await metadata.lease(this.schedule.leaseMs);
    await metadata.put(this.key, '', { lease: this.lease, signal });
    return true;
  }

  /** A lease that cannot be revoked expires. */
  release(): void {
    this.lease?.revoke().catch(() => undefined);
    this.lease = undefined;
  }
}

const OWNERS = 2;
