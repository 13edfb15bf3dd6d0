import type { Clock, NodeId, Timer } from '../base/index.js';
import { type ClientReports, type DirectorDirectory, RegistryService } from '../registry/index.js';
import { type ChannelPool, methodRef } from '../rpc/index.js';
import { CLUSTER_HEADER } from './director-calls.js';

export interface QueueSharingParts {
  readonly reports: ClientReports;
  readonly directory: DirectorDirectory;
  readonly channels: ChannelPool;
  readonly clusterId: string;
}

/**
 * Sends the aggregated queue statistics of this director's clients to the other directors, so that each has
 * cluster-wide totals. It sends once per second, and nothing while all queues are empty.
 */
export function startQueueSharing(
  { reports, directory, channels, clusterId }: QueueSharingParts,
  node: NodeId,
  clock: Clock,
): { close(): void } {
  const options = { ...OPTIONS, headers: { [CLUSTER_HEADER]: clusterId } };
  let timer: Timer | undefined;
  const share = (): void => {
    const queues = reports.queues.ofOwnClients();
    const tagQueues = reports.tagQueues.ofOwnClients();
    timer = queues.length === 0 ? undefined : clock.setTimer(INTERVAL_MS, share, { unref: true });
    for (const { id, address } of directory.list()) {
      if (id === node) continue;
      const report = { missing: [], ejected: [], queues, tagQueues };
      // The next report replaces one that is lost.
      channels.ask({ address, role: 'director', id }, REPORT, report, options).catch(() => undefined);
    }
  };
  const stop = reports.queues.onClientReport(() => {
    timer ??= clock.setTimer(0, share, { unref: true });
  });
  const close = (): void => {
    stop();
    timer?.cancel();
  };
  return { close };
}

const REPORT = methodRef(RegistryService, 'report');
const INTERVAL_MS = 1_000;
const OPTIONS = { priority: 'control', timeoutMs: INTERVAL_MS } as const;
