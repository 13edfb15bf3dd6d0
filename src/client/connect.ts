import { numberOption } from '../config/index.js';
import { openNode, unclosedClients } from '../node/index.js';
import type { NodeChannel } from '../rpc/index.js';
import { assembleRegistry, commonParts, type StandaloneParts } from './assemble.js';
import { type ClusterClientOptions, checkOptions, type DirectoryOptions } from './options.js';
import type { WorkerRegistry } from './worker-registry.js';

/**
 * Connects to a director and keeps a copy of its worker registry. It does not connect to workers.
 *
 * @throws as `ClusterClient.connect`
 */
export async function connectWorkerRegistry(options: DirectoryOptions): Promise<WorkerRegistry> {
  const connectTimeoutMs = numberOption('connectTimeoutMs', options.connectTimeoutMs);
  const { registry, watcher, start } = assembleRegistry(await openParts(options));
  start();
  try {
    await watcher.firstSnapshot(connectTimeoutMs);
  } catch (error) {
    await registry.close();
    throw error;
  }
  return registry;
}

/** Validates the options, opens the client's sockets and creates the dependencies shared by every kind of client. */
export async function openParts(options: ClusterClientOptions): Promise<StandaloneParts> {
  const checked = checkOptions(options);
  const runtime = await openNode(checked.node);
  const parts = commonParts(checked, runtime);
  const channels = new Set<NodeChannel>();
  const sockets = runtime.bulkEndpoint === undefined ? 1 : 2;
  const watches = { count: 0 };
  const closed = unclosedClients.add({ sockets, logger: runtime.logger, channels, watches });
  return {
    ...parts,
    watches,
    open: (target) => {
      const channel = parts.open(target);
      channels.add(channel);
      channel.onState((state) => {
        if (state === 'closed') channels.delete(channel);
      });
      return channel;
    },
    dispose: async () => {
      closed();
      await parts.dispose();
    },
  };
}
