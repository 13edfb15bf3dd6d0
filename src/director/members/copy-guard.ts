import { ClusterService, type ClusterStatus } from '../../admin/index.js';
import {
  Backoff,
  type Clock,
  FlotillaError,
  type NodeId,
  type Random,
  type SocketAddress,
  sameAddress,
} from '../../base/index.js';
import type { BackoffSettings } from '../../config/index.js';
import { type ChannelPool, methodRef } from '../../rpc/index.js';
import { askDirector } from './director-search.js';

export interface CopyGuardDependencies {
  /** This director. */
  readonly node: NodeId;
  readonly clusterId: string;
  /** The address that this process has bound, so no other process can run there. */
  readonly boundAddress: SocketAddress;
  /** This director's address according to its data directory; `undefined` if that is new, and so has no copy. */
  readonly storedAddress: SocketAddress | undefined;
  readonly startedAtMs: number;
  readonly channels: Pick<ChannelPool, 'ask'>;
  readonly reconnect: BackoffSettings;
  readonly clock: Clock;
  readonly random: Random;
  /** Aborted when the director stops serving. */
  readonly ending: AbortSignal;
  /** Stops this director. */
  readonly onFailed: (error: FlotillaError) => void;
}

/** Stops a director if an older process runs with a copy of its data directory: the two could vote twice in a term. */
export class CopyGuard {
  private readonly deps: CopyGuardDependencies;

  constructor(deps: CopyGuardDependencies) {
    this.deps = deps;
  }

  /**
   * Looks for a copy at the stored address until `published` resolves. Publishing checks the current address, but needs
   * the leader, and a copy that leads never contacts this process.
   */
  async watchUntil(published: Promise<void>): Promise<void> {
    const { storedAddress: address, boundAddress, reconnect, ending } = this.deps;
    if (address === undefined || sameAddress(address, boundAddress)) return;
    let isPublished = false;
    void published.then(() => {
      isPublished = true;
    });
    const backoff = new Backoff(this.deps, reconnect);
    while (!isPublished && !ending.aborted && (await this.check(address))) await backoff.wait(ending);
  }

  /** Looks for a copy at an address that this director has had. Resolves to whether the director may continue. */
  async check(address: SocketAddress): Promise<boolean> {
    const { node, boundAddress, ending, onFailed } = this.deps;
    const other = sameAddress(address, boundAddress) ? undefined : await this.olderCopyAt(address);
    if (other === undefined) return true;
    const message = `director ${node} is running at ${other.address} with a copy of this data directory; keep only that one`;
    if (!ending.aborted) onFailed(new FlotillaError('DATA_DIR_LOCKED', message));
    return false;
  }

  /** The address may also lead to another cluster, or to this process. */
  private async olderCopyAt(address: SocketAddress): Promise<ClusterStatus | undefined> {
    const { node, clusterId, startedAtMs, channels, clock } = this.deps;
    // A late reply makes an older copy look no older than this process.
    for (let asked = 0; asked < ASKS_MAX; asked += 1) {
      const reply = askDirector(channels, { id: node, address }, STATUS, {});
      const other = (await reply.catch(() => undefined)) as ClusterStatus | undefined;
      if (other?.clusterId !== clusterId) return undefined;
      if (other.uptimeMs > clock.nowMs() - startedAtMs) return other;
    }
    return undefined;
  }
}

const STATUS = methodRef(ClusterService, 'status');
const ASKS_MAX = 3;
