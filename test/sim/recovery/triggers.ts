import type { MeteredCluster } from './metered-cluster.js';
import type { Scenario } from './scenario.js';

/** Each overloads a healthy cluster, and resolves when the cause has gone. */
export const TRIGGERS: Readonly<Record<Scenario['trigger'], (cluster: MeteredCluster) => Promise<void>>> = {
  /** All directors are paused for 5 s. */
  async pause(cluster) {
    for (const director of cluster.directors) director.pause();
    await cluster.run(5_000);
    for (const director of cluster.directors) director.resume();
  },

  /** The quotas are cut to 20 % for 15 s. */
  async squeeze(cluster) {
    cluster.scaleLimits(0.2);
    await cluster.run(15_000);
    cluster.scaleLimits(1);
  },

  /** All workers start concurrently. */
  async start(cluster) {
    cluster.start(cluster.workers);
  },

  /** The leader is killed, and stays down. */
  async leader(cluster) {
    cluster.leader?.kill();
  },

  /** All directors are killed, and start again 2 s later. */
  async restart(cluster) {
    for (const director of cluster.directors) director.kill();
    await cluster.run(2_000);
    cluster.start(cluster.directors);
  },
};
