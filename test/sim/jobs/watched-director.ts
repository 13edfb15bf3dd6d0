import type { Director, Options } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { jobCluster, Work } from './job-cluster.js';

/**
 * Three directors. The client `c1` receives the registry from `watched`, which has the given role. A relay is a follower that
 * passes on all its requests, because the client cannot reach the leader.
 */
export async function watching(role: 'leader' | 'follower' | 'relay', seed = 'watched', options: Options = {}) {
  const setup = await jobCluster(seed, 3, options);
  const { cluster, directors, client, operator, work, leader, run, advance } = setup;
  const [watched, ...others] = directors as [Director, Director, Director];
  const lead = async (director: Director): Promise<void> => {
    if (leader() !== director) await run(operator.admin.transferLeadership(director.id));
    await advance(300);
  };
  await lead(role === 'leader' ? watched : others[0]);
  if (role === 'relay') cluster.network.cut(cluster.endpoint(client).address, others[0].address);
  await run(work.safe({}, { delayMs: 1e9 }));
  /** Cuts a director off from the other directors, or reconnects it. */
  const setLinks = (change: 'cut' | 'heal', director = watched): void => {
    for (const other of directors) if (other !== director) cluster.network[change](director.address, other.address);
  };
  /** The jobs as another process with the client's certificate sees them, which has connected to the leader. */
  const direct = () => jobs(cluster.client('c1', directors.indexOf(leader()!) + 1)).service(Work);
  /** The virtual time until the promise resolves. */
  const durationMs = async (promise: Promise<unknown>): Promise<number> => {
    const startMs = cluster.clock.nowMs();
    await promise;
    return Math.round(cluster.clock.nowMs() - startMs);
  };
  return { ...setup, watched, lead, setLinks, direct, durationMs };
}

export type Watching = Awaited<ReturnType<typeof watching>>;
