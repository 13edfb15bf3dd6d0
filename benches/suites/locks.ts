import { ClusterClient } from '../../src/index.js';
import { Child } from '../harness/child.js';
import { closedLoop, figuresOf, type LoadOptions } from '../harness/load.js';
import type { Figure } from '../harness/row.js';
import { type FlotillaTarget, flotillaRaftSystem } from '../systems/flotilla/raft-cluster.js';
import { benchTransport } from '../systems/flotilla/transport.js';

/** The background load while locks are acquired: none, or an import whose writes have this priority. */
export type Beside = 'idle' | 'low' | 'normal';

/** Acquires and releases a lock repeatedly during an import through the same directors. */
export async function measureLocks(dir: string, beside: Beside, load: LoadOptions): Promise<Figure[]> {
  const cluster = await flotillaRaftSystem.start(dir);
  const importing = new Child('import', '../systems/flotilla/import-process.js', import.meta.url);
  const { directors, tls } = cluster.target as FlotillaTarget;
  const [, own] = tls;
  if (own === undefined) throw new Error('expected: a certificate');
  const client = await ClusterClient.connect({ directors, tls: own, transport: benchTransport() });
  try {
    if (beside !== 'idle') await importing.request('start', { target: cluster.target, priority: beside });
    const result = await closedLoop(async () => {
      const lock = await client.metadata.lock('bench');
      await lock.release();
    }, load);
    return figuresOf(result, 0, 'locks/s').filter(({ metric }) => metric !== 'serverCpuUsPerCall');
  } finally {
    await client.close();
    await importing.stop();
    await cluster.stop();
  }
}
