import { jobs } from 'flotilla-rpc/jobs';
import { checkJobs } from './checks.js';
import type { DemoCluster } from './demo-cluster.js';
import { duration, type Screen } from './screen.js';
import { Terms } from './term-service.js';
import { during, untilAsync } from './until.js';

/** Submits jobs, kills every director and worker, and restarts them. No job may be lost. */
export async function killCluster(cluster: DemoCluster, screen: Screen): Promise<void> {
  const { who } = jobs(cluster.client).service(Terms);
  // Otherwise the jobs would end before the kill.
  await who.configure({ paused: true });
  const submitted = await who.all(Array.from({ length: JOBS }, () => ({ input: new Uint8Array() })));
  screen.print(`${JOBS} jobs wait in a paused queue; all ${cluster.nodes.length} nodes get SIGKILL`);
  await cluster.killAll();
  const deadAtMs = performance.now();

  await cluster.restartAll();
  screen.print(`restarted from the directors' disks in ${duration(performance.now() - deadAtMs)}`);
  await untilAsync('the client has reconnected', () => cluster.leader().catch(() => undefined));
  await who.configure({ paused: false });
  const results = await during('all jobs have ended', () => Promise.all(submitted.map((job) => job.result())));

  const workerPids = cluster.workerIds.map((id) => cluster.worker(id).pid);
  const why = checkJobs(results, workerPids);
  if (why !== undefined) throw new Error(why);
  screen.print(`the queue is resumed, and all ${results.length} jobs succeeded on the new workers`);
}

const JOBS = 100;
