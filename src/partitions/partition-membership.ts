import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import { Membership, type MembershipHost, Owners, type OwnersWrite, type Plan } from '../shards/index.js';
import { Partition, type PartitionHolder, type PartitionHome } from './partition.js';
import { planPartitions } from './plan.js';
import { type PartitionFields, stateName } from './states.js';
import { agreeOnCount } from './stored-count.js';

export interface MembershipHome extends PartitionHome, Pick<MembershipHost, 'drainEndMs'> {
  /** Set late in a drain, when the remaining partitions move all together. */
  readonly isHurried: boolean;
  /** Set when the worker is about to close. */
  readonly haveCallsEnded: boolean;
  /** @throws FlotillaError `SERVICE_INVALID` if the worker has another count */
  requireCount(clusterCount: number): void;
}

/**
 * Carries out a worker's part of {@link planPartitions}, and publishes the states of its partitions. A draining or unready worker
 * hands them over, but keeps them for as long as no member is left to take them.
 */
export class PartitionMembership extends Membership<Partition, PartitionFields> implements PartitionHolder {
  readonly client: ClusterClient;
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

  protected fieldsOf(): PartitionFields {
    return { count: this.home.settings.count };
  }

  protected onClaim(number: number, token: number | undefined): Partition | undefined {
    if (token === undefined) return undefined;
    const partition = new Partition(this.home, this, number, token);
    // The claim was on its way. The worker would not wait for this partition's hooks before it revokes its lease.
    if (this.home.haveCallsEnded) partition.close();
    return partition;
  }

  protected plan(): Plan {
    const plan = planPartitions(this.lease.id, this.owners);
    const endMs = this.home.isHurried && !this.isLast ? this.home.drainEndMs : undefined;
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

  protected outlastsHandover(): boolean {
    return this.isLast;
  }

  protected override shardsToBorrow(): number[] {
    return super.shardsToBorrow().filter((number) => this.home.failures.byPartition.get(number)?.mayRetry !== false);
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
