import { Listeners, type NodeId, type SocketAddress, sameAddress } from '../../base/index.js';
import type { ClusterMember, GossipNode } from '../../gossip/index.js';
import type { RegistryStore } from './registry-store.js';

type Gossip = Pick<GossipNode, 'member' | 'onEvent'>;

interface Registered {
  readonly instance: string;
  readonly address: SocketAddress;
}

/** The workers whose leases have not expired, but which gossip doubts. */
export interface Doubted {
  readonly suspected: readonly NodeId[];
  readonly failed: readonly NodeId[];
}

/**
 * What gossip says about the workers. Clients learn it by their watches, and avoid doubted workers even while their
 * leases hold. Without gossip no worker is doubted.
 */
export class WorkerLiveness {
  private readonly registrations = new Map<NodeId, Registered>();
  private readonly doubts = new Map<NodeId, 'suspected' | 'failed'>();
  private readonly listeners = new Listeners();
  private gossip: Gossip | undefined;
  private stopListening: () => void = () => undefined;
  private lastDoubted: Doubted = { suspected: [], failed: [] };

  get doubted(): Doubted {
    return this.lastDoubted;
  }

  of(id: NodeId): 'alive' | 'suspected' | 'failed' {
    return this.doubts.get(id) ?? 'alive';
  }

  /** Follows this member of the gossip from now on, instead of the one before. */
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

  /** Called when a worker has registered. Doubts about an earlier process of the worker do not apply to this one. */
  registered({ id, instance, address }: Registered & { readonly id: NodeId }): void {
    const before = this.registrations.get(id);
    this.registrations.set(id, { instance, address });
    if (before === undefined) this.ask(id);
    else if (before.instance !== instance) this.setDoubt(id, undefined);
  }

  /** Called when a registration has ended. */
  removed(id: NodeId): void {
    this.registrations.delete(id);
    this.setDoubt(id, undefined);
  }

  /** Calls `listener` after each change. Returns a function that stops that. */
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
    // Gossip has not heard of the worker's new address yet, so what it says is about the process before.
    if (!sameAddress(registered, address)) return;
    if (state === 'suspect') this.setDoubt(id, 'suspected');
    else this.setDoubt(id, state === 'dead' ? 'failed' : undefined);
  }

  private setDoubt(id: NodeId, doubt: 'suspected' | 'failed' | undefined): void {
    if (this.doubts.get(id) === doubt) return;
    if (doubt === undefined) this.doubts.delete(id);
    else this.doubts.set(id, doubt);
    this.lastDoubted = { suspected: this.ids('suspected'), failed: this.ids('failed') };
    this.listeners.emit();
  }

  private ids(liveness: 'suspected' | 'failed'): NodeId[] {
    return [...this.doubts].filter(([, found]) => found === liveness).map(([id]) => id);
  }
}
