import * as zlib from 'node:zlib';
import type { ChunkDeflate } from '../../src/raft/index.js';

/** Compresses synchronously, because other threads do not follow simulated time. */
export const promptDeflate: ChunkDeflate = {
  deflate: (plain) => zlib.deflateRawSync(plain, { level: 1 }),
  inflate: (packed, bytesMax) => zlib.inflateRawSync(packed, { maxOutputLength: Math.max(1, bytesMax) }),
};
