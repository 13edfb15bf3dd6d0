import { hashId } from '../base/index.js';
import type { Metadata, MetadataLease } from '../metadata/index.js';
import type { ScheduleDefinition } from './definition.js';
import { type ScheduleSnapshot, ScheduleStore } from './schedule-store.js';
import { keysOf } from './state.js';

/**
 * A worker's part in deciding who competes for a frequent schedule. Each owner has a leased key, and a worker is an owner unless
 * two keys sort before its own. With two owners, one crash delays no run. The order differs for each schedule, which spreads them.
 */
export class Ownership {
  private readonly name: string;
  private readonly leaseMs: number;
  private readonly key: string;
  private lease: MetadataLease | undefined;
  /** Until then, this worker only fills a vacancy. Otherwise the keys that a crash loop leaves behind would displace both owners. */
  private newUntilMs: number | undefined;

  constructor(schedule: ScheduleDefinition, workerId: string) {
    this.name = schedule.name;
    this.leaseMs = Math.min(schedule.leaseMs, LEASE_MS_MAX);
    const rank = hashId(`${schedule.name} ${workerId}`).toString(16).padStart(8, '0');
    this.key = `${keysOf(schedule.name).owners}${rank}-${workerId}`;
  }

  /** Makes this worker an owner and returns true. If there are enough owners, it waits for a change and returns false. */
  async acquire(metadata: Metadata, { owners, revision }: ScheduleSnapshot, signal: AbortSignal): Promise<boolean> {
    const nowMs = metadata.clock.wallMs();
    this.newUntilMs ??= nowMs + this.leaseMs;
    const isNew = nowMs < this.newUntilMs && !owners.includes(this.key);
    const ahead = owners.filter((key) => isNew || key < this.key).slice(0, OWNERS);
    if (ahead.length === OWNERS) {
      this.release();
      const untilMs = isNew ? this.newUntilMs : Number.POSITIVE_INFINITY;
      await new ScheduleStore(metadata, this.name).changed({ anyOwnerOf: ahead }, revision, untilMs, signal);
      return false;
    }
    if (this.lease?.isHeld === true && owners.includes(this.key)) return true;
    if (this.lease?.isHeld !== true) this.lease = await metadata.lease(this.leaseMs);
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
/** A long `leaseMs` protects a run. An owner that loses its lease loses no work, whereas a dead one keeps others from competing. */
const LEASE_MS_MAX = 10_000;
