/** The workers' side. It uses the local disk, where a real service would use an object store. */
import { randomUUID } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { implement, untilDraining } from 'flotilla-rpc';
import { isId, Media } from './service.js';

function pathOf(id: string): string {
  return join(process.env.MEDIA_DIR ?? join(tmpdir(), 'flotilla-media'), id);
}

export const media = implement(Media, {
  async upload(chunks) {
    const id = randomUUID();
    await mkdir(dirname(pathOf(id)), { recursive: true });
    try {
      await writeFile(pathOf(id), chunks);
    } catch (error) {
      await rm(pathOf(id), { force: true });
      throw error;
    }
    return id;
  },
  size: (id) => (isId(id) ? statSync(pathOf(id), { throwIfNoEntry: false })?.size : undefined),
  download: (id) => createReadStream(pathOf(id)),
  async *captions(phrases, context) {
    for await (const phrase of untilDraining(phrases, context)) yield phrase.toUpperCase();
  },
});
