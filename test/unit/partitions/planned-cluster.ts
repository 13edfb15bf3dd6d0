import { Prng } from '../../../src/base/index.js';
import { planPartitions } from '../../../src/partitions/plan.js';
import { type PartitionFields, stateName } from '../../../src/partitions/states.js';
import { type OwnerRecord, Owners } from '../../../src/shards/index.js';

/** Workers that only carry out `planPartitions`, in a random order and at random speeds. A worker is named by its lease. */
export class PlannedCluster {
  readonly owners: Owners<PartitionFields>;
  private readonly random: Prng;
  private readonly leases = new Set<number>();

  constructor(count: number, seed: number) {
    this.owners = new Owners('', count);
    this.random = new Prng(`plan ${seed}`);
  }

  /** Returns the new worker. */
  join(): number {
    const { members } = this.owners;
    // Lease ids do not follow the workers' age.
    let lease = 1 + this.random.int(1_000_000);
    while (this.leases.has(lease)) lease += 1;
    this.leases.add(lease);
    members.set(lease, this.record(lease));
    return lease;
  }

  /** Begins a drain. */
  leave(worker: number): void {
    this.owners.members.delete(worker);
  }

  /** The number of partitions of each member. */
  counts(): number[] {
    const { members, claims } = this.owners;
    const owned = Map.groupBy(claims.values(), ({ lease }) => lease);
    return [...members.keys()].map((member) => owned.get(member)?.length ?? 0);
  }

  /** Runs until no worker has anything to do, and returns the number of claims. */
  settle(): number {
    const { members, claims, shardCount } = this.owners;
    let claimCount = 0;
    const running = () => [...new Set([...members.keys(), ...claims.values().map(({ lease }) => lease)])];
    for (let active = running(); active.length > 0;) {
      const [worker] = active.splice(this.random.int(active.length), 1);
      const sizeBefore = claims.size;
      if (!this.step(worker as number)) continue;
      claimCount += Math.max(0, claims.size - sizeBefore);
      if (claimCount > 10 * shardCount) throw new Error('the plan does not settle');
      active = running();
    }
    return claimCount;
  }

  /** Lets a worker make one of its possible writes. Returns false if there is none. */
  private step(worker: number): boolean {
    const { claims, notes } = this.owners;
    const plan = planPartitions(worker, this.owners);
    const isOwn = (shard: number): boolean => claims.get(shard)?.lease === worker;
    const opening = [...claims.keys()].filter((shard) => isOwn(shard) && !notes.has(stateName(shard, worker)));
    const claim = (shard: number) => claims.set(shard, this.record(worker));
    const open = (shard: number) =>
      notes.set(stateName(shard, worker), { ...this.record(worker), shard, state: 'open' });
    const release = (shard: number) => [claims.delete(shard), notes.delete(stateName(shard, worker))];
    const writes = [
      { shards: plan.claims, write: claim },
      { shards: opening, write: open },
      { shards: plan.moves.filter(isOwn), write: release },
    ].filter(({ shards }) => shards.length > 0);
    const chosen = writes[this.random.int(Math.max(1, writes.length))];
    if (chosen === undefined) return false;
    for (const shard of chosen.shards.slice(0, 1 + this.random.int(64))) chosen.write(shard);
    return true;
  }

  private record(lease: number): OwnerRecord {
    this.owners.revision += 1;
    return { key: '', lease, createRevision: this.owners.revision, worker: `w${lease}` };
  }
}
