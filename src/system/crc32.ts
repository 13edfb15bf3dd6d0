import * as zlib from 'node:zlib';
import { type Crc32, tableCrc32 } from '../base/index.js';

/** The native CRC-32 of Node.js (since 20.15 and 22.2). Older versions use the JavaScript implementation. */
export const systemCrc32: Crc32 = (zlib as { readonly crc32?: Crc32 }).crc32 ?? tableCrc32;
