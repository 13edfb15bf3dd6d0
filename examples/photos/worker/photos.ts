// ANCHOR: worker
import { randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { Photos } from '@photos/contracts';
import { declaredError, implement } from 'flotilla-rpc';
import sharp from 'sharp';

const albums = ['holiday', 'family'];

export const photos = implement(Photos, {
  async add({ request: { album }, messages }) {
    if (!albums.includes(album)) {
      throw declaredError(Photos.methods.add, 'NOT_FOUND', 'there is no such album', { details: { albums } });
    }
    const original = await buffer(messages);
    await mkdir(`albums/${album}`, { recursive: true });
    const file = `albums/${album}/${randomUUID()}.webp`;
    const { width, height } = await sharp(original).resize(320, 320, { fit: 'inside' }).toFile(file);
    return { file, width, height };
  },
});
// ANCHOR_END: worker
