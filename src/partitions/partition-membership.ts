import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import { Membership, Owners, type OwnersWrite, type Plan } from '../shards/index.js';
import { Partition, type PartitionHolder, type PartitionHome } from './partition.js';
import { planPartitions } from './plan.js';
import { type PartitionFields, stateName } from './states.js';
import { agreeOnCount } from './stored-count.js';

export interface MembershipHome extends PartitionHome {
  /** @throws FlotillaError `SERVICE_INVALID` if the worker has another count */
  requireCount(clusterCount: number): void;
}

/**
 * Carries out a worker's part of {@link planPartitions}, and publishes the states of its partitions. A draining or unready worker
 * hands them over, but keeps them for as long as no member is left to take them.
 */
export class PartitionMembership extends Membership<Partition, PartitionFields> implements PartitionHolder {
  readonly client: ClusterClient;
  /** Resolves after {@link leave}, when the worker has no partition that another could take. */
  readonly handedOver = Promise.withResolvers<void>();
  protected isLeaving = false;
  /** Set when the partitions move all together, and have to be gone by that time. */
  private endMs: number | undefined;
  private readonly home: MembershipHome;

  constructor(home: MembershipHome, client: ClusterClient, lease: MetadataLease) {
    super(home, client.metadata, lease, new Owners(home.settings.prefix, home.settings.count));
    this.home = home;
    this.client = client;
  }

  get partitions(): Partition[] {
    return this.shards.filter((partition) => partition !== undefined);
  }

  /** Whether the worker is draining, and others take its partitions. */
  get isHandingOver(): boolean {
    return this.isLeaving && !this.isLast;
  }

  /** Whether the worker is draining, and no other takes partitions. */
  get isLast(): boolean {
    return this.isLeaving && this.owners.members.size === 0;
  }

  /** Running workers decide before the stored count does, because someone may have deleted that too early. */
  override async load(signal: AbortSignal): Promise<void> {
    await super.load(signal);
    const { members, claims } = this.owners;
    const { settings } = this.home;
    const other = [...members.values(), ...claims.values()].find(({ count }) => count !== settings.count);
    this.home.requireCount(other?.count ?? (await agreeOnCount(this.metadata, settings, signal)));
  }

  leave(): void {
    this.isLeaving = true;
    this.wake();
  }

  /** After {@link leave}, moves the remaining partitions without further delay, so that they are gone at `endMs`. */
  hurry(endMs: number): void {
    this.endMs = endMs;
    this.wake();
  }

  protected fieldsOf(): PartitionFields {
    return { count: this.home.settings.count };
  }

  protected onClaim(number: number, token: number | undefined): Partition | undefined {
    return token === undefined ? undefined : new Partition(this.home, this, number, token);
  }

  protected plan(): Plan {
    const plan = planPartitions(this.lease.id, this.owners);
    const endMs = this.isLast ? undefined : this.endMs;
    for (const partition of this.partitions) {
      if (endMs !== undefined || plan.moves.includes(partition.number)) partition.leave(endMs);
      else partition.calls.stay();
    }
    return this.isUnready ? { claims: [], isSettled: true } : plan;
  }

  protected pendingNotes(): OwnersWrite<PartitionFields>[] {
    const wanted = this.wantedNotes();
    const { notes } = this.owners;
    const writes: OwnersWrite<PartitionFields>[] = [];
    for (const [name, fields] of wanted) if (notes.get(name)?.state !== fields.state) writes.push({ name, fields });
    for (const [name, { lease }] of notes) {
      if (lease === this.lease.id && !wanted.has(name)) writes.push({ name, fields: undefined });
    }
    return writes;
  }

  protected hasLeft(): boolean {
    if (this.isLast) this.handedOver.resolve();
    return this.partitions.every(({ isReleased }) => isReleased);
  }

  private wantedNotes(): Map<string, PartitionFields> {
    const { id: lease } = this.lease;
    const wanted = new Map<string, PartitionFields>();
    for (const [number, { error, mayRetry, mayReturn }] of this.home.failures.byPartition) {
      const isTaken = (this.owners.claims.get(number)?.lease ?? lease) !== lease;
      if (!(isTaken ? mayReturn : mayRetry)) wanted.set(stateName(number, lease), { state: 'failed', error });
    }
    for (const { number, opened, calls } of this.partitions) {
      if (opened !== undefined) wanted.set(stateName(number, lease), { state: calls.isBusy ? 'busy' : 'open' });
    }
    return wanted;
  }
}
