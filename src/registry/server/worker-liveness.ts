import { Listeners, type NodeId, type SocketAddress, sameAddress } from '../../base/index.js';
import type { ClusterMember, GossipNode } from '../../gossip/index.js';
import { ChangeLog } from './change-log.js';
import type { RegistryStore } from './registry-store.js';

type Gossip = Pick<GossipNode, 'member' | 'onEvent'>;

interface Registered {
  readonly instance: string;
  readonly address: SocketAddress;
}

/** The workers whose leases have not expired, but which gossip considers suspected or failed. */
export interface UnhealthyWorkers {
  readonly suspected: readonly NodeId[];
  readonly failed: readonly NodeId[];
  /**
   * Workers whose event loop is blocked by a handler; missing when there are none. They count as suspected, and never
   * as failed.
   */
  readonly busy?: readonly { readonly id: NodeId; readonly methods: readonly number[] }[];
}

/** The current state of the workers whose liveness has changed. */
export interface LivenessChanges extends UnhealthyWorkers {
  readonly alive: readonly NodeId[];
}

/**
 * The gossip state of the workers, and which of them are busy. Clients receive it through their watches, and avoid
 * suspected or failed workers even while their leases are valid. Without gossip, no worker is suspected.
 */
export class WorkerLiveness {
  private readonly registrations = new Map<NodeId, Registered>();
  private readonly states = new Map<NodeId, 'suspected' | 'failed'>();
  private readonly busy = new Map<NodeId, readonly number[]>();
  private readonly listeners = new Listeners();
  private gossip: Gossip | undefined;
  private stopListening: () => void = () => undefined;
  private readonly log = new ChangeLog<{ readonly revision: number; readonly id: NodeId }>();
  private lastUnhealthy: UnhealthyWorkers | undefined;

  get unhealthy(): UnhealthyWorkers {
    this.lastUnhealthy ??= this.unhealthyAmong([...new Set([...this.states.keys(), ...this.busy.keys()])]);
    return this.lastUnhealthy;
  }

  /** The number of changes so far. It is unrelated to the revisions of the registry. */
  get revision(): number {
    return this.log.revision;
  }

  /** Returns `undefined` if the revision is too old. Removed workers are omitted, because clients forget their state. */
  changesAfter(revision: number): LivenessChanges | undefined {
    const changes = this.log.after(revision);
    if (changes === undefined) return undefined;
    const ids = [...new Set(changes.map(({ id }) => id))].filter((id) => this.registrations.has(id));
    return { alive: ids.filter((id) => this.of(id) === 'alive' && !this.isBusy(id)), ...this.unhealthyAmong(ids) };
  }

  of(id: NodeId): 'alive' | 'suspected' | 'failed' {
    return this.states.get(id) ?? 'alive';
  }

  isBusy(id: NodeId): boolean {
    return this.busy.has(id);
  }

  /** The number of registered workers in each state. A busy worker misses probes, so its gossip state is ignored. */
  counts(): Record<'alive' | 'busy' | 'suspected' | 'failed', number> {
    const counts = { alive: 0, busy: 0, suspected: 0, failed: 0 };
    for (const id of this.registrations.keys()) counts[this.isBusy(id) ? 'busy' : this.of(id)] += 1;
    return counts;
  }

  /** @param methods those with a running handler, as indexes into the worker's record; `undefined` when it is not busy */
  setBusy(id: NodeId, methods: readonly number[] | undefined): void {
    if (this.busy.get(id)?.join() === methods?.join()) return;
    if (methods === undefined) this.busy.delete(id);
    else this.busy.set(id, methods);
    this.publish(id);
  }

  /** Follows this gossip member from now on, instead of the previous one. */
  follow(gossip: Gossip): void {
    this.stopListening();
    this.gossip = gossip;
    this.stopListening = gossip.onEvent((event) => {
      if ('member' in event) this.onMember(event.member);
    });
    for (const id of this.registrations.keys()) this.ask(id);
  }

  /** Follows the registrations, for as long as the registry is open. */
  followRegistry(registry: Pick<RegistryStore, 'snapshot' | 'watch' | 'revision'>): void {
    for (const worker of registry.snapshot().workers) this.registered(worker);
    registry.watch(registry.revision, (change) => {
      if (change.type === 'put') this.registered(change.worker);
      else this.removed(change.id);
    });
  }

  /** Called when a worker has registered. Suspicion of an earlier process of the worker does not apply to this one. */
  registered({ id, instance, address }: Registered & { readonly id: NodeId }): void {
    const before = this.registrations.get(id);
    this.registrations.set(id, { instance, address });
    if (before === undefined) this.ask(id);
    else if (before.instance !== instance) this.forget(id);
  }

  /** Called when a registration has ended. */
  removed(id: NodeId): void {
    this.registrations.delete(id);
    this.forget(id);
  }

  /** Calls `listener` after each change. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  close(): void {
    this.stopListening();
    this.listeners.clear();
  }

  private ask(id: NodeId): void {
    const member = this.gossip?.member(id);
    if (member !== undefined) this.onMember(member);
  }

  private onMember({ id, role, state, address }: ClusterMember): void {
    const registered = this.registrations.get(id)?.address;
    // Only registered workers count: gossip remembers others for a day, and any member can invent thousands.
    if (role !== 'worker' || registered === undefined) return;
    // Gossip does not know the worker's new address yet, so its state refers to the previous process.
    if (!sameAddress(registered, address)) return;
    if (state === 'suspect') this.setState(id, 'suspected');
    else this.setState(id, state === 'dead' ? 'failed' : undefined);
  }

  private setState(id: NodeId, state: 'suspected' | 'failed' | undefined): void {
    if (this.states.get(id) === state) return;
    if (state === undefined) this.states.delete(id);
    else this.states.set(id, state);
    this.publish(id);
  }

  private forget(id: NodeId): void {
    this.setBusy(id, undefined);
    this.setState(id, undefined);
  }

  private publish(id: NodeId): void {
    this.log.append({ revision: this.revision + 1, id });
    this.lastUnhealthy = undefined;
    this.listeners.emit();
  }

  private unhealthyAmong(ids: readonly NodeId[]): UnhealthyWorkers {
    const suspected = ids.filter((id) => this.isBusy(id) || this.of(id) === 'suspected');
    const failed = ids.filter((id) => !this.isBusy(id) && this.of(id) === 'failed');
    const busy = suspected.filter((id) => this.isBusy(id)).map((id) => ({ id, methods: this.busy.get(id) ?? [] }));
    return busy.length === 0 ? { suspected, failed } : { busy, suspected, failed };
  }
}
