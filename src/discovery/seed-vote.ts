import type { SocketAddress } from '../base/index.js';
import type { ChannelPool } from '../rpc/index.js';
import { anyDirectorAt, type KnownDirector } from './known-director.js';
import { READY } from './probe-race.js';

export interface SeedVote {
  readonly channels: ChannelPool;
  readonly seeds: readonly KnownDirector[];
  /** The cluster that the node has reached first. */
  readonly clusterId: string;
  /** The directors of that cluster, as one of them has listed them. */
  readonly listed: readonly string[];
}

/**
 * Checks the cluster that a new node has reached first, because one of its seeds may be a director that has lost its data, or a
 * stranger at a reused address. Usually the cluster lists most seeds as its directors, which settles it. Otherwise the seeds
 * are probed, until most of them have named it.
 *
 * @returns a seed of another cluster that at least as many seeds belong to
 */
export async function findBetterSeed({
  channels,
  seeds,
  clusterId,
  listed,
}: SeedVote): Promise<KnownDirector | undefined> {
  const ownVotes = (): number =>
    seeds.filter(({ name, cluster }) => cluster === clusterId || listed.includes(name)).length;
  const isSettled = (): boolean => ownVotes() > seeds.length / 2;
  if (isSettled()) return undefined;
  const settled = new AbortController();
  const probe = async (address: SocketAddress): Promise<void> => {
    const options = {
      priority: 'control',
      timeoutMs: TIMEOUT_MS,
      waitForReady: false,
      signal: settled.signal,
    } as const;
    await channels.ask(anyDirectorAt(address), READY, {}, options).catch(() => undefined);
    if (isSettled()) settled.abort();
  };
  await Promise.all(seeds.filter(({ cluster }) => cluster === undefined).map(({ address }) => probe(address)));
  const others = seeds.filter(({ cluster = '' }) => cluster !== '' && cluster !== clusterId);
  return others.find(({ cluster }) => others.filter((each) => each.cluster === cluster).length >= ownVotes());
}

const TIMEOUT_MS = 1_000;
