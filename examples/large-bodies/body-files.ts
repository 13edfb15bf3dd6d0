import { createHash, randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { type Implementation, implement, RpcError } from 'flotilla-rpc';
import { Bodies } from './service.js';

/** Stores bodies as files in `dir`. A file gets its final name only after all of it is on disk. */
export function bodyFiles(dir: string): Implementation {
  return implement(Bodies, {
    async write(chunks) {
      const part = join(dir, `${randomUUID()}.part`);
      const hash = createHash('sha256');
      let bytes = 0;
      try {
        await using file = await open(part, 'w');
        for await (const chunk of chunks) {
          hash.update(chunk);
          bytes += chunk.length;
          await file.writeFile(chunk);
        }
        await file.sync();
        const sha256 = hash.digest('hex');
        await rename(part, fileOf(dir, sha256));
        return { sha256, bytes };
      } finally {
        await rm(part, { force: true });
      }
    },
    async *read({ sha256, from }) {
      for await (const chunk of createReadStream(fileOf(dir, sha256), { start: from, highWaterMark: 256 * 1024 })) {
        yield chunk as Buffer;
      }
    },
    async list({ ageMs }) {
      const old: string[] = [];
      for (const name of await readdir(dir)) {
        if (HASH.test(name) && Date.now() - (await stat(join(dir, name))).mtimeMs >= ageMs) old.push(name);
      }
      return old;
    },
    remove: (sha256) => rm(fileOf(dir, sha256), { force: true }),
  });
}

/** The hash comes from a client, so it must not name any other file. */
function fileOf(dir: string, sha256: string): string {
  if (!HASH.test(sha256)) throw RpcError.of('INPUT_INVALID', 'a body is named by its SHA-256 hash');
  return join(dir, sha256);
}

const HASH = /^[0-9a-f]{64}$/;
