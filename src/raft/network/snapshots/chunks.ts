import { combineCrc32 } from '../../../base/index.js';
import type { SnapshotPart } from '../../snapshot-store.js';
import { nativeCrc32 } from './chunk-packer.js';

/**
 * Divides a snapshot into chunks of `chunkBytes`; only the last one may be shorter. All chunks are in the same buffer, so each is valid
 * until the next one is asked for. The checksum of a chunk is made from those of its parts, where the store knows them.
 */
export async function* inChunks(
  parts: AsyncIterable<SnapshotPart>,
  chunkBytes: number,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly checksum: number }, void, void> {
  const chunk = Buffer.allocUnsafe(chunkBytes);
  let filled = 0;
  let checksum = 0;
  for await (const part of parts) {
    for (let at = 0; at < part.bytes.length; ) {
      const piece = part.bytes.subarray(at, at + chunkBytes - filled);
      const known = piece.length === part.bytes.length ? part.checksum : undefined;
      checksum = known === undefined ? nativeCrc32(piece, checksum) : combineCrc32(checksum, piece, known, nativeCrc32);
      chunk.set(piece, filled);
      filled += piece.length;
      at += piece.length;
      if (filled < chunkBytes) continue;
      yield { bytes: chunk, checksum };
      filled = 0;
      checksum = 0;
    }
  }
  if (filled > 0) yield { bytes: chunk.subarray(0, filled), checksum };
}
