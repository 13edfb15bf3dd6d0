import type { Metadata, MetadataLease } from '../metadata/index.js';
import { Membership, Owners, type OwnersWrite, type Plan, planFor } from '../shards/index.js';
import { SHARDS } from './definition/index.js';
import { type ActorFields, groupsOf, meets, needName, type ShardGroup, type ShardNeed } from './needs.js';
import { Shard, type ShardHost } from './shard.js';
import { type ActorStore, metadataStore } from './store.js';

/**
 * Decides which shards of an actor type a worker keeps. An unready worker keeps those with active actors. A draining worker hands
 * all its shards over, and keeps a borrowed one only for a moment.
 */
export class ShardMembership extends Membership<Shard, ActorFields> {
  readonly store: ActorStore;
  private readonly host: ShardHost;
  /** The needs that have yet to be written, by shard. */
  private readonly unwritten = new Map<number, ShardNeed>();
  /** When the claim on each shard last changed, as far as this worker has seen. */
  private readonly claimedAtMs: number[];
  private hasSurplus = false;

  constructor(host: ShardHost, metadata: Metadata, lease: MetadataLease) {
    super(host, metadata, lease, new Owners(host.settings.prefix, SHARDS));
    this.host = host;
    this.claimedAtMs = new Array<number>(SHARDS).fill(host.worker.clock.nowMs());
    this.store = host.settings.store ?? metadataStore(metadata, host.settings.prefix);
  }

  /** Asks that a shard move to a member that meets `need`. Returns false if there is none. */
  require(shard: number, need: ShardNeed): boolean {
    const { members, notes } = this.owners;
    const isMet = (each: ShardNeed): boolean => [...members.values()].some((member) => meets(member, each));
    if (!isMet(need)) return false;
    const present = notes.get(needName(shard));
    if (present !== undefined && isMet(present)) {
      // After a method was renamed, old and new callers need different owners. Each gets the shard for a while.
      const owner = this.owners.memberOf(shard);
      const ownedMs = this.worker.clock.nowMs() - (this.claimedAtMs[shard] ?? 0);
      if (owner === undefined || !meets(owner, present) || ownedMs < OWNED_MS_MIN) return true;
    }
    this.unwritten.set(shard, need);
    this.wake();
    return true;
  }

  /** Hands a shard over after its running calls, if another member can take it. */
  offer(shard: Shard): void {
    if ([...this.owners.members.keys()].some((member) => member !== this.lease.id)) shard.close();
  }

  onMovable(): void {
    if (this.hasSurplus) this.wake();
  }

  protected fieldsOf(kind: 'member' | 'claim'): ActorFields {
    const { version, methods } = this.host.settings;
    return kind === 'member' ? { version, methods } : { version };
  }

  protected onClaim(number: number, token: number | undefined): Shard | undefined {
    this.claimedAtMs[number] = this.worker.clock.nowMs();
    if (token === undefined) return undefined;
    const shard = new Shard(this.host, this, number, token);
    if (this.wanted.has(number)) this.keepBriefly(shard);
    return shard;
  }

  protected plan(): Plan {
    this.hasSurplus = false;
    // A worker that has recovered keeps its shards until it is a member again.
    const isWithdrawn = !this.isLeaving && (this.isUnready || !this.hasJoined);
    const plans = isWithdrawn ? [] : groupsOf(this.owners).map((group) => this.divide(group));
    if (this.isUnready) this.offerEmptyShards();
    return { claims: plans.flatMap(({ claims }) => claims), isSettled: plans.every(({ isSettled }) => isSettled) };
  }

  /** If a need is not written, the calls that wait for it ask again. */
  protected pendingNotes(): OwnersWrite<ActorFields>[] {
    const notes = [...this.unwritten].map(([shard, need]) => ({ name: needName(shard), fields: need }));
    this.unwritten.clear();
    return notes;
  }

  protected outlastsHandover({ isLingering, isBorrowed }: Shard): boolean {
    return isLingering || isBorrowed;
  }

  /** The time is limited, so that the calls of other workers cannot prolong the drain. */
  private keepBriefly(shard: Shard): void {
    const giveBack = (): void => {
      shard.isBorrowed = false;
      this.wake();
    };
    shard.isBorrowed = true;
    this.worker.clock.setTimer(BORROWED_MS, giveBack, { unref: true });
  }

  private offerEmptyShards(): void {
    for (const shard of this.shards) if (shard?.isOpen === true && shard.actors.size === 0) this.offer(shard);
  }

  /** Gives up this worker's surplus in a group, and returns the shards that it should claim there. */
  private divide({ members, shards }: ShardGroup): Plan {
    const { settings, worker, drainEndMs } = this.host;
    const own = shards.flatMap((number) => this.shards[number] ?? []).filter(({ isOpen }) => isOpen);
    if (this.isLeaving || !members.includes(this.lease.id)) {
      const graceMs = drainEndMs === undefined ? settings.handlerTimeoutMs : drainEndMs - worker.clock.nowMs();
      for (const shard of own) if (!shard.isBorrowed) shard.leave(Math.max(0, graceMs));
      return { claims: [], isSettled: true };
    }
    const owners = shards.map((shard) => this.owners.claims.get(shard)?.lease);
    const { share, claims, isSettled } = planFor(this.lease.id, members, owners);
    // By default, balance is no reason to cut a stream. Shards that already linger come last, and so keep their deadlines.
    const held = own
      .filter(({ streamCount }) => streamCount > 0)
      .sort((a, b) => Number(a.isLingering) - Number(b.isLingering));
    const leaving = new Set(Number.isFinite(settings.streamGraceMs) ? held.slice(share) : []);
    for (const shard of own) {
      if (leaving.has(shard)) shard.leave(settings.streamGraceMs);
      else shard.stay();
    }
    // Idle shards move first, because a running call delays its whole shard.
    const movable = own.filter(({ streamCount }) => streamCount === 0).sort((a, b) => b.busyCount - a.busyCount);
    const kept = share - held.length;
    for (const shard of movable.slice(Math.max(0, kept))) shard.close();
    if (kept < 0) this.hasSurplus = true;
    return { claims: claims.map((index) => shards[index] as number), isSettled };
  }
}

/** Long enough for the calls that wait for a shard to find its owner. */
const OWNED_MS_MIN = 1_000;
/** Several times a client's maximum backoff. */
const BORROWED_MS = 1_000;
