import { Readable } from 'node:stream';
import { openBackup } from '../../../src/director/backup/backup.js';
import { KvMachine, prefixRange } from '../../../src/metadata/index.js';
import { systemCrc32 } from '../../../src/system/index.js';

/** The keys of a backup that have to do with jobs. */
export async function keysOf(backup: AsyncIterable<Uint8Array>): Promise<Record<string, string>> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of backup) chunks.push(chunk);
  const machine = new KvMachine(systemCrc32);
  await machine.restore(Readable.from([openBackup(Buffer.concat(chunks)).snapshot]));
  const range = prefixRange('\u0000jobs');
  const op = { type: 'range', range, limit: 100, revision: 0, keysOnly: false, countOnly: false } as const;
  const { items } = machine.range(op, 'cluster');
  return Object.fromEntries(items.map(({ key, value }) => [key, Buffer.from(value).toString('base64')]));
}
