import { implement, RpcError } from 'flotilla-rpc';
import { encodePng, resizedRow } from './pixels.js';
import { Images } from './service.js';

// ANCHOR: handlers
export const images = implement(Images, {
  *resize({ image, width }, { signal }) {
    const height = Math.ceil((image.height * width) / image.width);
    if (height > 4_096) throw new RpcError('INVALID_ARGUMENT', `the result would be ${height} pixels high`);
    const rows: Uint8Array[] = [];
    for (let y = 0; y < height; y++) {
      signal.throwIfAborted();
      if (y % 64 === 0) yield { percent: Math.round((100 * y) / height) };
      rows.push(resizedRow(image, width, height, y));
    }
    yield { png: encodePng(width, rows) };
  },
});
// ANCHOR_END: handlers
