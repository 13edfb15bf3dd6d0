import { bundled } from '../../harness/bundle.js';
import { Child } from '../../harness/child.js';
import type { SnapshotDirectorStart } from './director-process.js';
import { HOSTS } from './link.js';
import type { Store } from './types.js';

/** Flotilla as one of the systems in `../isolation/wiring.ts`. The probes are made in the process of the leader. */
export function flotillaStore(system: string): Store {
  return {
    format: 'flotilla',
    create: async ({ index, dataDir, launcher, tls, isPreparing }) => {
      const id = `m${index + 1}`;
      entry ??= bundled(new URL('./director-process.js', import.meta.url));
      const child = new Child(`director ${id}`, await entry, import.meta.url, [], launcher);
      const start: SnapshotDirectorStart = {
        // TCP fills a store fastest, and is always available.
        system: isPreparing ? 'tcp' : system,
        id,
        listen: `${HOSTS[index]}:${PORT}`,
        peers: HOSTS.map((host, at) => `m${at + 1}=${host}:${PORT}`).join(),
        dataDir,
        tls,
      };
      await child.request('ready');
      return {
        start: () => child.request('start', start),
        state: () => child.request('state'),
        handOver: (name) => child.request('handOver', { name }),
        fill: (job) => child.request('fill', job),
        compact: () => child.request('compact'),
        beginProbes: (job) => child.request('beginProbes', job),
        endProbes: () => child.request('endProbes'),
        startClient: async (own) => {
          const client = new Child('client', './client-process.js', import.meta.url, [], launcher);
          await client.request('connect', { system, directors: start.listen, tls: own });
          return client;
        },
        kill: () => {
          child.kill();
          return child.stop();
        },
      };
    },
  };
}

/** Every run starts three processes, and unbundled they would spend seconds loading modules. */
let entry: Promise<string> | undefined;

const PORT = 7_000;
