import { type Clock, formatAddress, type Logger, type SocketAddress } from '../base/index.js';
import type { ClusterCheck } from '../rpc/index.js';
import type { KnownDirector } from './known-director.js';

export interface OwnClusterDependencies {
  readonly directorAt: (name: string) => KnownDirector | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The cluster that a node belongs to: that of the first director that it has reached. All its connections to directors are
 * checked against it. A restore, a recovery and the restart of an in-memory cluster change the id, so it also names the history.
 */
export class OwnCluster implements ClusterCheck {
  id: string | undefined;
  private readonly deps: OwnClusterDependencies;

  constructor(deps: OwnClusterDependencies) {
    this.deps = deps;
  }

  accepts(address: SocketAddress, cluster: string): boolean {
    const { directorAt, clock, logger } = this.deps;
    if (cluster !== '') this.id ??= cluster;
    const isAccepted = cluster === '' || cluster === this.id;
    const director = directorAt(formatAddress(address));
    if (director === undefined) return isAccepted;
    if (!isAccepted && director.cluster !== cluster) {
      logger.warn({ director: director.name, cluster, ownCluster: this.id }, 'a director belongs to another cluster');
    }
    director.cluster = cluster;
    director.clusterNamedMs = clock.nowMs();
    return isAccepted;
  }

  /** Whether `director` belongs to this cluster and has sent anything since `sinceMs`, even if it is too slow to answer. */
  isOwnAndAlive(director: KnownDirector, sinceMs: number): boolean {
    if (director.cluster !== this.id) return false;
    return director.clusterNamedMs >= sinceMs || (director.isConnected && director.channel.heardMs > sinceMs);
  }

  /** Whether `director` has answered for another cluster since `sinceMs`. */
  isForeign({ cluster, clusterNamedMs }: KnownDirector, sinceMs: number): boolean {
    return clusterNamedMs >= sinceMs && cluster !== '' && cluster !== this.id;
  }
}
