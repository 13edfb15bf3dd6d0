import { write } from 'node:fs';
import type { Done } from './file-system.js';

/** Writes all bytes, also when a call writes only some of them, as happens on a disk that is nearly full. */
export function writeAll(fd: number, bytes: Uint8Array, position: number, done: Done): void {
  write(fd, bytes, 0, bytes.length, position, (error, written) => {
    if (error !== null) done(error);
    else if (written === bytes.length) done(undefined);
    else writeAll(fd, bytes.subarray(written), position + written, done);
  });
}
