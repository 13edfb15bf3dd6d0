import { formatAddress, type NodeId, RpcError, type SocketAddress, sample, waitAtMost } from '../base/index.js';
import { type GossipSettings, gossipNodeOptions } from '../config/index.js';
import { GossipNode, Keyring, type NodeAddress } from '../gossip/index.js';
import type { NodeRuntime } from '../node/index.js';
import type { WorkerLiveness } from '../registry/index.js';
import type { ChannelPool } from '../rpc/index.js';
import type { GossipKeySet } from './keys/gossip-keys.js';

export interface DirectorGossipDependencies {
  readonly runtime: NodeRuntime;
  /** The director's port, as far as gossip may use it. */
  readonly endpoint: Pick<NodeRuntime['endpoint'], 'datagrams'>;
  readonly address: SocketAddress;
  readonly clusterId: string;
  readonly channels: ChannelPool;
  readonly settings: GossipSettings;
  /** Returns the known addresses of the other directors. */
  readonly others: () => readonly SocketAddress[];
  /** Returns the registered workers. */
  readonly workers: () => readonly NodeAddress[];
  readonly liveness: WorkerLiveness;
  readonly knowsDenied: () => boolean;
  /** Called when gossip finds a director, with its address. */
  readonly onDirector: (id: NodeId, address: SocketAddress) => void;
}

/** Runs this director's gossip, from when the cluster has gossip keys until the director closes. */
export class DirectorGossip {
  private readonly deps: DirectorGossipDependencies;
  private gossip: GossipNode | undefined;
  private readonly startedOrClosed = Promise.withResolvers<void>();
  private isClosed = false;

  constructor(deps: DirectorGossipDependencies) {
    this.deps = deps;
  }

  /** The gossip node, or `undefined` before the cluster has keys. */
  get node(): GossipNode | undefined {
    return this.gossip;
  }

  /** Resolves with the gossip node when there is one, or with `undefined` when the director closes before that. */
  async started(): Promise<GossipNode | undefined> {
    if (this.gossip === undefined) await this.startedOrClosed.promise;
    return this.gossip;
  }

  /** Called with the first keys and after each change. */
  useKeys({ version, keys }: GossipKeySet): void {
    if (this.isClosed) return;
    if (this.gossip === undefined) this.start(keys);
    else this.gossip.keyring.replace(keys);
    this.deps.runtime.logger.debug({ version, keys: keys.length }, 'gossip keys');
  }

  /**
   * Joins the gossip of the other directors, and of some workers. Call it again when addresses of directors may have changed:
   * when all directors have moved, no worker knows where they are, but they still know the workers.
   */
  join(): void {
    const { others, runtime } = this.deps;
    const seeds = others();
    if (this.gossip === undefined) return;
    this.gossip.meet(this.workersToJoin(this.gossip));
    if (seeds.length === 0) return;
    this.gossip.join(seeds, { timeoutMs: 0 }).catch((error: unknown) => {
      runtime.logger.debug(
        { error: RpcError.from(error).message, seeds: seeds.map(formatAddress) },
        'gossip not joined',
      );
    });
  }

  /**
   * Announces that this director is leaving. Members that have not received this after `timeoutMs` detect it by
   * probing.
   */
  async leave(timeoutMs: number): Promise<void> {
    await waitAtMost(this.deps.runtime.clock, Math.max(0, timeoutMs), this.gossip?.leave());
  }

  close(): void {
    this.isClosed = true;
    this.gossip?.close();
    this.startedOrClosed.resolve();
  }

  private start(keys: readonly Uint8Array[]): void {
    const { runtime, address, clusterId, channels, settings, liveness, onDirector } = this.deps;
    this.gossip = new GossipNode({
      ...runtime,
      endpoint: this.deps.endpoint,
      id: runtime.identity.id,
      role: 'director',
      address,
      channels,
      knowsDenied: this.deps.knowsDenied,
      keyring: new Keyring(clusterId, keys),
      ...gossipNodeOptions(settings),
    });
    this.gossip.onEvent((event) => {
      if (!('member' in event) || event.member.role !== 'director') return;
      if (event.type === 'joined' || event.type === 'recovered') onDirector(event.member.id, event.member.address);
    });
    this.gossip.vouchFor((id) => liveness.isBusy(id));
    liveness.follow(this.gossip);
    this.join();
    this.startedOrClosed.resolve();
  }

  /** A sample of the registered workers that gossip does not consider alive. They spread the news to the others. */
  private workersToJoin(gossip: GossipNode): NodeAddress[] {
    const { workers, runtime } = this.deps;
    const unknown = workers().filter(({ id }) => gossip.member(id)?.state !== 'alive');
    return sample(unknown, JOINED_WORKERS_MAX, runtime.random);
  }
}

/** A sample of three tolerates one or two failed workers. */
const JOINED_WORKERS_MAX = 3;
