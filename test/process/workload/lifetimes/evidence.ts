import type { WorkloadCluster } from '../cluster.js';

/**
 * Lists what has not happened yet, although the run is meant to survive it. It relies on what the nodes have used, not on what
 * the test has asked of them.
 *
 * @param ages whether connections have a maximum age
 */
export function missingEvents(cluster: WorkloadCluster, ages: boolean): string[] {
  const missing: string[] = [];
  const expectAtLeast = (least: number, count: number, what: string): void => {
    if (count < least) missing.push(`only ${count} of ${least} ${what}`);
  };
  for (const [id, { stdout }] of cluster.nodes) {
    const keys = (kind: string): number => stdout.split(`uses ${kind} `).length - 1;
    const closed = [...cluster.connections].filter(([{ state }, { peer }]) => peer.id === id && state === 'closed');
    expectAtLeast(3, keys('ticket-key') - 1, `ticket key rotations on ${id}`);
    expectAtLeast(1, keys('gossip-key') - 1, `gossip key rotations on ${id}`);
    expectAtLeast(ages ? 8 : 3, closed.length, `replaced connections to ${id}`);
    if (ages) expectAtLeast(1, closed.filter(([, { resumed }]) => resumed).length, `resumed sessions with ${id}`);
  }
  return missing;
}
