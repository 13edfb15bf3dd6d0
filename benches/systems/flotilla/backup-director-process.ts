/** Entry point of a director process that makes backups on a schedule, and can fill its metadata itself. */

import { letHeapGrow } from '../../../src/entries/system.js';
import { Director } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import type { TlsMaterial } from '../types.js';
import { benchTransport } from './transport.js';

export interface BackupDirectorStart {
  readonly listen: string;
  readonly dataDir: string;
  readonly tls: TlsMaterial;
  readonly backup: { readonly folder?: string; readonly intervalMs?: number };
}

export interface FillJob {
  readonly keys: number;
  readonly valueBytes: number;
}

let director: Director | undefined;

letHeapGrow();

serveRequests({
  start: async (options: BackupDirectorStart) => {
    director = await Director.start({ id: 'd1', ...options, transport: benchTransport() });
    // A read returns only after the log has been applied.
    await director.metadata.get('key/0', { timeoutMs: APPLY_MS });
  },
  fill: async ({ keys, valueBytes }: FillJob) => {
    if (director === undefined) throw new Error('call start first');
    const { metadata } = director;
    const value = Buffer.alloc(valueBytes, 0x61);
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < keys) {
        const count = Math.min(PUTS, keys - next);
        const first = next;
        next += count;
        const puts = Array.from({ length: count }, (_, i) => ({ put: `key/${first + i}`, value }));
        await metadata.txn({ do: puts });
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
  },
  rssMb: () => process.memoryUsage.rss() / 1e6,
});

const APPLY_MS = 600_000;
const PUTS = 100;
const WRITERS = 8;
