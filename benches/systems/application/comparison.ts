import type { Row } from '../../harness/row.js';
import type { ChartedFigure } from '../../harness/suite.js';
import { TRANSPORTS } from '../flotilla/transport.js';
import type { Rounds } from './rounds.js';
import { VARIANTS } from './variants.js';

export const PEERS: readonly string[] = ['grpc-js', 'connect', 'fastify', 'nats', 'https'];

/** The peers that have a row of ratios. */
const CLOSEST_PEERS: readonly string[] = ['nats', 'fastify', 'https', 'grpc-js'];

/**
 * The rows of a case: the medians of all systems, and the paired ratios of Flotilla's main metric to its baseline, its
 * closest peers and the best peer. That is the peer with the best median, because the best of each round would be the
 * luckiest. A variant also has the ratio to the system whose options it changes.
 */
export function compareSystems(
  bySystem: ReadonlyMap<string, Rounds>,
  { metric, better }: Pick<ChartedFigure, 'metric' | 'better'>,
): Row[] {
  const rows = [...bySystem.values()].flatMap((rounds) => rounds.rows());
  const [best] = rows
    .filter((row) => row.metric === metric && PEERS.includes(row.system))
    .sort((a, b) => (better === 'higher' ? b.value - a.value : a.value - b.value));
  for (const [system, rounds] of bySystem) {
    const original = VARIANTS[system]?.of;
    if (!((original ?? system) in TRANSPORTS)) continue;
    if (original !== undefined) rows.push(...rounds.ratioRows(metric, bySystem.get(original), original));
    rows.push(...rounds.ratioRows(metric, bySystem.get(`${system}-baseline`), 'baseline'));
    for (const peer of CLOSEST_PEERS) rows.push(...rounds.ratioRows(metric, bySystem.get(peer), peer));
    if (best !== undefined) rows.push(...rounds.ratioRows(metric, bySystem.get(best.system), 'bestPeer'));
  }
  return rows;
}
